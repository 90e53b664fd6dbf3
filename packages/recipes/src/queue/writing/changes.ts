/** What the calls of a queue do to a draft. Each change is pure, and runs again after a conflict. */
import { CoordinationError } from '@conclave/core'
import type { CheckedJob } from '../arguments.ts'
import { formatPlace, parsePlace, type JobPlace } from '../format/layout.ts'
import { isSparse, stateOf, weightOf, type Job, type JobTerms } from '../format/job-batch.ts'
import { discarded } from '../transitions.ts'
import type { AddedJob, QueueJobState } from '../types.ts'
import type { Draft } from './draft.ts'

/** What a change can know beside the draft. */
export interface ChangeContext {
  /** Such as `queue mails`. */
  readonly what: string
  readonly maxBytes: number
  /** The size of the queue before the transaction. */
  readonly bytes: number
  /** Returns the data of a failed job, for a change with `needsData`. */
  readonly dataOf: (place: JobPlace) => Uint8Array | undefined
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
  /** True if nobody waits for it. It is the first to fail when its transaction is refused. */
  readonly isOptional?: true
  readonly apply: (draft: Draft, context: ChangeContext) => Result
}

export interface PlacedJob extends AddedJob {
  readonly place: JobPlace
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
        if (typeof result === 'number')
          return { placed, refusal: fullError(draft, result, context) }
        placed.push(result)
      }
      return { placed }
    },
  }
}

/** Returns the size that the job needs if the queue is too full for it. */
function addJob(draft: Draft, job: CheckedJob, context: ChangeContext): PlacedJob | number {
  const { data, priority, terms } = job
  const { id, isAwaited } = terms
  const found = id === undefined ? undefined : foundAt(draft, draft.holderOf(id))
  const isTaken = found?.state !== undefined && found.state !== 'failed'
  if (id !== undefined && isTaken && !job.replaces) {
    if (isAwaited === true && found.job.isAwaited !== true)
      draft.put(found.place, { ...found.job, isAwaited })
    return { id, isNew: false, place: found.place }
  }
  const bytes = data.length + weightOf(terms)
  if (context.bytes + draft.growth.bytes + bytes > context.maxBytes) return bytes
  const place = draft.add(data, priority, found ? takeOver(draft, found, terms) : terms)
  return { id: id ?? formatPlace(place), isNew: !isTaken, place }
}

/** Takes the id from its holder, and returns the terms of the job that follows it. */
function takeOver(draft: Draft, { place, job, state }: Found, terms: JobTerms): JobTerms {
  // A call of `run` may not have read the result yet, and must not get that of the next job.
  const isUnread = job.state === 'done' && job.isAwaited === true
  if (state === 'failed') draft.put(place, { ...job, id: undefined })
  else if (isUnread) draft.put(place, { ...job, id: undefined, keepMs: undefined })
  else draft.put(place, discarded(job, 'replaced'))
  if (state === undefined || state === 'failed' || state === 'done') return terms
  const after = state === 'running' ? formatPlace(place) : job.after
  return { ...terms, isAwaited: terms.isAwaited ?? job.isAwaited, after }
}

function fullError(draft: Draft, jobBytes: number, context: ChangeContext): CoordinationError {
  const { what, bytes, maxBytes } = context
  const message = `${what} has no room for a job of ${jobBytes} bytes: it holds ${bytes + draft.growth.bytes} bytes, and maxBytes is ${maxBytes}; let the workers catch up, or raise maxBytes. Failed jobs count for 14 days: retry them, or call clear({ state: 'failed' })`
  return new CoordinationError('LIMIT_EXCEEDED', message)
}

export function removeJob(id: string): Change<boolean> {
  return {
    id,
    bytes: 0,
    apply(draft) {
      const found = find(draft, id)
      if (found?.state === undefined) return false
      const replaced = foundAt(draft, parsePlace(found.job.after ?? ''))
      for (const { place, job } of replaced ? [found, replaced] : [found])
        draft.put(place, discarded(job, 'removed'))
      return true
    },
  }
}

/** A failed job is added anew with its id. In its old place it would overtake the jobs of its key that have started. */
export function retryJob(id: string): Change<boolean> {
  return {
    id,
    needsData: true,
    bytes: 0,
    apply(draft, { dataOf }) {
      const found = find(draft, id)
      if (found?.state === 'delayed') {
        draft.put(found.place, { ...found.job, dueMs: draft.nowMs })
        return true
      }
      const data = found?.state === 'failed' ? dataOf(found.place) : undefined
      if (found === undefined || data === undefined) return false
      const { key, keepMs, retry } = found.job
      const priority = draft.batch(found.place.batch)?.priority ?? 0
      draft.put(found.place, undefined)
      draft.add(data, priority, { id, key, keepMs, retry })
      return true
    },
  }
}

/** Removes the jobs of one batch that are in a state, and returns their number. */
export function clearBatch(batch: string, state: QueueJobState): Change<number> {
  return {
    batch,
    bytes: 0,
    apply(draft) {
      const createdMs = draft.createdMsOf(batch)
      const jobs = draft.batch(batch)?.jobs ?? []
      const cleared = jobs.filter((job) => stateOf(job, createdMs, draft.nowMs) === state)
      for (const job of cleared) draft.put({ batch, at: job.at }, discarded(job, 'removed'))
      return cleared.length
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
      if (job?.state !== 'running' || job.worker !== worker || job.fate === 'removed') return false
      draft.attach(place, 'data', data)
      draft.put(place, { ...job, dataBytes: data.length })
      return true
    },
  }
}

interface Found {
  readonly place: JobPlace
  readonly job: Job
  readonly state: QueueJobState | undefined
}

/** Finds a job by the id that it was given, or else by its generated one. */
function find(draft: Draft, id: string): Found | undefined {
  const holder = foundAt(draft, draft.holderOf(id))
  if (holder !== undefined) return holder
  const found = foundAt(draft, parsePlace(id))
  return found?.job.id === undefined ? found : undefined
}

function foundAt(draft: Draft, place: JobPlace | undefined): Found | undefined {
  const job = place && draft.job(place)
  return job && { place, job, state: stateOf(job, draft.createdMsOf(place.batch), draft.nowMs) }
}
