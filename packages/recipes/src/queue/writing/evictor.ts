/**
 * Makes room for an add that finds the queue full. It evicts the oldest history, and then the oldest jobs that failed over
 * 14 days ago. It never frees an id that a caller has asked to keep. A producer has no index, so it scans the queue for them. That happens inside the writer, so that no later
 * add overtakes the one that waits.
 */
import type { Session } from '@conclave/core'
import { weightOf, type JobBatch, type JobRecord } from '../format/job-batch.ts'
import type { JobPlace } from '../format/layout.ts'
import { isHistory } from '../life/phase.ts'
import { evictableMsOf, evicted, idExpiryOf, tombstoneOf } from '../life/retention.ts'
import { transitions } from '../life/transitions.ts'
import type { QueueState } from '../queue-state.ts'
import { batchesPerRead, forEachBatch } from '../reading/batches.ts'
import type { Draft } from './draft.ts'

/** A scan keeps `maxCount` candidates. It is good for `minMs`, and for `factor` times its own duration. */
const scanning = { maxCount: 4_096, minMs: 1_000, factor: 20 }

/** `later` means that the add has to wait for the next transaction. */
export type Room = 'made' | 'later' | 'none'

interface Candidate {
  readonly place: JobPlace
  readonly bytes: number
  readonly isHistory: boolean
  readonly sinceMs: number
}

export class Evictor {
  /** The size of the ids that the last scan has found to stay. */
  keptBytes = 0
  readonly #state: QueueState
  /** The next to go first. */
  #candidates: Candidate[] = []
  /** The size of the jobs that the scan has found beyond those. */
  #moreBytes = 0
  /** The local time until which the last scan is good. */
  #scannedUntilMs = -Infinity
  #isWanted = false
  /** Of the current draft: how many candidates were read for it, and how many it has passed. */
  #readCount = 0
  #passedCount = 0
  #evicted: JobRecord[] = []

  constructor(state: QueueState) {
    this.#state = state
  }

  /** True if `prepare` must be awaited before the next draft. */
  get isWanted(): boolean {
    return this.#isWanted
  }

  /** Returns the names of the batches that the next draft needs. */
  async prepare(session: Session): Promise<string[]> {
    if (this.#state.clock.localMs >= this.#scannedUntilMs) await this.#scan(session)
    return this.#candidates.slice(0, batchesPerRead).map(({ place }) => place.batch)
  }

  /** Begins a draft. `isPrepared` if the batches that `prepare` has named were read for it. */
  begin(isPrepared: boolean): void {
    this.#readCount = isPrepared ? Math.min(this.#candidates.length, batchesPerRead) : 0
    this.#passedCount = 0
    this.#isWanted = false
    if (this.#evicted.length > 0) this.#evicted = []
  }

  /** Evicts jobs until the draft has shrunk by `bytes`. It evicts none if all together are too few. */
  makeRoom(draft: Draft, bytes: number): Room {
    const targetBytes = draft.growth.bytes - bytes
    const rest = this.#candidates.slice(this.#passedCount)
    if (bytesOf(rest) + this.#moreBytes < bytes) {
      if (this.#state.clock.localMs < this.#scannedUntilMs) return 'none'
    } else if (rest.length === 0) this.#scannedUntilMs = -Infinity
    else {
      for (const { place } of rest) {
        if (this.#passedCount === this.#readCount || !draft.hasRoomFor(0)) break
        this.#passedCount += 1
        const job = draft.job(place)
        if (job === undefined || evictableMsOf(job) > draft.nowMs) continue
        if (evicted(job, draft.nowMs) === job) continue
        draft.apply(place, transitions.evict, draft.nowMs)
        this.#evicted.push({ place, job })
        if (draft.growth.bytes <= targetBytes) return 'made'
      }
    }
    this.#isWanted = true
    return 'later'
  }

  /** Returns the jobs that the draft has evicted. */
  onCommitted(): readonly JobRecord[] {
    if (this.#passedCount > 0) this.#candidates.splice(0, this.#passedCount)
    return this.#evicted
  }

  async #scan(session: Session): Promise<void> {
    const { layout, clock, host } = this.#state
    if (!clock.isKnown(session)) await clock.learn(session)
    const { localMs: beganMs, earliestMs } = clock
    const found: Candidate[] = []
    let keptBytes = 0
    await forEachBatch(session, layout, { clock: host.sessions.clock }, (batch) => {
      found.push(...candidatesIn(batch, earliestMs))
      for (const job of batch.jobs)
        if (idExpiryOf(job) > earliestMs) keptBytes += weightOf(tombstoneOf(job))
    })
    this.keptBytes = keptBytes
    found.sort((a, b) => Number(b.isHistory) - Number(a.isHistory) || a.sinceMs - b.sinceMs)
    this.#candidates = found.slice(0, scanning.maxCount)
    this.#moreBytes = bytesOf(found.slice(scanning.maxCount))
    const { localMs } = clock
    this.#scannedUntilMs = localMs + Math.max(scanning.minMs, scanning.factor * (localMs - beganMs))
  }
}

function candidatesIn({ name, jobs, bytes }: JobBatch, nowMs: number): Candidate[] {
  const evictable = jobs.filter((job) => evictableMsOf(job) < nowMs && evicted(job, nowMs) !== job)
  // The data of a batch is freed once only tombstones are left.
  const freesData = jobs.every((job) => job.isTombstone === true || evictable.includes(job))
  return evictable.map((job) => {
    const left = evicted(job, nowMs)
    const ownBytes = weightOf(job) - (left === undefined ? 0 : weightOf(left))
    return {
      place: { batch: name, at: job.at },
      bytes: ownBytes + (freesData ? bytes / evictable.length : 0),
      isHistory: isHistory(job),
      sinceMs: evictableMsOf(job),
    }
  })
}

function bytesOf(candidates: readonly Candidate[]): number {
  return candidates.reduce((sum, { bytes }) => sum + bytes, 0)
}
