/**
 * A worker's copy of the states of all jobs, ordered by what is to be done with them. It is pure, and each change costs
 * the jobs of one batch and a logarithm. A stale copy only causes conflicts, with one exception:
 *
 * Invariant: a batch whose jobs wait for others, by a key or a replacement, enters only in the order of creation. Or a
 * job could start while an earlier one is unknown.
 */
import { TransientMap, TransientSet } from '@conclave/core/internal'
import { hashOfName } from '../../support/encoding/name-hash.ts'
import { Heap } from '../../support/heap.ts'
import { visit } from '../../support/visit.ts'
import { jobAt, type Job, type JobBatch, type JobRecord } from '../format/job-batch.ts'
import { laneOf } from '../format/lanes.ts'
import { parsePlace } from '../format/layout.ts'
import {
  GroupIndex,
  type IsSlotless,
  type Sliced,
  type Startable,
  type Times,
} from '../groups/group-index.ts'
import { isQuarantined } from '../life/attempts.ts'
import { dueMsOf, isClaimable, isClaimed, isDelayed, isFinished } from '../life/phase.ts'
import type { RulesCopy } from '../reading/group-rules.ts'
import { Stock } from '../refill/stock.ts'
import { LogSizes } from '../steps/log-sizes.ts'
import { FinishedJobs } from './finished-jobs.ts'
import { KeyLines, type InLines } from './key-lines.ts'

/** A worker takes from another's share what has been ready for `afterMs`, if it has nothing else, or that is `olderMs` older. */
const stealing = { afterMs: 20, olderMs: 1_000 }
/** The names of this many deleted batches are kept, so that a late report of an earlier state does not revive them. */
const maxDeletedCount = 4_096

/** What an index needs of its worker. */
export interface IndexOwner {
  /** Returns false for a waiting job, or a due hook, that this worker must leave to others. `refresh` notes a change. */
  readonly mayRun: (batch: string, job: Job) => boolean
  /** Gets the worker of each running job. */
  readonly onClaimer: (worker: string) => void
  /** The rules of the groups, read before the batches. */
  readonly rules?: RulesCopy
  /** `refresh` notes a change. */
  readonly isSlotless?: IsSlotless
}

/** A batch, with the values that it is ordered by. */
interface Entry extends InLines<Entry>, Sliced {
  batch: JobBatch
  /** Those of the batch, or what `assume` has put in their place. */
  jobs: readonly Job[]
  isOwn: boolean
  /** When the oldest job without a group that may start was due, and the local time since which there is one. */
  readyMs: number
  readySinceMs: number
  /** When the next delayed job is due. */
  delayedMs: number
  /** The leader's time that these go by. A job that was due then stays due if the clock is set back. */
  orderedMs: number
}

function isOlder({ batch: a }: Entry, { batch: b }: Entry): boolean {
  return a.czxid === b.czxid ? a.name < b.name : a.czxid < b.czxid
}

function startsBefore(a: Entry, b: Entry): boolean {
  if (a.batch.priority !== b.batch.priority) return a.batch.priority < b.batch.priority
  return a.readyMs === b.readyMs ? isOlder(a, b) : a.readyMs < b.readyMs
}

export class JobIndex {
  readonly finished = new FinishedJobs()
  readonly logSizes = new LogSizes()
  readonly stock = new Stock()
  /** Orders the jobs that have a group. */
  readonly groups: GroupIndex
  readonly #times: Times
  readonly #owner: IndexOwner
  readonly #entries = new TransientMap<string, Entry>()
  /** The `czxid` of each. A batch can come from the tail a second time, if the database has lost commits. */
  readonly #deleted = new Map<string, number>()
  readonly #own = new Heap(startsBefore)
  readonly #foreign = new Heap(startsBefore)
  readonly #quarantined = new Heap(startsBefore)
  readonly #delayed = new Heap<Entry>((a, b) => a.delayedMs < b.delayedMs)
  readonly #running = new TransientSet<Entry>()
  readonly #discarded = new TransientSet<Entry>()
  readonly #lines = new KeyLines<Entry>(isOlder)
  /** The entries that wait for a replaced job, by the name of that job's batch. */
  readonly #followers = new Map<string, Set<Entry>>()
  #share = { index: 0, count: 1 }

