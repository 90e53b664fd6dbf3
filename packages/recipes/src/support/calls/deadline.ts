/** Enforces the `signal` and `timeoutMs` options of one recipe call. */
import { CoordinationError, type Call } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { beginCall, divideTimeout } from '@conclave/runtime'
import { link, listen, orAborted, type Abortable, type LinkedSignal } from '../abort-signals.ts'
import { localMsOf, startTimeout, withNote, type Clock } from '../clock.ts'
import { codeOf } from '../error-codes.ts'
import { chargeOutages, maxOutageMs, type StorageWitness } from './storage-outage.ts'
import { stillStarting } from './wait-timeout.ts'

/**
 * A time budget that all waits of one call share. Time between the waits, such as in the application's callback, is not
 * charged.
 */
export class Deadline {
  readonly timeoutMs: number | undefined
  readonly #signals: readonly (Abortable | undefined)[]
  readonly #clock: Clock
  readonly #what: string
  #leftMs: number
  #witness: StorageWitness | undefined
  #outageLeftMs = Infinity

  /** `what` prefixes error messages, such as `lock /a`. `cancelling` is a second signal that acts like the caller's. */
  constructor(call: Call | undefined, clock: Clock, what: string, cancelling?: Abortable) {
    this.timeoutMs = call?.timeoutMs
    this.#signals = [call?.signal, cancelling]
    this.#clock = clock
    this.#what = what
    this.#leftMs = this.timeoutMs ?? Infinity
  }

  /** Makes the timeout name the shared storage if that fails, or say that the app is starting. */
  explainedBy(witness: StorageWitness): this {
    this.#witness = witness
    return this
  }

  /** Also gives a call without `timeoutMs` the limit `maxOutageMs`, which runs only during an outage of that storage. */
  limitedInOutagesOf(witness: StorageWitness): this {
    if (this.timeoutMs === undefined) this.#outageLeftMs = maxOutageMs
    return this.explainedBy(witness)
  }

  /**
   * Waits with a signal that aborts with `ABORTED` when the caller cancels, and with `TIMEOUT` when no time is left.
   */
  async during<T>(wait: (signal: LinkedSignal) => Promise<T>): Promise<T> {
    const limits = link()
    for (const signal of this.#signals) if (signal !== undefined) this.#cancelWith(signal, limits)
    const isLimited = this.#leftMs !== Infinity
    const beganMs = isLimited ? localMsOf(this.#clock) : 0
    if (isLimited)
      limits.onRelease(startTimeout(this.#clock, this.#leftMs, () => this.#timeOut(limits)))
    const budget = { leftMs: this.#outageLeftMs, giveUp: () => this.#timeOut(limits) }
    if (this.#witness !== undefined && budget.leftMs !== Infinity)
      limits.onRelease(chargeOutages(this.#witness, this.#clock, budget))
    const endCall = beginCall()
    try {
      return await wait(limits)
    } catch (error) {
      throw limits.aborted && (isLimited || budget.leftMs < 0)
        ? asTimeout(error, limits.reason)
        : error
    } finally {
      endCall()
      limits.release()
      this.#outageLeftMs = budget.leftMs
      // A clock without a monotonic time can go back.
      const waitedMs = isLimited ? Math.max(0, localMsOf(this.#clock) - beganMs) : 0
      this.#leftMs = Math.max(0, this.#leftMs - waitedMs)
    }
  }

  /**
   * Settles like the promise, or resolves with `undefined` at the deadline. The underlying operation is not cancelled.
   */
  awaitAtMost<T>(promise: Promise<T>): Promise<T | undefined> {
    return this.during((signal) =>
      orAborted(promise, signal).catch((error: unknown) => {
        if (!signal.aborted) throw error
        return undefined
      }),
    )
  }

  #timeOut(limits: LinkedSignal): void {
    const trouble = this.#witness?.storageTrouble
    const cause =
      this.#witness?.isStarting === true
        ? stillStarting
        : trouble && `the service waits for its shared storage, and ${trouble.cause}`
    const why = cause === undefined ? '' : ` (${cause})`
    const message = `${this.#what} was cancelled after ${String(this.timeoutMs ?? maxOutageMs)} ms${why}; try again, or wait longer`
    limits.abort(new CoordinationError('TIMEOUT', withNote(this.#clock, message)))
  }

  #cancelWith(signal: Abortable, limits: LinkedSignal): void {
    const cancel = (): void => {
      const why = signal === this.#signals[0] ? 'its signal aborted' : messageOf(signal.reason)
      const message = `${this.#what} was cancelled: ${why}`
      limits.abort(new CoordinationError('ABORTED', message, { cause: signal.reason }))
    }
    if (signal.aborted) cancel()
    else limits.onRelease(listen(signal, cancel))
  }
}

/**
 * Starts the time of a call that makes several requests to a session. The returned function gives the limits for the
 * next request. Unlike with a `Deadline`, the session enforces them, with its own clock and its own errors.
 */
export function remainingLimits(call: Call | undefined, clock: Clock): () => Call {
  return divideTimeout(call, () => localMsOf(clock))
}

/**
 * Converts `ABORTED` to `TIMEOUT` if the deadline caused the abort. A session sees only the signal, and cannot tell the
 * two apart.
 */
function asTimeout(error: unknown, reason: unknown): unknown {
  if (codeOf(reason) !== 'TIMEOUT' || codeOf(error) !== 'ABORTED') return error
  const { cause, outcome, path } = error as CoordinationError
  if (cause !== reason) return error
  const details = { outcome, cause: error, ...(path === undefined ? {} : { path }) }
  return new CoordinationError('TIMEOUT', messageOf(reason), details)
}
