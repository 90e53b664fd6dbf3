/**
 * Collects a peer's latency metrics. It samples: only one log append and one page (a batch of txns) are timed at any
 * moment, so measuring allocates nothing and does not slow writes down.
 */
import type { LogRecord, Zxid } from '@conclave/core/internal'
import type { Relay } from '@conclave/net'
import type { Clock } from '@conclave/runtime'
import { Histogram } from './histogram.ts'
import { RecentMaximum } from './recent-maximum.ts'

/** The clock is passed in, not the time, so that it is read only when a sample is taken. */
type Now = Pick<Clock, 'nowMs'>

export interface MeasuredMemory {
  readonly limitBytes: number
  readonly usedBytes: number
  /** The footprint of the largest tree that fits. */
  readonly capacityBytes: number
  /** True if the tree may not grow, here or on a majority of the voters. */
  readonly isFull: boolean
}

/** Nothing is being timed. */
const idle = -1

export class Measurements {
  /** Time from an append to the log until it is on disk, in ms. */
  readonly logSync = new Histogram()
  /** Time from the append of a page to this peer's log until it is committed and applied here, in ms. */
  readonly commit = new Histogram()
  /** How late the timers of the peer's event loop are, in ms. */
  readonly loopDelay = new Histogram()
  /** The longest stall of the peer's or the application's event loop in about the last minute, in ms. */
  readonly longestLoopDelay = new RecentMaximum()
  /** The container's memory at the last poll; `undefined` without a limit. See memory-watch.ts. */
  memory: MeasuredMemory | undefined
  diskFreeBytes: number | undefined
  relay: Pick<Relay, 'counts' | 'connectedCount'> | undefined
  #readyEpoch = 0
  #electionCount = 0
  /** The sequence number of the append that is being timed, and when it began. */
  #appendedSeq = idle
  #appendedMs = 0
  /** The last zxid of the page that is being timed, and when it was appended. */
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
      // A truncation may drop the sampled page, which then never commits.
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