  /** `batches` must include all that were created before the newest of them, and still exist. */
  constructor(times: Times, batches: JobBatch[], owner: IndexOwner) {
    this.#owner = owner
    this.#times = times
    this.groups = new GroupIndex(times, owner.rules, owner.isSlotless)
    batches.sort((a, b) => a.czxid - b.czxid || (a.name < b.name ? -1 : 1))
    for (const batch of batches) this.onWatched(batch.name, batch)
  }

  /** True if jobs wait in the shares of other workers. */
  get hasForeignBacklog(): boolean {
    return this.#foreign.first !== undefined
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0
  }

  /** The leader's time at which `advance` has something to do. */
  get delayedMs(): number {
    return this.#delayed.first?.delayedMs ?? Infinity
  }

  /** The local time from which `startable` yields something. */
  get startableSinceMs(): number {
    if (this.#own.first !== undefined) return -Infinity
    return (this.#foreign.first?.readySinceMs ?? Infinity) + stealing.afterMs
  }

  /** The first quarantined job that may start. `startable` yields none of them. `groups` has those with a group. */
  get quarantined(): Startable | undefined {
    const entry = this.#quarantined.first
    return entry && { batch: entry.batch, jobs: this.#readyJobs(entry).filter(isQuarantined) }
  }

  batch(name: string): JobBatch | undefined {
    return this.#entries.get(name)?.batch
  }

  /** Notes a change that a watch reports. `undefined` stands for a deletion. */
  onWatched(name: string, batch: JobBatch | undefined): void {
    const entry = this.#entries.get(name)
    if (batch === undefined) this.#delete(name, entry)
    else if (entry === undefined) {
      if (batch.czxid <= (this.#deleted.get(name) ?? -1)) return
      this.#deleted.delete(name)
      this.#setJobs(this.#add(batch), batch.jobs)
    } else if (batch.mzxid >= entry.batch.mzxid) {
      entry.batch = batch
      this.#setJobs(entry, batch.jobs)
    }
  }

  /** Returns true if the index has this state of a batch or a later one, so that it need not be parsed. */
  knows(name: string, { czxid, mzxid }: Pick<JobBatch, 'czxid' | 'mzxid'>): boolean {
    return (this.batch(name)?.mzxid ?? -1) >= mzxid || czxid <= (this.#deleted.get(name) ?? -1)
  }

  /** Notes a state that this process has read or written, perhaps ahead of the watch. */
  onSeen(name: string, batch: JobBatch | undefined): void {
    const mayWait = batch?.jobs.some(({ key, after }) => (key ?? after) !== undefined) === true
    if (!mayWait || this.#entries.has(name)) this.onWatched(name, batch)
  }

  /** Takes ends for granted, so that their transaction can claim what follows them. The next state of the batch undoes it. */
  assume(name: string, jobs: readonly Job[]): void {
    const entry = this.#entries.get(name)
    if (entry !== undefined) this.#setJobs(entry, jobs)
  }

  /** Returns false for a job that this worker must leave to others. */
  mayRun(batch: string, job: Job): boolean {
    return this.#owner.mayRun(batch, job)
  }

  /** Asks the owner again for the jobs of a batch. */
  refresh(name: string): void {
    const entry = this.#entries.get(name)
    if (entry !== undefined) this.#reorder(entry)
  }

  /** Divides the batches among `count` workers, of which this is number `index`. */
  share(index: number, count: number): void {
    if (index === this.#share.index && count === this.#share.count) return
    this.#share = { index, count }
    this.finished.trimsHistory = index === 0
    this.groups.share((lane) => lane % count === index)
    for (const entry of this.#entries.values()) {
      if (entry.isOwn === this.#isOwn(entry.batch)) continue
      this.#heapOf(entry).delete(entry)
      entry.isOwn = !entry.isOwn
      this.#heapOf(entry).toggle(entry, entry.readyMs !== Infinity)
      this.finished.set(entry.batch, entry.isOwn)
    }
  }

  /** Makes the delayed jobs ready that have become due. */
  advance(): void {
    const { earliestMs } = this.#times
    for (let first; (first = this.#delayed.first) && first.delayedMs <= earliestMs;)
      this.#reorder(first)
  }

  /** Yields the jobs without a group that this worker should start, the most urgent first. The index must not change meanwhile. */
  *startable(): Generator<Startable, void> {
    const { localMs } = this.#times
    const next = (): Entry | undefined => {
      const [own, foreign] = [this.#own.first, this.#foreign.first]
      // The same sum as in `startableSinceMs`. A difference rounds otherwise, and the worker would spin until its clock moves.
      if (foreign === undefined || localMs < foreign.readySinceMs + stealing.afterMs) return own
      if (own === undefined) return foreign
      const lead = own.batch.priority - foreign.batch.priority
      return lead > 0 || (lead === 0 && own.readyMs - foreign.readyMs >= stealing.olderMs)
        ? foreign
        : own
    }
    for (const entry of visit(next, (one) => this.#heapOf(one)))
      yield {
        batch: entry.batch,
        jobs: this.#readyJobs(entry).filter((job) => !isQuarantined(job)),
      }
  }

  /** Calls back with each running job. There are only as many as the workers have claimed. */
  forEachRunning(onJob: (job: Job, batch: string) => void): void {
    for (const { batch } of this.#running)
      for (const job of batch.jobs) if (isClaimed(job)) onJob(job, batch.name)
  }

  /** Returns true if another job waits for the key of this one. */
  holdsBackKey({ job: { key = '' }, place }: JobRecord): boolean {
    const entry = this.#entries.get(place.batch)
    if (entry?.links?.get(key)?.next !== undefined) return true
    return (
      entry?.jobs.some((job) => job.key === key && job.at > place.at && !isFinished(job)) === true
    )
  }

  /** Yields the running jobs that were removed or replaced. */
  *discarded(): Generator<JobRecord> {
    for (const { batch } of this.#discarded)
      for (const job of batch.jobs)
        if (job.fate !== undefined) yield { place: { batch: batch.name, at: job.at }, job }
  }

  #add(batch: JobBatch): Entry {
    const entry: Entry = {
      batch,
      jobs: batch.jobs,
      links: undefined,
      slices: undefined,
      isOwn: this.#isOwn(batch),
      readyMs: Infinity,
      readySinceMs: 0,
      delayedMs: Infinity,
      orderedMs: 0,
    }
    this.#entries.set(batch.name, entry)
    return entry
  }

  #delete(name: string, entry: Entry | undefined): void {
    if (this.#deleted.size === maxDeletedCount) {
      const newer = [...this.#deleted].slice(maxDeletedCount / 2)
      this.#deleted.clear()
      for (const one of newer) this.#deleted.set(...one)
    }
    this.#deleted.getOrInsert(name, entry?.batch.czxid ?? Infinity)
    if (entry === undefined) return
    this.#entries.delete(name)
    entry.batch = { ...entry.batch, jobs: [] }
    this.#setJobs(entry, [])
  }

  #setJobs(entry: Entry, jobs: readonly Job[]): void {
    entry.jobs = jobs
    let keys: Set<string> | undefined
    for (const job of jobs)
      if (job.key !== undefined && !isFinished(job)) (keys ??= new Set()).add(job.key)
    for (const other of this.#lines.set(entry, keys) ?? []) this.#reorder(other)
    this.#reorder(entry)
    this.finished.set(entry.batch, entry.isOwn)
    this.logSizes.set(entry.batch)
    this.#noteRunning(entry)
    // Those that still have to wait register again.
    const followers = this.#followers.get(entry.batch.name)
    this.#followers.delete(entry.batch.name)
    for (const follower of followers ?? []) this.#reorder(follower)
  }

  /** Puts an entry where its waiting jobs belong. */
  #reorder(entry: Entry): void {
    const { createdMs } = entry.batch
    const { earliestMs, localMs } = this.#times
    let [readyMs, delayedMs, hasQuarantined] = [Infinity, Infinity, false]
    let grouped: Job[] | undefined
    for (const job of this.#unblockedJobs(entry)) {
      const dueMs = dueMsOf(job, createdMs)
      if (isDelayed(job, createdMs, earliestMs)) delayedMs = Math.min(delayedMs, dueMs)
      else if (job.group !== undefined) (grouped ??= []).push(job)
      else if (isQuarantined(job)) hasQuarantined = true
      else readyMs = Math.min(readyMs, dueMs)
    }
    if (entry.readyMs === Infinity) entry.readySinceMs = localMs
    entry.readyMs = readyMs
    entry.delayedMs = delayedMs
    entry.orderedMs = earliestMs
    this.#heapOf(entry).toggle(entry, readyMs !== Infinity)
    this.#delayed.toggle(entry, delayedMs !== Infinity)
    this.#quarantined.toggle(entry, hasQuarantined)
    this.groups.set(entry, grouped && byDueTime(grouped, createdMs), localMs)
    if (entry.batch.moved !== undefined) this.stock.set(entry.batch, this.#readyJobs(entry))
  }

  /** Goes by what is stored, since an end that is only assumed may still need its claim. */
  #noteRunning(entry: Entry): void {
    let [last, hasDiscarded]: [string | undefined, boolean] = [undefined, false]
    for (const job of entry.batch.jobs) {
      if (!isClaimed(job)) continue
      const { worker = '', fate } = job
      if (worker !== last) this.#owner.onClaimer((last = worker))
      hasDiscarded ||= fate !== undefined
    }
    toggle(this.#running, entry, last !== undefined)
    toggle(this.#discarded, entry, hasDiscarded)
  }

  #readyJobs(entry: Entry): Job[] {
    const { batch, orderedMs } = entry
    const ready = this.#unblockedJobs(entry).filter(
      (job) => !isDelayed(job, batch.createdMs, orderedMs),
    )
    return byDueTime(ready, batch.createdMs)
  }

  /** Returns the waiting and delayed jobs, and the due hooks, that no other job holds back. */
  #unblockedJobs(entry: Entry): Job[] {
    const passed = entry.links && new Set<string>()
    return entry.jobs.filter((job) => {
      const { key, after } = job
      if (key !== undefined && !isFinished(job)) {
        if (passed?.has(key) !== false || !this.#lines.isFirst(entry, key)) return false
        passed.add(key)
      }
      if (!isClaimable(job) || !this.#owner.mayRun(entry.batch.name, job)) return false
      return after === undefined || !this.#follows(entry, after)
    })
  }

  /** Returns true if the job at the place `after` still exists. The entry is then reordered when that batch changes. */
  #follows(entry: Entry, after: string): boolean {
    const place = parsePlace(after)
    if (!place || !jobAt(this.#entries.get(place.batch)?.jobs, place.at)) return false
    this.#followers.set(place.batch, (this.#followers.get(place.batch) ?? new Set()).add(entry))
    return true
  }

  #isOwn({ name, jobs }: JobBatch): boolean {
    const group = jobs[0]?.group
    // The low bits choose the bucket.
    const hash = group === undefined ? hashOfName(name) >>> 8 : laneOf(group)
    return hash % this.#share.count === this.#share.index
  }

  #heapOf({ isOwn }: Entry): Heap<Entry> {
    return isOwn ? this.#own : this.#foreign
  }
}

/** Sorts jobs of one batch. Mostly all were due at its creation. */
function byDueTime(jobs: Job[], createdMs: number): Job[] {
  if (jobs.every(({ dueMs, delayMs }) => (dueMs ?? delayMs) === undefined)) return jobs
  return jobs.sort((a, b) => dueMsOf(a, createdMs) - dueMsOf(b, createdMs))
}

function toggle(set: TransientSet<Entry>, entry: Entry, isIn: boolean): void {
  if (isIn) set.add(entry)
  else set.delete(entry)
}
