/**
 * Steady HTTP load for pair-replica.ts. Each process gets an order every 100 ms, even while earlier ones wait, so requests
 * also arrive during a pause. The users log in once, and their orders go to all processes.
 */
import assert from 'node:assert/strict'
import { nowMs, until } from '../test/support/processes/waiting.ts'

export const port = 3_000
const everyMs = 100
const userCount = 50
/** Longer than a recovery, so that only the service fails a request. */
const deadlineMs = 60_000

export interface Order {
  readonly number: number
  readonly host: string
  readonly sentMs: number
  readonly answeredMs: number
  readonly failure: string | undefined
}

export class Load {
  /** The orders that have ended, in that order. */
  readonly orders: Order[] = []
  readonly #cookies: readonly string[]
  readonly #senders = new Map<string, NodeJS.Timeout>()
  readonly #inFlight = new Set<{ readonly host: string; readonly sentMs: number }>()
  #lastNumber = 0

  constructor(cookies: readonly string[]) {
    this.#cookies = cookies
  }

  static async logIn(host: string): Promise<Load> {
    const cookies: string[] = []
    while (cookies.length < userCount) {
      const response = await fetch(`http://${host}:${port}/login`, { method: 'POST' })
      assert(response.ok, await response.text())
      cookies.push(...response.headers.getSetCookie().map((one) => one.replace(/;.*/, '')))
    }
    return new Load(cookies)
  }

  add(host: string): void {
    this.#senders.set(host, setInterval(() => void this.#order(host), everyMs).unref())
  }

  remove(host: string): void {
    clearInterval(this.#senders.get(host))
    this.#senders.delete(host)
  }

  /** Waits until each process under load has served an order that was sent from now on, and has answered all earlier ones. */
  served(): Promise<void> {
    const sinceMs = nowMs()
    const hasServed = (host: string): boolean =>
      this.at(host, sinceMs).some((one) => one.sentMs > sinceMs && one.failure === undefined) &&
      ![...this.#inFlight].some((one) => one.host === host && one.sentMs <= sinceMs)
    return until('all serve', () => [...this.#senders.keys()].every(hasServed), 2 * deadlineMs)
  }

  /** Returns the orders that a process has answered since that time. */
  at(host: string, sinceMs: number): Order[] {
    return this.orders.filter((one) => one.host === host && one.answeredMs >= sinceMs)
  }

  /** Returns the longest time since then in which a process has served no order. */
  longestPauseMs(host: string, sinceMs: number): number {
    const served = this.at(host, sinceMs).filter(({ failure }) => failure === undefined)
    return Math.max(
      ...served.map((one, at) => one.answeredMs - (served[at - 1]?.answeredMs ?? sinceMs)),
    )
  }

  async #order(host: string): Promise<void> {
    const sent = { number: (this.#lastNumber += 1), host, sentMs: nowMs() }
    this.#inFlight.add(sent)
    const failure = await fetch(`http://${host}:${port}/orders/${sent.number}`, {
      method: 'POST',
      headers: { cookie: this.#cookies[sent.number % userCount] ?? '' },
      signal: AbortSignal.timeout(deadlineMs),
    })
      .then(async (response) => {
        const text = await response.text()
        return response.ok ? undefined : `${response.status} ${text}`
      })
      .catch(String)
    this.#inFlight.delete(sent)
    this.orders.push({ ...sent, answeredMs: nowMs(), failure })
  }
}
