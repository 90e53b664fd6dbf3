/** Tracks the maximum of the last 30 to 60 s, with two consecutive windows. */

const windowMs = 30_000

export class RecentMaximum {
  /** The maxima of the current window and of the previous one. */
  #current = 0
  #previous = 0
  #sinceMs = -Infinity

  add(value: number, nowMs: number): void {
    const ageMs = nowMs - this.#sinceMs
    if (ageMs >= windowMs) {
      this.#previous = ageMs < 2 * windowMs ? this.#current : 0
      this.#current = 0
      this.#sinceMs = nowMs
    }
    this.#current = Math.max(this.#current, value)
  }

  /** The windows advance only in `add`, so this is stale unless `add` is called regularly. */
  get value(): number {
    return Math.max(this.#current, this.#previous)
  }
}
