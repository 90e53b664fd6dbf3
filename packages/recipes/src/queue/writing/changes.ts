/** What the calls of a queue do to a draft. Each change is pure, and runs again after a conflict. */
import { CoordinationError, type ReadResult } from '@conclave/core'
import type { CheckedJob } from '../arguments.ts'
import { windowBytes } from '../format/lanes.ts'
import { formatPlace, parsePlace, type JobPlace } from '../format/layout.ts'
import {
  holdsId,
  isClaimed,
  isSparse,
  jobOverheadBytes,
  stateOf,
  weightOf,
  type Job,
  type JobRecord,
  type JobTerms,
} from '../format/job-batch.ts'
import type { Selection } from '../reading/selection.ts'
import { discarded, hurried } from '../transitions.ts'
import type { AddedJob, QueueJobState } from '../types.ts'
import type { Draft } from './draft.ts'
import type { Room } from './evictor.ts'

/** What a change returns if it has done nothing, and must be applied to the next draft. */
export const deferred = Symbol('deferred')

/** What a change can know beside the draft. */
export interface ChangeContext {
  /** Such as `queue mails`. */
  readonly what: string
  readonly maxBytes: number
  /** True if the queue has a rate for each group. */
  readonly hasWindows: boolean
  /** The size of the queue before the transaction. */
  readonly bytes: number
  /** Returns the data of a failed job, for a change with `needsData`. */
  readonly dataOf: (place: JobPlace) => Uint8Array | undefined
  /** Returns the znode that a change names as its `record`; `undefined` if it is missing. */
  readonly recordAt: (path: string) => ReadResult | undefined
  /** Frees this much of the draft's finished jobs. */
  readonly makeRoom: (bytes: number) => Room
  /** Returns the job whose add has rejected although it was stored, if this one repeats it. */
  readonly repeated: (job: CheckedJob) => PlacedJob | undefined
}

/** One call's part of a transaction. */
export interface Change<Result = unknown> {
  /** The size of the data that it writes. */
  readonly bytes: number
  /** The jobs that it adds, if it is an `add`. */
  readonly adds?: readonly CheckedJob[]
  /** What must be read first: the job with an id, the data of that job, or a batch. */
  readonly id?: string
  readonly needsData?: boolean
  readonly batch?: string
  /** With `needsData`: about how much must be read for it, if the caller has seen the job. */
  readonly readBytes?: number
  /** A worker's state of `batch` from this zxid on saves the read. */
  readonly zxid?: number
  /** True if it goes by `bytes` of its context, although it adds no job. */
  readonly needsSize?: true
  /** The path of the move record that it reads and sets, if it moves rows of the outbox. */
  readonly record?: string
  /** True if nobody waits for it. It is the first to fail when its transaction is refused. */
  readonly isOptional?: true
  readonly apply: (draft: Draft, context: ChangeContext) => Result | typeof deferred
}

export interface PlacedJob extends AddedJob {
  readonly place: JobPlace
  /** That of the job, if it has replaced another. */
  readonly origin?: string | undefined
  /** True if it was added by an earlier call that has rejected, and may have ended since. */
  readonly isRepeat?: true
}

/** The first jobs of a list, which are stored. The rest did not fit into the transaction, or met the `refusal`. */
export interface Admitted {
  readonly placed: readonly PlacedJob[]
  readonly refusal?: CoordinationError
}

export function addJobs(adds: readonly CheckedJob[]): Change<Admitted> {
  return {
    adds,
    bytes: adds.reduce((sum, { data }) => sum + data.length, 0),
    apply(draft, context) {
      const placed: PlacedJob[] = []
      for (const job of adds) {
        if (placed.length > 0 && !draft.hasRoomFor(job.data.length)) break
        const result = addJob(draft, job, context)
        if (result === 'later') return placed.length === 0 ? deferred : { placed }
        if (typeof result === 'number')
          return { placed, refusal: fullError(draft, result, context) }
        placed.push(result)
      }
      return { placed }
    },
  }
}

/** Returns the size that the job needs if the queue is too full for it. */
function addJob(
  draft: Draft,
  job: CheckedJob,
  context: ChangeContext,
): PlacedJob | number | 'later' {
  const { data, priority, terms } = job
  const { id, isAwaited } = terms
  const found = id === undefined ? undefined : foundAt(draft, draft.holderOf(id))
  const isTaken =
    found?.state !== undefined && found.state !== 'failed' && found.job.fate === undefined
  if (id !== undefined && isTaken && !job.replaces) {
    if (isAwaited === true && found.job.isAwaited !== true)
      draft.put(found.place, { ...found.job, isAwaited })
    return { id, isNew: false, place: found.place, origin: found.job.origin }
  }
  const repeated = context.repeated(job)
  if (repeated !== undefined) return { ...repeated, isNew: false, isRepeat: true }
  const bytes = data.length + weightOf(terms)
  const lackingBytes = context.bytes + draft.growth.bytes + bytes - context.maxBytes
  if (lackingBytes > 0) {
    const room = context.makeRoom(lackingBytes)
    // The holder of the id may be among the jobs that have gone.
    if (room === 'made') return addJob(draft, job, context)
    return room === 'later' ? room : bytes
  }
  const stored = found ? takeOver(draft, found, terms) : terms
  const place = draft.add(data, priority, stored)
  return { id: id ?? formatPlace(place), isNew: !isTaken, place, origin: stored.origin }
}

