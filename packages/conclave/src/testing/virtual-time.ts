/**
 * The virtual time of a test ensemble. It stops while the test's own code runs, and advances while the test
 * awaits something of the ensemble. Each turn of the event loop runs one scheduled callback. So the test's
 * code can react before the next one, and the same test with the same seed always runs the same way.
 *
 * No global is replaced and no real clock is read, so this works together with a test runner's fake timers.
 */
// Imported, because the globals may be the fakes of a test runner.
import { clearImmediate, setImmediate } from 'node:timers'
import type { CoordinationError } from '@conclave/core'
import { Scheduler } from '@conclave/sim'

/**
 * Time stops this long after the last event that the test can see. Everything that the ensemble does by itself
 * happens earlier, because this is twice the longest session timeout.
 */
export const quietMs = 120_000
/** The wall clock at the start of virtual time. */
const epochWallMs = 1_700_000_000_000

/** A promise that the test awaits. `call` names it, or is `null` if the promise may never settle. */
interface Awaited {
  readonly call: string | null
  readonly settled: Promise<unknown>
}

export class VirtualTime {
  readonly #scheduler = new Scheduler()
  readonly #onStandstill: (calls: readonly string[]) => void
  readonly #awaited = new Set<Awaited>()
  /** Rejects each running `sleep` when the ensemble is closed. */
  readonly #sleepers = new Set<(error: unknown) => void>()
  #flowsUntilMs = 0
  /** The next turn, while time advances. */
  #next: NodeJS.Immediate | undefined
  #over: CoordinationError | undefined

  /** `onStandstill` gets the names of the waiting calls when time stops although they have no answer. */
  constructor(onStandstill: (calls: readonly string[]) => void) {
    this.#onStandstill = onStandstill
  }

  /** Milliseconds since the ensemble was created. */
  get nowMs(): number {
    return this.#scheduler.now / 1_000
  }

  /** The wall clock, in ms since 1970. */
  get wallMs(): number {
    return epochWallMs + Math.floor(this.nowMs)
  }

  /** Calls back once, after `ms`. */
  after(ms: number, callback: () => void): void {
    this.#scheduler.after(Math.ceil(ms * 1_000), callback)
  }

  /** Lets time pass until the promise settles. `call` names it, or is `null` if it may never settle. */
  whileAwaited<T>(call: string | null, promise: Promise<T>, timeoutMs?: number): Promise<T> {
    const settled = promise.finally(() => {
      this.#awaited.delete(awaited)
      this.flow()
    })
    const awaited: Awaited = { call, settled }
    this.#awaited.add(awaited)
    this.flow(Number.isFinite(timeoutMs) ? timeoutMs : 0)
    return settled
  }

  /**
   * Resolves after `ms`. Rejects if the ensemble is closed first, and with the reason of the signal as soon as
   * it aborts.
   */
  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    const slept = new Promise<void>((resolve, reject) => {
      if (this.#over !== undefined) {
        reject(this.#over)
        return
      }
      signal?.throwIfAborted()
      const settle = (): void => {
        this.#sleepers.delete(fail)
        signal?.removeEventListener('abort', abort)
      }
      const fail = (error: unknown): void => {
        settle()
        // The reason belongs to the caller that aborted: pass it on as it is.
        // oxlint-disable-next-line typescript/prefer-promise-reject-errors
        reject(error)
      }
      const abort = (): void => fail(signal?.reason)
      this.#sleepers.add(fail)
      signal?.addEventListener('abort', abort, { once: true })
      this.after(ms, () => {
        settle()
        resolve()
      })
    })
    return this.whileAwaited(null, slept, ms)
  }

  /** Notes an event that the test can see: time may now advance for `quietMs`, plus `ms`. */
  flow(ms = 0): void {
    this.#flowsUntilMs = Math.max(this.#flowsUntilMs, this.nowMs + ms + quietMs)
    if (this.#next !== undefined || this.#awaited.size === 0 || this.#over !== undefined) return
    this.#next = setImmediate(this.#turn)
  }

  /** Stops the time permanently. Later rejections of awaited promises do not count as unhandled. */
  end(error: CoordinationError): void {
    this.#over = error
    this.#stop()
    for (const { settled } of this.#awaited) settled.catch(() => undefined)
    for (const wake of this.#sleepers) wake(error)
    this.#sleepers.clear()
  }

  readonly #turn = (): void => {
    if (this.#awaited.size === 0) {
      this.#next = undefined
      return
    }
    // Schedule the next turn first, so that an error in a listener of the test does not stop the time.
    this.#next = setImmediate(this.#turn)
    if (this.#scheduler.runNext(this.#flowsUntilMs * 1_000)) return
    this.#stop()
    const calls = [...this.#awaited].flatMap(({ call }) => (call === null ? [] : [call]))
    if (calls.length > 0) this.#onStandstill(calls)
  }

  #stop(): void {
    clearImmediate(this.#next)
    this.#next = undefined
  }
}
