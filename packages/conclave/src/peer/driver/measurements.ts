/**
 * What a peer measures about itself since its start, for metrics. It takes samples: one append to the log and one
 * page at a time. So the cost of a write does not grow, and nothing is allocated.
 */
import type { LogRecord, Zxid } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import { Histogram } from './histogram.ts'
import { RecentMaximum } from './recent-maximum.ts'

/** Read only for samples. */
type Now = Pick<Clock, 'nowMs'>

/** Nothing is being timed. */
const idle = -1

export class Measurements {
  /** Time from an append to the log until it is on disk, in ms. */
  readonly logSync = new Histogram()
  /** Time from the append of a page to this peer's log until it is committed and applied here, in ms. */
  readonly commit = new Histogram()
  /** How late the timers of the peer's event loop are, in ms. */
  readonly loopDelay = new Histogram()
  /**
   * For how long the event loop of the peer or that of the application was blocked at most, within about the last minute,
   * in ms.
   */
  readonly longestLoopDelay = new RecentMaximum()
  #readyEpoch = 0
  #electionCount = 0
  #appendedSeq = idle
  #appendedMs = 0
  #proposed = idle
  #proposedMs = 0

  /** Number of epochs in which this peer became ready. */
  get electionCount(): number {
    return this.#electionCount
  }

  onReady(epoch: number): void {
    if (epoch !== this.#readyEpoch) this.#electionCount += 1
    this.#readyEpoch = epoch
  }

  /** `dueMs` is when this timer should have run. */
  onTick(dueMs: number, clock: Now): void {
    const nowMs = clock.nowMs()
    const delayMs = Math.max(0, nowMs - dueMs)
    this.loopDelay.add(delayMs)
    this.longestLoopDelay.add(delayMs, nowMs)
  }

  /** Must be called before the log can report this append as synced. */
  onAppending(seq: number, records: readonly LogRecord[], clock: Now): void {
    if (this.#appendedSeq === idle) {
      this.#appendedSeq = seq
      this.#appendedMs = clock.nowMs()
    }
    for (const record of records) {
      // The sampled page may be among those that are removed. It is never committed then.
      if (record.type === 'truncate' || record.type === 'snapshot-installed') this.#proposed = idle
      if (record.type !== 'page' || this.#proposed !== idle) continue
      this.#proposed = record.page.last
      this.#proposedMs = clock.nowMs()
    }
  }

  onSynced(seq: number, clock: Now): void {
    if (this.#appendedSeq === idle || seq < this.#appendedSeq) return
    this.logSync.add(clock.nowMs() - this.#appendedMs)
    this.#appendedSeq = idle
  }

  onApplied(lastApplied: Zxid, clock: Now): void {
    if (this.#proposed === idle || lastApplied < this.#proposed) return
    this.commit.add(clock.nowMs() - this.#proposedMs)
    this.#proposed = idle
  }
}
