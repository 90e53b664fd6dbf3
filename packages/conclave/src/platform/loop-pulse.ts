/** Measures for how long the application's event loop is blocked. */

/** Shorter pauses are not reported. */
const minStallMs = 1_000

export class LoopPulse {
  #seenMs: number
  #stalledMs = 0
  #stallEndedMs = -Infinity

  constructor(nowMs: number) {
    this.#seenMs = nowMs
  }

  /** Notes that the loop is running. Called at least every 100 ms, unless something blocks the loop. */
  beat(nowMs: number): void {
    const pauseMs = nowMs - this.#seenMs
    if (pauseMs >= minStallMs) {
      this.#stalledMs = pauseMs
      this.#stallEndedMs = nowMs
    }
    this.#seenMs = nowMs
  }

  /**
   * Returns the length of the current or a recent stall, or 0. A stall of 3 s is still reported for 3 s after its end.
   */
  stalledMs(nowMs: number): number {
    const pauseMs = nowMs - this.#seenMs
    if (pauseMs >= minStallMs) return pauseMs
    return nowMs - this.#stallEndedMs <= this.#stalledMs ? this.#stalledMs : 0
  }
}
