/** How fast the jobs of one queue get done, from samples of its counter and of its backlog. It is pure, and keeps an hour. */

const minuteMs = 60_000
export const chartMinutes = 60
/** Beyond the last minute, one sample is kept of each such slot, and within it one of each second. */
export const sampleEveryMs = 15_000
/** The rate is that of the shortest of these windows in which `minJobCount` jobs were done. */
const rateWindowsMs = [5_000, minuteMs, 15 * minuteMs]
const minJobCount = 5
const minRateMs = 1_000

interface Sample {
  readonly ms: number
  /** The jobs that were done since the first sample. */
  readonly total: number
}

export interface Rate {
  readonly perSecond: number
  /** The time over which it was measured. */
  readonly overMs: number
}

export class Throughput {
  /** The oldest first. */
  #samples: Sample[] = []
  #doneCount = 0
  /** Only a survey counts the backlog, so there are such samples only while a page is open. */
  #backlogs: { readonly ms: number; readonly count: number }[] = []

  /** `undefined` until the samples span a second. */
  get rate(): Rate | undefined {
    const [first, last] = [this.#samples[0], this.#samples.at(-1)]
    if (first === undefined || last === undefined || last.ms - first.ms < minRateMs)
      return undefined
    const starts = rateWindowsMs.map(
      (windowMs) => this.#samples.findLast(({ ms }) => ms <= last.ms - windowMs) ?? first,
    )
    const start =
      starts.find(({ total }) => last.total - total >= minJobCount) ?? starts.at(-1) ?? first
    const overMs = last.ms - start.ms
    return { perSecond: (1_000 * (last.total - start.total)) / overMs, overMs }
  }

  /**
   * By how many jobs a second the backlog shrinks, in about the time of `rate`. It is negative if jobs arrive faster than they
   * leave, and `undefined` while that cannot be told. It is at most `rate`, so that a `clear` promises nothing.
   */
  get shrinkage(): number | undefined {
    const [{ rate }, first, last] = [this, this.#backlogs[0], this.#backlogs.at(-1)]
    if (rate === undefined || first === undefined || last === undefined) return undefined
    const start = this.#backlogs.findLast(({ ms }) => ms <= last.ms - rate.overMs) ?? first
    const overMs = last.ms - start.ms
    // Among slow jobs, a short time without a change says nothing.
    const isTooEarly = start.count === last.count && rate.perSecond * overMs < 1_000 * minJobCount
    if (overMs < minRateMs || (isTooEarly && overMs < rate.overMs)) return undefined
    return Math.min(rate.perSecond, (1_000 * (start.count - last.count)) / overMs)
  }

  /** The time of the oldest sample. */
  get sinceMs(): number | undefined {
    return this.#samples[0]?.ms
  }

  /** Notes the counter at a time of the wall clock. The counter falls if the queue is deleted or restored. */
  note(nowMs: number, doneCount: number): void {
    const last = this.#samples.at(-1)
    const total = last === undefined ? 0 : last.total + Math.max(0, doneCount - this.#doneCount)
    const slotOf = ({ ms }: Sample, slotMs: number): number => Math.floor(ms / slotMs)
    const kept = this.#samples.filter((one, at, all) => {
      // The clock was set back.
      if (one.ms >= nowMs || one.ms < nowMs - (chartMinutes + 1) * minuteMs) return false
      const [before, slotMs] = [all[at - 1], one.ms < nowMs - minuteMs ? sampleEveryMs : 1_000]
      return before === undefined || slotOf(before, slotMs) < slotOf(one, slotMs)
    })
    this.#samples = [...kept, { ms: nowMs, total }]
    this.#doneCount = doneCount
  }

  /** Notes the number of jobs that wait. */
  noteBacklog(nowMs: number, count: number): void {
    const fromMs = nowMs - Math.max(...rateWindowsMs) - sampleEveryMs
    const kept = this.#backlogs.filter(({ ms }) => ms >= fromMs && ms < nowMs)
    // Many viewers must not make many samples.
    if (nowMs - (kept.at(-2)?.ms ?? -Infinity) < minRateMs) kept.pop()
    this.#backlogs = [...kept, { ms: nowMs, count }]
  }

  /** Returns the jobs of each minute of the last hour, the oldest first. Those before the first sample are `undefined`. */
  minutes(nowMs: number): (number | undefined)[] {
    const firstMs = (Math.floor(nowMs / minuteMs) - chartMinutes + 1) * minuteMs
    return Array.from({ length: chartMinutes }, (_, at) => {
      const [fromMs, toMs] = [firstMs + at * minuteMs, firstMs + (at + 1) * minuteMs]
      if (toMs <= (this.sinceMs ?? Infinity)) return undefined
      return this.#totalAt(toMs) - this.#totalAt(fromMs)
    })
  }

  /** Spreads the jobs evenly between two samples. */
  #totalAt(ms: number): number {
    const at = this.#samples.findLastIndex((one) => one.ms <= ms)
    const [before, after] = [this.#samples[at], this.#samples[at + 1]]
    if (before === undefined || after === undefined) return (before ?? after)?.total ?? 0
    const part = (ms - before.ms) / (after.ms - before.ms)
    return Math.round(before.total + part * (after.total - before.total))
  }
}
