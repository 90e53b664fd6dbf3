/**
 * Decides whether a callback that returns during an app's shutdown has finished its work, or may have stopped early. A
 * job that stopped early must count as interrupted, so that it can be retried.
 *
 * A callback that never reads its abort signal can still notice the shutdown: a call rejects, or a subscription or a
 * task ends, or it reads `app.shutdownSignal`. This file records such events. If there was none, the callback has
 * finished its work.
 *
 * Calls are not attributed to callbacks, so a rejected call counts for all of them: a repeated run is better than a
 * lost one.
 */
import { CoordinationError } from '@conclave/core'
import { createController } from '@conclave/runtime'
import type { Abortable, LinkedSignal } from '../abort-signals.ts'
import { CallerValue } from './caller.ts'

/** What the shutdown has done to one callback. */
export interface InterruptionWatch {
  /** Set for the run of a job: its signal. */
  readonly runSignal: LinkedSignal | undefined
  /** Aborts when the callback has ended. */
  readonly over: Abortable
  /** The number of subscriptions and tasks that had been started when the callback began. */
  readonly startedCount: number
  /** True if the callback has read the end of a subscription that the shutdown has ended. */
  hasReadEnd: boolean
  /** True if the callback has used `app.shutdownSignal`. */
  hasTakenShutdownSignal: boolean
}

export class CloseInterruptions {
  /** Why `shutdownSignal` has aborted. Unlike a look at that signal, reading this counts for no callback. */
  shutdownReason: CoordinationError | undefined
  /** True once the shutdown has aborted a leader or a partition. */
  hasEndedLasting = false
  readonly #closing: Abortable
  readonly #retiring: Abortable
  readonly #shutdown = createController()
  /** The watches of the calling callback, and of the callbacks around it. */
  readonly #callers = new CallerValue<readonly InterruptionWatch[]>()
  /** The signals of locks and `once` that the shutdown has aborted. */
  readonly #signals: LinkedSignal[] = []
  #hasFailedCall = false
  /** Subscriptions and tasks are numbered from 1. */
  #startedCount = 0
  /** The highest number among those that the shutdown has ended. */
  #newestInterrupted = 0

  /** `retiring` aborts when the shutdown ends leaders and partitions, at the latest with `closing`. */
  constructor(closing: Abortable, retiring: Abortable) {
    this.#closing = closing
    this.#retiring = retiring
    // A program may have put the signal into a variable long before its callback begins.
    observeUse(this.#shutdown.signal, () => this.#onShutdownSignalUsed())
  }

  /** Implements `App.shutdownSignal`. */
  get shutdownSignal(): AbortSignal {
    this.#onShutdownSignalUsed()
    return this.#shutdown.signal
  }

  /** True if the caller belongs to a running job or `once`. */
  get isInJob(): boolean {
    return this.#callers.get()?.some(({ over }) => !over.aborted) === true
  }

  /** True if the caller belongs to a run that has taken no signal, and so cannot stop early. */
  get isInUnstoppableRun(): boolean {
    const isUnstoppable = ({
      runSignal,
      over,
      hasTakenShutdownSignal,
    }: InterruptionWatch): boolean =>
      runSignal?.isExposed === false && !over.aborted && !hasTakenShutdownSignal
    return this.#callers.get()?.some(isUnstoppable) === true
  }

  /** Aborts `shutdownSignal`. Its listeners run at once. */
  announce(): void {
    if (this.shutdownReason !== undefined) return
    this.shutdownReason = new CoordinationError('ABORTED', 'the app is shutting down')
    // Its listeners belong to no callback, even if one has called `close()`.
    this.#callers.begin([], () => this.#shutdown.abort(this.shutdownReason))
  }

  /** Notes a call that was refused or has failed. */
  onFailure(): void {
    this.#hasFailedCall ||= this.#closing.aborted
  }

  /** Notes that the signal of a call's callback was aborted. */
  onAborted(signal: LinkedSignal): void {
    if (this.#closing.aborted) this.#signals.push(signal)
  }

  /** Notes that the signal of a leader or a partition was aborted. */
  onLastingAborted(): void {
    this.hasEndedLasting ||= this.#retiring.aborted
  }

  /**
   * Records the start of a task or subscription, which a shutdown would end without an error. `over` aborts or is
   * released when that task or subscription ends.
   */
  onBackgroundStarted(over: LinkedSignal): void {
    const number = (this.#startedCount += 1)
    over.onRelease(() => {
      if (this.#retiring.aborted)
        this.#newestInterrupted = Math.max(this.#newestInterrupted, number)
    })
  }

  /**
   * Notes that `next()` of a subscription reports the end to its caller. `reason` is what has ended the subscription.
   */
  onEndRead(reason: unknown): void {
    if (!this.#closing.aborted || reason !== this.#closing.reason) return
    for (const watch of this.#callers.get() ?? []) watch.hasReadEnd = true
  }

  /** Begins to watch a callback. Pass the result to `call`, together with the callback. */
  watch(over: Abortable, runSignal: LinkedSignal | undefined): InterruptionWatch {
    const startedCount = this.#startedCount
    return { runSignal, over, startedCount, hasReadEnd: false, hasTakenShutdownSignal: false }
  }

  /** Invokes the callback. */
  call<T>(watch: InterruptionWatch, fn: () => T): T {
    return this.#callers.begin([...(this.#callers.get() ?? []), watch], fn)
  }

  /**
   * Returns true if the callback may have noticed the shutdown, in one of these ways:
   * - The callback has read the end of a subscription.
   * - Any call has failed.
   * - The shutdown has ended a task or subscription that is newer than the callback.
   * - The application has read the signal of an aborted lock or `once`.
   */
  hasReached({ startedCount, hasReadEnd }: InterruptionWatch): boolean {
    return (
      hasReadEnd ||
      this.#hasFailedCall ||
      this.#newestInterrupted > startedCount ||
      this.#signals.some(({ isExposed }) => isExposed)
    )
  }

  #onShutdownSignalUsed(): void {
    for (const watch of this.#callers.get() ?? []) watch.hasTakenShutdownSignal = true
  }
}

/** Calls `onUse` whenever code asks the signal whether it has aborted, or adds a listener. */
function observeUse(signal: AbortSignal, onUse: () => void): void {
  const prototype = Object.getPrototypeOf(signal) as object
  for (const key of ['aborted', 'throwIfAborted', 'addEventListener']) {
    Object.defineProperty(signal, key, {
      get(): unknown {
        onUse()
        return Reflect.get(prototype, key, signal)
      },
      set: (value: unknown) => Object.defineProperty(signal, key, { value, writable: true }),
      configurable: true,
    })
  }
}
