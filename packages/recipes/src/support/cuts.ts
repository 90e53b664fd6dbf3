/**
 * What the close of an app has cut short. A function that never reads its signal can still learn of the close from a call
 * that rejects, or from a subscription that ends. If nothing of that kind has happened, a function that returns has done all its work.
 *
 * It does not know which function has made a call, so each call counts for all of them.
 */
import type { Abortable, FollowingSignal } from './abort-signals.ts'

export class Cuts {
  readonly #closing: Abortable
  /** The signals of locks and `once` that the close has aborted. */
  readonly #signals: FollowingSignal[] = []
  #hasCutCall = false
  #subscriptionCount = 0

  constructor(closing: Abortable) {
    this.#closing = closing
  }

  /** Notes a call that was refused or has failed. */
  onFailure(): void {
    this.#hasCutCall ||= this.#closing.aborted
  }

  /** Notes that the signal of a call's function was aborted. */
  onAborted(signal: FollowingSignal): void {
    if (this.#closing.aborted) this.#signals.push(signal)
  }

  /** Notes a new subscription of a topic, which a close ends without an error. */
  onSubscribed(): void {
    this.#subscriptionCount += 1
  }

  /** Call it when a function begins. The result tells later whether the close may have reached that function. */
  watch(): () => boolean {
    const subscriptionCount = this.#subscriptionCount
    return () =>
      this.#closing.aborted &&
      (this.#hasCutCall ||
        this.#subscriptionCount > subscriptionCount ||
        this.#signals.some(({ isExposed }) => isExposed))
  }
}
