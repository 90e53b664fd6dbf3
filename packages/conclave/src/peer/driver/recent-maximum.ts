/** The largest value within about the last minute. It keeps only two numbers. */

const windowMs = 30_000

export class RecentMaximum {
  /** The largest value of this window, and that of the one before. */
  #present = 0
  #before = 0
  #sinceMs = -Infinity

  add(value: number, nowMs: number): void {
    const ageMs = nowMs - this.#sinceMs
    if (ageMs >= windowMs) {
      this.#before = ageMs < 2 * windowMs ? this.#present : 0
      this.#present = 0
      this.#sinceMs = nowMs
    }
    this.#present = Math.max(this.#present, value)
  }

  /** Correct for as long as `add` is called regularly. */
  get value(): number {
    return Math.max(this.#present, this.#before)
  }
}