/** Takes the id from its holder, and returns the terms of the job that follows it. */
function takeOver(draft: Draft, { place, job, state }: Found, terms: JobTerms): JobTerms {
  if (job.fate !== undefined) {
    draft.put(place, { ...job, keepsId: undefined })
    return { ...terms, after: formatPlace(place) }
  }
  // A call of `run` may not have read the result yet, and must not get that of the next job.
  const isUnread = job.state === 'done' && job.isAwaited === true
  if (state === 'failed') draft.put(place, { ...job, id: undefined, formerId: job.id })
  else if (isUnread) draft.put(place, { ...job, id: undefined, keepMs: undefined })
  else draft.put(place, discarded(job, 'replaced'))
  if (state === undefined || state === 'failed' || state === 'done') return terms
  const after = state === 'running' ? formatPlace(place) : job.after
  const origin = job.origin ?? formatPlace(place)
  return { ...terms, isAwaited: terms.isAwaited ?? job.isAwaited, after, origin }
}

function fullError(draft: Draft, jobBytes: number, context: ChangeContext): CoordinationError {
  const { what, bytes, maxBytes, hasWindows } = context
  const windows = hasWindows
    ? `. So does each group that has started a job within perGroup.rate.windowMs, with ${windowBytes} bytes`
    : ''
  const message = `${what} has no room for a job of ${jobBytes} bytes: it holds ${bytes + draft.growth.bytes} bytes, and maxBytes is ${maxBytes}; let the workers catch up, or raise maxBytes. Failed jobs count too: retry them, or call clear({ state: 'failed' }). So does the id of each done job, with ${jobOverheadBytes} bytes, until keepMs or keep ends it${windows}`
  return new CoordinationError('LIMIT_EXCEEDED', message)
}

export function removeJob(id: string): Change<boolean> {
  return {
    id,
    bytes: 0,
    apply(draft) {
      const found = find(draft, id)
      if (found?.state === undefined) return false
      remove(draft, found, 'removed')
      return true
    },
  }
}

/**
 * Removes a job, and gives this `fate` to the running one that it has replaced. Whichever of them is running keeps the id, so
 * that a new job with that id waits for its end.
 */
function remove(draft: Draft, { place, job }: JobRecord, fate?: 'removed'): void {
  const keepsId = draft.format > 1 && holdsId(job)
  draft.put(place, discarded(job, 'removed', keepsId))
  const replaced = foundAt(draft, parsePlace(job.after ?? ''))
  if (replaced?.job.fate === undefined) return
  const inherits = keepsId && !isClaimed(job) && replaced.job.id === job.id
  draft.put(replaced.place, discarded(replaced.job, fate ?? replaced.job.fate, inherits))
}

/**
 * A failed job is added anew. In its old place it would overtake the jobs of its key that have started. It takes back the id that
 * it has lost, and so never runs beside another job with that id.
 */
export function retryJob(id: string): Change<boolean> {
  return {
    id,
    needsData: true,
    bytes: 0,
    apply(draft, { dataOf }) {
      const found = find(draft, id)
      if (found?.state === 'delayed') {
        const due = hurried(found.job, draft.nowMs)
        if (due !== undefined) draft.put(found.place, due)
        return due !== undefined
      }
      const data = found?.state === 'failed' ? dataOf(found.place) : undefined
      if (found === undefined || data === undefined) return false
      const { formerId, key, group, keepMs, retry, trace } = found.job
      const holder = formerId === undefined ? undefined : foundAt(draft, draft.holderOf(formerId))
      if (holder?.job.fate !== undefined || (holder?.state ?? 'failed') !== 'failed') return false
      // Its hook may be running.
      const after = isClaimed(found.job) ? formatPlace(found.place) : undefined
      const priority = draft.batch(found.place.batch)?.priority ?? 0
      const log = draft.takeLog(found.place)
      draft.put(found.place, discarded({ ...found.job, log: undefined }, 'replaced'))
      // A job without any id is retried under its place.
      const hasGeneratedId = (formerId ?? found.job.id) === undefined || found.job.hasGeneratedId
      const terms = {
        id: formerId ?? id,
        hasGeneratedId,
        key,
        group,
        keepMs,
        retry,
        trace,
        after,
        log,
      }
      draft.add(data, priority, holder ? takeOver(draft, holder, terms) : terms)
      return true
    },
  }
}

