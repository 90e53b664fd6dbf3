/**
 * Decides whether a callback that returns during an app's shutdown has finished its work, or may have stopped early. A
 * job that stopped early must count as interrupted, so that it can be retried.
 *
 * A callback that never reads its abort signal can still notice the shutdown: a call rejects, or a subscription or a
 * task ends. This file records such events. If there was none, the callback has finished its work.
 *
 * Calls are not attributed to callbacks, so a rejected call counts for all of them: a repeated run is better than a
 * lost one.
 */
import type { Abortable, LinkedSignal } from '../abort-signals.ts'
import { CallerValue } from './caller.ts'

/** What the shutdown has done to one callback. */
export interface InterruptionWatch {
  /** The number of subscriptions and tasks that had been started when the callback began. */
  readonly startedCount: number
  /** True if the callback has read the end of a subscription that the shutdown has ended. */
  hasReadEnd: boolean
}

export class CloseInterruptions {
  readonly #closing: Abortable
  /** The watches of the calling callback, and of the callbacks around it. */
  readonly #callers = new CallerValue<readonly InterruptionWatch[]>()
  /** The signals of locks and `once` that the shutdown has aborted. */
  readonly #signals: LinkedSignal[] = []
  #hasFailedCall = false
  /** Subscriptions and tasks are numbered from 1. */
  #startedCount = 0
  /** The highest number among those that the shutdown has ended. */
  #newestInterrupted = 0
  #subscriptionCount = 0

  constructor(closing: Abortable) {
    this.#closing = closing
  }

  /** Notes a call that was refused or has failed. */
  onFailure(): void {
    this.#hasFailedCall ||= this.#closing.aborted
  }

  /** Notes that the signal of a call's callback was aborted. */
  onAborted(signal: LinkedSignal): void {
    if (this.#closing.aborted) this.#signals.push(signal)
  }

  /**
   * Records the start of a task or subscription, which a shutdown would end without an error. `over` aborts or is
   * released when that task or subscription ends.
   */
  onBackgroundStarted(over: LinkedSignal): void {
    const number = (this.#startedCount += 1)
    over.onRelease(() => {
      if (this.#closing.aborted) this.#newestInterrupted = Math.max(this.#newestInterrupted, number)
    })
  }

  /**
   * Records the start of a subscription. Open subscriptions are counted, because callbacks that start later can read
   * them too.
   */
  onSubscribed(over: LinkedSignal): void {
    this.onBackgroundStarted(over)
    this.#subscriptionCount += 1
    over.onRelease(() => (this.#subscriptionCount -= 1))
  }

  /**
   * Notes that `next()` of a subscription reports the end to its caller. `reason` is what has ended the subscription.
   */
  onEndRead(reason: unknown): void {
    if (!this.#closing.aborted || reason !== this.#closing.reason) return
    for (const watch of this.#callers.get() ?? []) watch.hasReadEnd = true
  }

  /** Begins to watch a callback. Pass the result to `call`, together with the callback. */
  watch(): InterruptionWatch {
    return { startedCount: this.#startedCount, hasReadEnd: false }
  }

  /** Invokes the callback, which runs until `over` aborts. Only an app with open subscriptions pays for tracing it. */
  call<T>(watch: InterruptionWatch, over: LinkedSignal, fn: () => T): T {
    if (this.#subscriptionCount === 0) return fn()
    over.onRelease(() => this.#callers.end())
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
}
