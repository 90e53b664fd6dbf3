/**
 * Lets the writers of one znode take turns once they collide. Otherwise the writer next to the leader wins every race, and
 * one that writes without pause shuts the others out.
 *
 * A writer that has lost a race leaves an ephemeral ticket, and all wait for the older tickets. That is only a courtesy:
 * versions still decide which write counts. So a ticket that is not used in time is deleted by the next in line, and a
 * dead process delays the others only that long. Older versions ignore tickets.
 */
import { TextDecoder } from 'node:util'
import type { Session, Transaction } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { link } from '../abort-signals.ts'
import type { Clock } from '../clock.ts'
import { codeOf } from '../error-codes.ts'
import { Wakeup } from '../wakeup.ts'

/** How long the others wait for the use of a ticket: a few times the last attempt of its writer, within these bounds. */
const ticketTimeout = { minMs: 250, maxMs: 600_000, attempts: 3 }

interface Ticket {
  readonly path: string
  readonly czxid: number
  readonly timeoutMs: number
}

/** The place of one write in the line. */
export class Turn {
  readonly #session: Session
  readonly #folder: string
  readonly #path: string
  readonly #clock: Clock
  /** `unknown`: a write of the ticket got no answer. */
  #ticket: 'none' | 'held' | 'unknown' = 'none'
  /** How long the last attempt took, if one has lost a race. */
  #lostAfterMs: number | undefined
  #isRefused = false

  /** The tickets are the children of `folder`. No other write of `writerId` may be waiting there. */
  constructor(session: Session, folder: string, writerId: string, clock: Clock) {
    this.#session = session
    this.#folder = folder
    this.#path = childPath(folder, `turn-${writerId}`)
    this.#clock = clock
  }

  get isTaken(): boolean {
    return this.#ticket === 'held'
  }

  /** Returns true if the next attempt must wait: others have tickets, or it has lost a race. */
  isDue(ticketCount: number): boolean {
    return !this.#isRefused && (ticketCount > 0 || this.#lostAfterMs !== undefined)
  }

  /** Lines up, and resolves when it is the turn of this write. If an ACL or a quota forbids that, the write races. */
  async wait(signal: AbortSignal): Promise<void> {
    try {
      if (!this.isTaken) await this.#take(signal)
      await this.#untilFirst(signal)
    } catch (error) {
      if (signal.aborted || this.#session.alive.aborted) throw error
      this.#isRefused = true
    }
  }

  /**
   * Waits for the tickets that were taken up to this zxid, without taking one. For writers that seldom collide: if each of
   * them lined up behind a ticket, the line would never end.
   */
  async letPass(upTo: number, signal: AbortSignal): Promise<void> {
    await this.#untilFirst(signal, upTo).catch((error: unknown) => {
      if (signal.aborted || this.#session.alive.aborted) throw error
    })
  }

  /** Notes that another writer was faster. Returns true if lining up is the remedy, and false if backoff is. */
  onLost(attemptMs: number): boolean {
    const isFirst = this.#lostAfterMs === undefined
    this.#lostAfterMs = attemptMs
    return isFirst && !this.isTaken
  }

  /** Lets the write itself end the turn, so that the next writer need not wait for another commit. */
  endWith(txn: Transaction): void {
    if (this.isTaken) txn.delete(this.#path)
  }

  /** Notes what became of that write: it has used the ticket, or the ticket may be gone. */
  onWrite(ticket: 'none' | 'unknown'): void {
    if (this.isTaken) this.#ticket = ticket
  }

  /** Gives back a ticket that no write has used. If that fails, the next in line deletes it. */
  leave(): void {
    if (this.#ticket !== 'none') this.#session.delete(this.#path).catch(() => undefined)
  }

  async #take(signal: AbortSignal): Promise<void> {
    const timeoutMs = String(Math.ceil(ticketTimeout.attempts * (this.#lostAfterMs ?? 0)))
    this.#ticket = 'unknown'
    try {
      await this.#session.create(this.#path, timeoutMs, { mode: 'ephemeral', signal })
    } catch (error) {
      if (codeOf(error) !== 'NODE_EXISTS') throw error
    }
    this.#ticket = 'held'
  }

  async #untilFirst(signal: AbortSignal, upTo?: number): Promise<void> {
    // The usual case needs no watch.
    let first = await this.#firstAhead(signal, upTo)
    if (first === undefined) return
    const over = link(signal, this.#session.alive)
    const wakeup = new Wakeup(this.#clock)
    over.signal.addEventListener('abort', wakeup.wake)
    try {
      const changes = this.#session.watch(this.#folder, { depth: 'children', signal: over.signal })
      const wakeOnChanges = async (): Promise<void> => {
        while ((await changes.next()).done !== true) wakeup.wake()
      }
      // Without the watch, the timeout of each ticket still ends each wait.
      wakeOnChanges().catch(() => undefined)
      let untilMs = this.#clock.now() + first.timeoutMs
      for (;;) {
        const next = await this.#firstAhead(signal, upTo)
        if (next === undefined) return
        if (next.czxid !== first.czxid) untilMs = this.#clock.now() + next.timeoutMs
        else if (this.#clock.now() >= untilMs) await this.#remove(next, signal)
        first = next
        await wakeup.wait(untilMs)
      }
    } finally {
      over.abort(undefined)
      over.release()
    }
  }

  /** Returns the oldest ticket, unless that is the own one, or that is gone. With `upTo`, no own one is needed. */
  async #firstAhead(signal: AbortSignal, upTo?: number): Promise<Ticket | undefined> {
    const names = await this.#session.children(this.#folder, { signal })
    const paths = names.map((name) => childPath(this.#folder, name))
    if (!paths.includes(this.#path)) this.#ticket = 'none'
    if (upTo === undefined && (paths.length < 2 || !this.isTaken)) return undefined
    const found = await Promise.all(paths.map((path) => this.#session.find(path, { signal })))
    const [first] = paths
      .flatMap((path, at) => {
        const znode = found[at]
        if (znode?.stat.ephemeralOwner === undefined) return []
        if (znode.stat.czxid > (upTo ?? Infinity)) return []
        const askedMs = Number(new TextDecoder().decode(znode.data)) || 0
        const timeoutMs = Math.min(Math.max(askedMs, ticketTimeout.minMs), ticketTimeout.maxMs)
        return [{ path, czxid: znode.stat.czxid, timeoutMs }]
      })
      .sort((a, b) => a.czxid - b.czxid)
    return first?.path === this.#path ? undefined : first
  }

  async #remove({ path }: Ticket, signal: AbortSignal): Promise<void> {
    try {
      await this.#session.delete(path, { signal })
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
    }
  }
}
