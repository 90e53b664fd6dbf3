/**
 * Limits the in-flight requests of topics, maps and limiters, so that lock and session requests never queue behind many
 * of them.
 */

/** A weighted FIFO semaphore. A task that exceeds the capacity runs alone. */
export class Gate {
  readonly #capacity: number
  #used = 0
  /** Needs no limit: each topic, table, subscriber and call of a barrier has at most one waiter. */
  readonly #waiting = new Set<{ readonly weight: number; readonly enter: () => void }>()

  constructor(capacity: number) {
    this.#capacity = capacity
  }

  async pass<T>(weight: number, task: () => Promise<T>): Promise<T> {
    if (this.#waiting.size === 0 && this.#fits(weight)) this.#used += weight
    else await new Promise<void>((enter) => this.#waiting.add({ weight, enter }))
    try {
      return await task()
    } finally {
      this.#used -= weight
      for (const next of this.#waiting) {
        if (!this.#fits(next.weight)) break
        this.#waiting.delete(next)
        this.#used += next.weight
        next.enter()
      }
    }
  }

  #fits(weight: number): boolean {
    return this.#used === 0 || this.#used + weight <= this.#capacity
  }
}
