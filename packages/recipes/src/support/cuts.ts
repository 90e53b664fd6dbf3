/**
 * What the close of an app has cut short. A function that never reads its signal can still learn of the close from a call
 * that rejects, or from something that it has started and that ends. If nothing of that kind has happened, a function that returns has done all its work.
 *
 * It does not know which function has made a call, so each call counts for all of them.
 */
import type { Abortable, FollowingSignal } from './abort-signals.ts'

export class Cuts {
  readonly #closing: Abortable
  /** The signals of locks and `once` that the close has aborted. */
  readonly #signals: FollowingSignal[] = []
  #hasCutCall = false
  #lastingCount = 0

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

  /** Notes the start of something that a close ends without an error: a subscription, or a task such as that of `lead`. */
  onLasting(): void {
    this.#lastingCount += 1
  }

  /** Call it when a function begins. The result tells later whether the close may have reached that function. */
  watch(): () => boolean {
    const lastingCount = this.#lastingCount
    return () =>
      this.#closing.aborted &&
      (this.#hasCutCall ||
        this.#lastingCount > lastingCount ||
        this.#signals.some(({ isExposed }) => isExposed))
  }
}
