/**
 * Indexes the zxids of calls by time, for checks of real-time order. The highest zxid returned before a call is a lower
 * bound for the call's position in the log. The lowest zxid of a write that began afterwards is an upper bound.
 */
import type { CallEntry } from '@conclave/sim'

/** The zxid of a call, with the time of the call or of its answer. */
export interface Mark {
  readonly at: number
  readonly zxid: number
  readonly call: CallEntry
}

/** Finds the highest zxid before a time. Marks must be pushed in time order. */
export class HighestBefore {
  /** Only marks that are higher than all earlier ones. */
  readonly #marks: Mark[] = []

  push(mark: Mark): void {
    if (mark.zxid > (this.#marks.at(-1)?.zxid ?? -1)) this.#marks.push(mark)
  }

  /** Returns the highest mark before `at`, not including `at`. */
  before(at: number): Mark | undefined {
    let low = 0
    let high = this.#marks.length
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#marks[middle] as Mark).at < at) low = middle + 1
      else high = middle
    }
    return this.#marks[low - 1]
  }
}

/** Finds the lowest zxid after a time. */
export class LowestAfter {
  readonly #highest = new HighestBefore()

  constructor(marks: readonly Mark[]) {
    // With negative times and zxids, this is the same search.
    for (const { at, zxid, call } of [...marks].sort((a, b) => b.at - a.at)) {
      this.#highest.push({ at: -at, zxid: Number.MAX_SAFE_INTEGER - zxid, call })
    }
  }

  after(at: number): number {
    const mark = this.#highest.before(-at)
    return mark === undefined ? Infinity : Number.MAX_SAFE_INTEGER - mark.zxid
  }
}
