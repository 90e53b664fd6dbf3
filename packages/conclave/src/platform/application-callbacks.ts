/**
 * Defers the application's callbacks until the peer has delivered its current batch of replies and events. If a
 * callback throws, the error is rethrown later, outside the peer, so that it never stops the peer.
 */

export class ApplicationCallbacks {
  readonly #soon: (callback: () => void) => void
  #isDelivering = false
  #waiting: (() => void)[] = []

  constructor(soon: (callback: () => void) => void) {
    this.#soon = soon
  }

  /** Queues callbacks from now on. */
  hold(): void {
    this.#isDelivering = true
  }

  /** Runs the queued callbacks in order. */
  release(): void {
    this.#isDelivering = false
    const callbacks = this.#waiting
    if (callbacks.length === 0) return
    this.#waiting = []
    for (const callback of callbacks) this.#call(callback)
  }

  /** Runs a callback now, or at the next `release()` after a `hold()`. */
  run(callback: () => void): void {
    if (this.#isDelivering) this.#waiting.push(callback)
    else this.#call(callback)
  }

  #call(callback: () => void): void {
    try {
      callback()
    } catch (error) {
      this.#soon(() => {
        throw error
      })
    }
  }
}
