/** A histogram of durations, with fixed buckets. */

/** The upper bounds of the buckets, in ms. One more bucket has all longer durations. */
export const bucketBoundsMs: readonly number[] = [
  0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000,
]

/** The values of a histogram since the start. */
export interface HistogramReading {
  /** Number of durations in each bucket; not cumulative. */
  readonly counts: readonly number[]
  readonly sumMs: number
}

export class Histogram {
  readonly #counts = bucketBoundsMs.map(() => 0).concat(0)
  #sumMs = 0

  add(ms: number): void {
    let bucket = 0
    while (ms > (bucketBoundsMs[bucket] ?? Infinity)) bucket += 1
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + 1
    this.#sumMs += ms
  }

  read(): HistogramReading {
    return { counts: [...this.#counts], sumMs: this.#sumMs }
  }
}