/** A job as somebody has seen it. A job that takes its id, or is its retry, was added at another time. */
export interface SeenJob {
  readonly id: string
  readonly state: QueueJobState
  readonly addedMs: number
}

/** Returns a change that does nothing, and returns false, unless the job is still as it was seen. */
export function ifStill(seen: SeenJob, changeOf: (id: string) => Change<boolean>): Change<boolean> {
  const change = changeOf(seen.id)
  return {
    ...change,
    apply(draft, context) {
      const found = find(draft, seen.id)
      const isSame =
        found?.state === seen.state && draft.stored(found.place.batch)?.createdMs === seen.addedMs
      return isSame && change.apply(draft, context)
    },
  }
}

/** How far a change has got with the jobs of a batch. Their step logs may be too many znodes for one transaction. */
export interface Deleted {
  readonly count: number
  readonly isComplete: boolean
}

/** Removes the selected jobs of one batch. */
export function clearBatch(batch: string, isSelected: Selection): Change<Deleted> {
  return {
    batch,
    bytes: 0,
    apply(draft) {
      const createdMs = draft.createdMsOf(batch)
      const jobs = draft.batch(batch)?.jobs ?? []
      const cleared = jobs.filter((job) => isSelected(job, createdMs, draft.nowMs))
      return deleteEach(draft, cleared, (at) =>
        remove(draft, foundAt(draft, { batch, at }) as Found),
      )
    },
  }
}

/** Deletes the jobs of one batch for good, even claimed ones: all of them, or only those that no call shows. */
export function purgeBatch(batch: string, dropsJobs: boolean): Change<Deleted> {
  return {
    batch,
    bytes: 0,
    apply(draft) {
      const createdMs = draft.createdMsOf(batch)
      const jobs = draft.batch(batch)?.jobs ?? []
      const purged = jobs.filter(
        (job) => dropsJobs || stateOf(job, createdMs, draft.nowMs) === undefined,
      )
      return deleteEach(draft, purged, (at) => draft.put({ batch, at }, undefined))
    },
  }
}

function deleteEach(draft: Draft, jobs: readonly Job[], deleteAt: (at: number) => void): Deleted {
  for (const [count, job] of jobs.entries()) {
    if (job.log !== undefined && !draft.hasRoomFor(draft.logBytesOf(job)))
      return { count, isComplete: false }
    deleteAt(job.at)
  }
  return { count: jobs.length, isComplete: true }
}

/** Deletes the window of a group, in a queue that has no worker. */
export function purgeWindow(name: string): Change<Deleted> {
  return {
    bytes: 0,
    apply(draft) {
      draft.setWindow(name, true, undefined)
      return { count: 0, isComplete: true }
    },
  }
}

/** Notes that the only call of `run` has read the result of a job. */
export function releaseResult(place: JobPlace): Change<undefined> {
  return {
    batch: place.batch,
    bytes: 0,
    isOptional: true,
    apply(draft) {
      const found = foundAt(draft, place)
      if (found?.job.state === 'done')
        draft.put(place, found.state && { ...found.job, isAwaited: undefined })
      return undefined
    },
  }
}

/** Frees the data of the jobs that have left a batch. Returns false unless that is still sparse. */
export function compactBatch(batch: string, data: Uint8Array): Change<boolean> {
  return {
    batch,
    bytes: data.length,
    isOptional: true,
    apply(draft) {
      const content = draft.batch(batch)
      if (content === undefined || !isSparse(content)) return false
      draft.compact(batch, data)
      return true
    },
  }
}

/** Replaces the data of a job. Returns false unless `worker` still runs it. */
export function updateData(place: JobPlace, worker: string, data: Uint8Array): Change<boolean> {
  return {
    batch: place.batch,
    bytes: data.length,
    apply(draft) {
      const job = draft.job(place)
      if (job === undefined || !isClaimed(job) || job.worker !== worker || job.fate === 'removed')
        return false
      draft.attach(place, 'data', data)
      draft.put(place, { ...job, dataBytes: data.length })
      return true
    },
  }
}

export interface Found extends JobRecord {
  readonly state: QueueJobState | undefined
}

/** Finds a job by the id that it was given, or else by its generated one. */
export function find(draft: Draft, id: string): Found | undefined {
  const holder = foundAt(draft, draft.holderOf(id))
  if (holder !== undefined) return holder
  const found = foundAt(draft, parsePlace(id))
  return holdsId(found?.job) ? undefined : found
}

function foundAt(draft: Draft, place: JobPlace | undefined): Found | undefined {
  const job = place && draft.job(place)
  return job && { place, job, state: stateOf(job, draft.createdMsOf(place.batch), draft.nowMs) }
}
