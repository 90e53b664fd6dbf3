/** Bounds the requests that topics and tables have on their way, so that those of locks and sessions never wait behind many. */

/** Lets tasks run in the order of their arrival, as long as their weights fit. One alone always fits. */
export class Gate {
  readonly #capacity: number
  #used = 0
  /** At most one for each topic, table and subscriber. */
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
