/**
 * Calls the application's functions for one work. It reports a function that does not end after its signal has aborted,
 * and recognizes one that would wait for its own end.
 */
import { CoordinationError } from '@conclave/core'
import { onAbort } from '@conclave/runtime'
import { follow } from '../support/abort-signals.ts'
import type { Clock } from '../support/clock.ts'
import type { Problem } from '../support/problem.ts'

/** A function is stuck if it still runs this long after its signal aborted. */
const stuckMs = 60_000
/** A job can abandon any number of functions that never end. */
const maxStuck = 1_000

let supervisorCount = 0

export class Supervisor {
  readonly #clock: Clock
  readonly #onError: (error: unknown, work: string) => void
  /** The name of the stack frame that awaits each function. */
  readonly #frameName = `supervised_${String((supervisorCount += 1))}_`
  /** At most one entry for each function that runs, and at most `maxStuck`. */
  readonly #stuck = new Set<Problem>()
  #runningCount = 0

  constructor(clock: Clock, onError: (error: unknown, work: string) => void) {
    this.#clock = clock
    this.#onError = onError
  }

  /** The first function that is stuck now. */
  get problem(): Problem | undefined {
    return this.#stuck.values().next().value
  }

  /** Calls `fn`, which should end when `signal` aborts, and settles as it does. `name` is for `onError`. */
  async run(name: string, signal: AbortSignal, fn: () => unknown): Promise<void> {
    // Its signal is only made if the function is still running at the abort.
    const ended = follow()
    const report = (): void => void this.#reportIfStuck(name, signal, ended.signal)
    const release = onAbort(signal, report)
    if (signal.aborted) report()
    const frame = async (): Promise<void> => {
      await fn()
    }
    Object.defineProperty(frame, 'name', { value: this.#frameName })
    this.#runningCount += 1
    try {
      await frame()
    } finally {
      this.#runningCount -= 1
      release()
      ended.abort(undefined)
    }
  }

  /**
   * Returns true if one of the functions awaits the caller of this method, directly or through other async functions.
   *
   * It reads the async stack trace, which lists who awaits whom. `AsyncLocalStorage` would also tell, but before Node 24
   * it makes every promise of the process about three times as slow.
   */
  async isAwaitingCaller(): Promise<boolean> {
    if (this.#runningCount === 0) return false
    // The callers begin to await after this call has returned; those that return its promise, a microtask later.
    await Promise.resolve()
    await Promise.resolve()
    const { stackTraceLimit } = Error
    Reflect.set(Error, 'stackTraceLimit', Infinity)
    try {
      return String(new Error().stack).includes(this.#frameName)
    } finally {
      Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
    }
  }

  async #reportIfStuck(name: string, signal: AbortSignal, ended: AbortSignal): Promise<void> {
    try {
      await this.#clock.sleep(stuckMs, ended)
    } catch {
      // The function has ended, or the clock of a test has ended with its ensemble.
      return
    }
    if (ended.aborted) return
    const message = `${name} is stuck: its function still runs ${String(stuckMs)} ms after its signal aborted, and other processes may wait for it; let the function end when that happens`
    const error = new CoordinationError('TIMEOUT', message, { cause: signal.reason })
    const problem: Problem = { type: 'stuck', error }
    if (this.#stuck.size < maxStuck) this.#stuck.add(problem)
    onAbort(ended, () => this.#stuck.delete(problem))
    this.#onError(error, name)
  }
}
