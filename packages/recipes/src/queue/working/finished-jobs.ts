/** The part of a worker's index that has the done and the failed jobs: their sizes, and which of them is deleted next. */
import { TransientMap, TransientSet } from '@conclave/core/internal'
import { Heap } from '../../support/heap.ts'
import { visit } from '../../support/visit.ts'
import {
  evictableMsOf,
  expiryOf,
  isFinished,
  isHistory,
  isSparse,
  weightOf,
  type Job,
  type JobBatch,
  type JobRecord,
} from '../format/job-batch.ts'
import type { Limits } from '../format/settings.ts'

/** A worker leaves what has expired in another's share for this long, so that they do not race for it. */
const foreignDelayMs = 1_000

/** The finished jobs of one batch. */
interface Entry {
  readonly name: string
  readonly history: readonly Job[]
  readonly historyBytes: number
  readonly failedBytes: number
  readonly expiryMs: number
  readonly evictableMs: number
}

/** A job to delete. `isCutShort` if that is for lack of room, and not because an option says so. */
export interface Surplus extends JobRecord {
  readonly isCutShort: boolean
}

export class FinishedJobs {
  /** The size of the failed jobs that are no history. */
  failedBytes = 0
  /** True for the one worker that keeps the history within its limits. All would delete the same jobs. */
  trimsHistory = true
  readonly #entries = new TransientMap<string, Entry>()
  readonly #expiring = new Heap<Entry>((a, b) => a.expiryMs < b.expiryMs)
  readonly #oldest = new Heap<Entry>((a, b) => a.evictableMs < b.evictableMs)
  /** Only those of its own share. */
  readonly #sparse = new TransientSet<string>()
  readonly #history = { count: 0, bytes: 0 }

  get hasSparse(): boolean {
    return this.#sparse.size > 0
  }

  /** Returns the names of at most `count` batches that this worker should compact. */
  sparse(count: number): string[] {
    return Iterator.from(this.#sparse).take(count).toArray()
  }

  /** Notes the current state of a batch. */
  set(batch: JobBatch, isOwn: boolean): void {
    const { name, jobs } = batch
    const old = this.#entries.get(name)
    if (old !== undefined) this.#remove(old)
    if (!jobs.some(isFinished)) return
    const history = jobs.filter(isHistory)
    const entry: Entry = {
      name,
      history,
      historyBytes: bytesOf(history),
      failedBytes: bytesOf(jobs.filter((job) => isFinished(job) && !isHistory(job))),
      expiryMs: Math.min(...history.map(expiryOf)) + (isOwn ? 0 : foreignDelayMs),
      evictableMs: Math.min(...history.map(evictableMsOf)),
    }
    this.#entries.set(name, entry)
    this.#count(entry, 1)
    if (isOwn && isSparse(batch)) this.#sparse.add(name)
    if (history.length === 0) return
    this.#expiring.set(entry)
    this.#oldest.set(entry)
  }

  /** Returns the leader's time from which `surplus` yields something. */
  dueMs(limits: Limits): number {
    const expiryMs = this.#expiring.first?.expiryMs ?? Infinity
    if (!this.trimsHistory || isWithin(this.#history, limits)) return expiryMs
    return Math.min(expiryMs, this.#oldest.first?.evictableMs ?? Infinity)
  }

  /** Yields the jobs whose time is up, and then the oldest history that is beyond the limits. */
  *surplus(limits: Limits, nowMs: number): Generator<Surplus> {
    const left = { ...this.#history }
    const taken = new Set<Job>()
    const take = ({ place, job }: JobRecord, isCutShort: boolean): Surplus => {
      taken.add(job)
      left.count -= 1
      left.bytes -= bytesOf([job])
      return { place, job, isCutShort }
    }
    const expiring = this.#expiring
    for (const entry of visit(
      () => expiring.first,
      () => expiring,
    )) {
      if (entry.expiryMs > nowMs) break
      for (const record of recordsOf(entry))
        if (expiryOf(record.job) <= nowMs) yield take(record, false)
    }
    if (!this.trimsHistory) return
    for (const record of this.#oldestFirst()) {
      if (isWithin(left, limits) || evictableMsOf(record.job) > nowMs) return
      if (!taken.has(record.job)) yield take(record, left.count <= maxCountOf(limits))
    }
  }

  /** Merges the batches, whose jobs can have ended in any order. */
  *#oldestFirst(): Generator<JobRecord> {
    const oldest = this.#oldest
    const pending = new Heap<JobRecord>((a, b) => evictableMsOf(a.job) < evictableMsOf(b.job))
    function* takeUpTo(ms: number): Generator<JobRecord> {
      for (let first; (first = pending.first) && evictableMsOf(first.job) <= ms;) {
        pending.delete(first)
        yield first
      }
    }
    for (const entry of visit(
      () => oldest.first,
      () => oldest,
    )) {
      yield* takeUpTo(entry.evictableMs)
      for (const record of recordsOf(entry)) pending.set(record)
    }
    yield* takeUpTo(Infinity)
  }

  #remove(entry: Entry): void {
    this.#entries.delete(entry.name)
    this.#sparse.delete(entry.name)
    this.#expiring.delete(entry)
    this.#oldest.delete(entry)
    this.#count(entry, -1)
  }

  #count({ history, historyBytes, failedBytes }: Entry, sign: 1 | -1): void {
    this.#history.count += sign * history.length
    this.#history.bytes += sign * historyBytes
    this.failedBytes += sign * failedBytes
  }
}

function maxCountOf({ keep }: Limits): number {
  return keep === false ? Infinity : (keep.count ?? Infinity)
}

function isWithin(
  history: { readonly count: number; readonly bytes: number },
  limits: Limits,
): boolean {
  return history.count <= maxCountOf(limits) && history.bytes <= limits.maxBytes / 2
}

function bytesOf(jobs: readonly Job[]): number {
  return jobs.reduce(
    (sum, job) => sum + weightOf(job) + (job.dataBytes === undefined ? job.size : 0),
    0,
  )
}

function recordsOf({ name, history }: Entry): JobRecord[] {
  return history.map((job) => ({ place: { batch: name, at: job.at }, job }))
}
