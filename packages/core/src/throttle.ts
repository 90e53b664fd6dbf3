/** Lets a report through at most once in an interval, so that a lasting fault does not fill a log. */

/** Each key has its own interval. A throttle of one report needs no key. */
export class Throttle<Key = void> {
  readonly #intervalMs: number
  readonly #maxKeys: number
  /** When each key was admitted, the oldest first. */
  readonly #admittedMs = new Map<Key, number>()

  /** Beyond `maxKeys`, the oldest key is forgotten, and so admitted again early. */
  constructor(intervalMs: number, maxKeys = Infinity) {
    this.#intervalMs = intervalMs
    this.#maxKeys = maxKeys
  }

  /** Returns true, and begins the key's interval, unless its last one still lasts. */
  admits(nowMs: number, key: Key): boolean {
    const isFull = this.recentCount(nowMs) >= this.#maxKeys
    if (this.#admittedMs.has(key)) return false
    if (isFull) this.#admittedMs.delete(this.#admittedMs.keys().next().value as Key)
    this.#admittedMs.set(key, nowMs)
    return true
  }

  /** Returns the number of keys whose interval lasts. */
  recentCount(nowMs: number): number {
    for (const [key, admittedMs] of this.#admittedMs) {
      // An application's own clock can go back.
      if (Math.abs(nowMs - admittedMs) < this.#intervalMs) break
      this.#admittedMs.delete(key)
    }
    return this.#admittedMs.size
  }

  /** Ends all intervals. */
  reset(): void {
    this.#admittedMs.clear()
  }
}
