/** The part of a worker's index that has the done and the failed jobs: their sizes, and which of them goes next. */
import { TransientMap, TransientSet } from '@conclave/core/internal'
import { Heap } from '../../support/heap.ts'
import { visit } from '../../support/visit.ts'
import {
  isSparse,
  sharesData,
  weightOf,
  type Job,
  type JobBatch,
  type JobRecord,
} from '../format/job-batch.ts'
import type { Limits } from '../format/settings.ts'
import { isFinished, isHistory } from '../life/phase.ts'
import { evictableMsOf, expiryOf, idExpiryOf, tombstoneOf } from '../life/retention.ts'

/** A worker leaves what has expired in another's share for this long, so that they do not race for it. */
const foreignDelayMs = 1_000

/** The size of some history. */
interface Size {
  count: number
  /** What an eviction would free. */
  evictableBytes: number
  /** What it would leave: the tombstones of the ids that callers have given. */
  idBytes: number
}

/** The finished jobs of one batch. */
interface Entry {
  readonly name: string
  readonly history: readonly Job[]
  readonly size: Size
  readonly failedBytes: number
  readonly expiryMs: number
  /** From when the first job of its history may go, and the first that is no tombstone. */
  readonly oldestMs: number
  readonly evictableMs: number
}

/** A job that has to go. `isCutShort` if that is for lack of room, and not because an option says so. It then leaves its tombstone. */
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
  readonly #oldest = new Heap<Entry>((a, b) => a.oldestMs < b.oldestMs)
  /** Without the batches whose history has only tombstones, so that no eviction has to pass them. */
  readonly #evictable = new Heap<Entry>((a, b) => a.evictableMs < b.evictableMs)
  /** Only those of its own share. */
  readonly #sparse = new TransientSet<string>()
  readonly #history = sizeOf([])

  /** What an eviction of all history would free. */
  get evictableBytes(): number {
    return this.#history.evictableBytes
  }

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
      size: sizeOf(history),
      failedBytes: bytesOf(jobs.filter((job) => isFinished(job) && !isHistory(job))),
      expiryMs: Math.min(...history.map(expiryOf)) + (isOwn ? 0 : foreignDelayMs),
      oldestMs: Math.min(...history.map(evictableMsOf)),
      evictableMs: Math.min(...history.filter(isWhole).map(evictableMsOf)),
    }
    this.#entries.set(name, entry)
    this.#count(entry, 1)
    if (isOwn && isSparse(batch)) this.#sparse.add(name)
    if (history.length === 0) return
    this.#expiring.set(entry)
    this.#oldest.set(entry)
    if (entry.evictableMs !== Infinity) this.#evictable.set(entry)
  }

  /** Returns the leader's time from which `surplus` yields something. */
  dueMs(limits: Limits): number {
    const expiryMs = this.#expiring.first?.expiryMs ?? Infinity
    if (!this.trimsHistory) return expiryMs
    const countMs = isTooMany(this.#history, limits) ? this.#oldest.first?.oldestMs : undefined
    const sizeMs = isTooLarge(this.#history, limits)
      ? this.#evictable.first?.evictableMs
      : undefined
    return Math.min(expiryMs, countMs ?? Infinity, sizeMs ?? Infinity)
  }

  /** Yields the jobs whose time is up, then the oldest history beyond `keep.count`, and then the oldest that lacks room. */
  *surplus(limits: Limits, nowMs: number): Generator<Surplus> {
    const left = { ...this.#history }
    const taken = new Set<Job>()
    const take = ({ place, job }: JobRecord, isCutShort: boolean): Surplus => {
      const size = sizeOf([job])
      taken.add(job)
      addTo(left, isCutShort ? { ...size, idBytes: 0 } : size, -1)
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
    for (const record of oldestFirst(this.#oldest, 'oldestMs', () => true)) {
      if (!isTooMany(left, limits) || evictableMsOf(record.job) > nowMs) break
      if (!taken.has(record.job)) yield take(record, false)
    }
    for (const record of oldestFirst(this.#evictable, 'evictableMs', isWhole)) {
      if (!isTooLarge(left, limits) || evictableMsOf(record.job) > nowMs) break
      if (!taken.has(record.job)) yield take(record, true)
    }
  }

  #remove(entry: Entry): void {
    this.#entries.delete(entry.name)
    this.#sparse.delete(entry.name)
    this.#expiring.delete(entry)
    this.#oldest.delete(entry)
    this.#evictable.delete(entry)
    this.#count(entry, -1)
  }

  #count({ size, failedBytes }: Entry, sign: 1 | -1): void {
    addTo(this.#history, size, sign)
    this.failedBytes += sign * failedBytes
  }
}

/** Yields the wanted history of a heap that is ordered by `key`. It merges the batches, whose jobs can have ended in any order. */
function* oldestFirst(
  entries: Heap<Entry>,
  key: 'oldestMs' | 'evictableMs',
  isWanted: (job: Job) => boolean,
): Generator<JobRecord> {
  const pending = new Heap<JobRecord>((a, b) => evictableMsOf(a.job) < evictableMsOf(b.job))
  function* takeUpTo(ms: number): Generator<JobRecord> {
    for (let first; (first = pending.first) && evictableMsOf(first.job) <= ms;) {
      pending.delete(first)
      yield first
    }
  }
  for (const entry of visit(
    () => entries.first,
    () => entries,
  )) {
    yield* takeUpTo(entry[key])
    for (const record of recordsOf(entry)) if (isWanted(record.job)) pending.set(record)
  }
  yield* takeUpTo(Infinity)
}

function isWhole({ isTombstone }: Job): boolean {
  return isTombstone !== true
}

function isTooMany({ count }: Size, { keep }: Limits): boolean {
  return keep !== false && count > (keep.count ?? Infinity)
}

/** History may take half of the room that the ids leave. So an add seldom has to scan the queue for room. */
function isTooLarge({ evictableBytes, idBytes }: Size, { maxBytes }: Limits): boolean {
  return evictableBytes > Math.max(0, maxBytes - idBytes) / 2
}

function sizeOf(history: readonly Job[]): Size {
  const kept = history.filter((job) => idExpiryOf(job) !== -Infinity || !isWhole(job))
  const idBytes = bytesOf(kept.map(tombstoneOf))
  return { count: history.length, evictableBytes: bytesOf(history) - idBytes, idBytes }
}

function addTo(sum: Size, size: Size, sign: 1 | -1): void {
  sum.count += sign * size.count
  sum.evictableBytes += sign * size.evictableBytes
  sum.idBytes += sign * size.idBytes
}

function bytesOf(jobs: readonly Job[]): number {
  return jobs.reduce((sum, job) => sum + weightOf(job) + (sharesData(job) ? job.size : 0), 0)
}

function recordsOf({ name, history }: Entry): JobRecord[] {
  return history.map((job) => ({ place: { batch: name, at: job.at }, job }))
}
