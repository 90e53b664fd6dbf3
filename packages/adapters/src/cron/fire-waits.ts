/**
 * Limits how long a fire waits for the decision who runs it. The limit does not run out while the shared storage is in trouble, so a
 * task whose time falls into an outage runs late. Only one fire of a task waits that long, or all would run at once afterwards.
 * The first 30 s of a wait for the app's first session count as such an outage.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { maxStartMs, startTimer, stillStarting, systemClock } from '@conclave/recipes'
import type { FireHost } from './fire-host.ts'

/** A fire that is later than this is skipped. */
export const maxLateMs = 86_400_000
const pollMs = 250
const superseded = new Error('an earlier fire of the task still waits')

/** The wait of one fire. */
export interface FireWait {
  /** The name of its task. */
  readonly task: string
  /** Why a step has outlasted its time limit. A paused process can see a reply before its timer fires. */
  delay: 'outage' | 'pause' | undefined
  /** Runs a step with a time limit of its own, and repeats it if its session ends. Returns `undefined` if the app is closed. */
  step<T>(work: (session: Session, signal: AbortSignal) => Promise<T>): Promise<T | undefined>
  timeoutError(): CoordinationError
}

export class FireWaits {
  readonly #host: FireHost
  readonly #timeoutMs: number
  /** By task: the fire with a step that has outlasted its time limit. */
  readonly #late = new Map<string, FireWait>()

  constructor(host: FireHost, timeoutMs: number) {
    this.#host = host
    this.#timeoutMs = timeoutMs
  }

  /** Calls `decide` with the wait of a new fire. Returns `undefined` instead if an earlier fire of the task stands in for it. */
  async during<T>(task: string, decide: (wait: FireWait) => Promise<T>): Promise<T | undefined> {
    if (this.#late.has(task)) return undefined
    const wait: FireWait = {
      task,
      delay: undefined,
      step: (work) => this.#step(wait, work),
      timeoutError: () => this.#timeoutError(task),
    }
    return decide(wait).catch((error: unknown) => {
      if (error !== superseded) throw error
      return undefined
    })
  }

  async #step<T>(
    wait: FireWait,
    work: (session: Session, signal: AbortSignal) => Promise<T>,
  ): Promise<T | undefined> {
    const [host, limit] = [this.#host, new AbortController()]
    const [beganMs, { signal }] = [systemClock.now(), limit]
    let endMs = beganMs + this.#timeoutMs
    let cause: FireWait['delay'] = 'pause'
    const look = (): void => {
      const nowMs = systemClock.now()
      const excusedMs = host.waitsForStorage() ? maxLateMs : host.isStarting() ? maxStartMs : 0
      const isExcused = nowMs - beganMs < excusedMs && !host.isClosed()
      if (isExcused) [endMs, cause] = [nowMs + this.#timeoutMs + pollMs, 'outage']
      if (nowMs >= endMs) return limit.abort(wait.timeoutError())
      if (cause === 'outage' && nowMs - beganMs >= this.#timeoutMs) {
        if ((this.#late.get(wait.task) ?? wait) !== wait) return limit.abort(superseded)
        this.#late.set(wait.task, wait)
        wait.delay ??= cause
      }
      cancel = startTimer(systemClock, Math.min(pollMs, endMs - nowMs), look)
    }
    let cancel = startTimer(systemClock, Math.min(pollMs, this.#timeoutMs), look)
    try {
      return await this.#inSessions((session) => work(session, signal), signal)
    } finally {
      cancel()
      if (systemClock.now() - beganMs > this.#timeoutMs) wait.delay ??= cause
      if (this.#late.get(wait.task) === wait) this.#late.delete(wait.task)
    }
  }

  async #inSessions<T>(
    work: (session: Session) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T | undefined> {
    const host = this.#host
    while (!host.isClosed()) {
      let session: Session | undefined
      try {
        session = await host.session({ signal })
        return await work(session)
      } catch (error) {
        signal.throwIfAborted()
        const hasNext = host.renewsSessions && session?.alive.aborted === true
        if (!hasNext && !host.isClosed()) throw error
      }
    }
    return undefined
  }

  #timeoutError(task: string): CoordinationError {
    const message = this.#host.isStarting()
      ? `${stillStarting}, so this process skips ${task}`
      : `no answer within ${String(this.#timeoutMs)} ms on who runs ${task}: this process skips it`
    return new CoordinationError('TIMEOUT', message, { outcome: 'unknown' })
  }
}
