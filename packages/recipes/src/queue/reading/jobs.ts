/** Reads single jobs. pages.ts lists them. */
import { Buffer } from 'node:buffer'
import type { ReadOptions, Session } from '@conclave/core'
import { findEach } from '../../support/calls/find-each.ts'
import type { Clock } from '../../support/clock.ts'
import { unpackValue } from '../../support/encoding/message-pack.ts'
import { holdsId, idOf, jobAt, type Job, type JobBatch } from '../format/job-batch.ts'
import { formatPlace, parsePlace, type JobPlace, type QueueLayout } from '../format/layout.ts'
import { dueMsOf, stateOf } from '../life/phase.ts'
import type { Tail } from '../tail/tail.ts'
import type { ListedJob, StoredJob } from '../types.ts'
import {
  batchesPerRead,
  dataIn,
  dataPathOf,
  forEachBatch,
  readBatches,
  readIds,
  yieldToEventLoop,
} from './batches.ts'
import { findBatchInTail, findDataInTable, findIdInTail } from './tail-batches.ts'

/** What a read needs. */
export interface Reading {
  readonly session: Session
  readonly layout: QueueLayout
  readonly tail: Tail
  readonly clock: Clock
  /** The leader's time. */
  readonly nowMs: number
  readonly signal: AbortSignal
  /** Set if the read concerns one group: its name, and a way to those of the batches in memory that have its jobs. */
  readonly group?: { readonly name: string; readonly batches: () => Promise<string[]> } | undefined
}

export interface LocatedJob {
  readonly place: JobPlace
  readonly batch: JobBatch
  readonly job: Job
}

/** Finds a job by the id that it was given, or else by its generated one. */
export async function locateJob(
  reading: Reading,
  id: string,
  read: ReadOptions['read'] = 'linearizable',
): Promise<LocatedJob | undefined> {
  const { session, layout, signal } = reading
  for (let missed: string | undefined; ;) {
    const held =
      (await readIds(session, layout, [id], { read, signal })).get(id) ??
      (await findIdInTail(reading, id))
    const place = held ?? parsePlace(id)
    const found = place && (await jobIn(reading, place))
    if (held === undefined) return holdsId(found?.job) ? undefined : found
    if (holdsId(found?.job)) return found
    // The job has ended, or was replaced, between the two reads.
    if (missed === formatPlace(held)) return undefined
    missed = formatPlace(held)
  }
}

export async function jobIn(reading: Reading, place: JobPlace): Promise<LocatedJob | undefined> {
  const { session, layout, signal } = reading
  const batch =
    (await readBatches(session, layout, [place.batch], { signal })).get(place.batch) ??
    (await findBatchInTail(reading, place.batch))
  const job = jobAt(batch?.jobs, place.at)
  return batch && job && { place, batch, job }
}

export async function getJob(reading: Reading, id: string): Promise<StoredJob | undefined> {
  for (let missedZxid: number | undefined; ;) {
    const found = await locateJob(reading, id)
    const listed = found && listedJobOf(found.batch, found.job, reading.nowMs)
    if (found === undefined || listed === undefined) return undefined
    const stored = await withValues(reading, found, listed)
    // Otherwise the job has gone meanwhile, and another may have its id.
    if (stored !== undefined || missedZxid === found.batch.mzxid) return stored?.job
    missedZxid = found.batch.mzxid
  }
}

/** Reads the data and the result of a job. Returns `undefined` if they are gone. `dataZxid` changes with each `update`. */
export async function withValues(
  reading: Reading,
  { place, batch, job }: LocatedJob,
  listed: ListedJob,
): Promise<{ job: StoredJob; dataZxid: number } | undefined> {
  const { session, layout, signal } = reading
  if (job.isTombstone === true) return undefined
  if (batch.stage === 'table') {
    const all = await findDataInTable(reading, batch.name)
    const stored = all && { ...listed, data: unpackValue(dataIn(all, job)), result: undefined }
    return stored && { job: stored, dataZxid: 0 }
  }
  const paths = [dataPathOf(layout, place, job), layout.attachment(place, 'result')]
  const [data, result] = await findEach(session, paths, { signal })
  if (data === undefined || (job.resultBytes !== undefined && result === undefined))
    return undefined
  const value = job.state === 'done' && result ? unpackValue(result.data) : undefined
  const values = { data: unpackValue(dataIn(data.data, job)), result: value }
  return {
    job: { ...listed, ...values },
    dataZxid: job.dataBytes === undefined ? 0 : data.stat.mzxid,
  }
}

export function listedJobOf(
  batch: JobBatch,
  job: Job,
  nowMs: number,
  state = stateOf(job, batch.createdMs, nowMs),
): ListedJob | undefined {
  const { name, priority, createdMs } = batch
  if (state === undefined) return undefined
  const { key, group, attempts = 0, startedMs, endedMs, error, progress, step } = job
  const hasStarted = job.state !== undefined && startedMs !== undefined
  return {
    id: idOf({ job, place: { batch: name, at: job.at } }),
    state,
    key,
    group,
    priority,
    attempts,
    addedAt: new Date(job.addedMs ?? createdMs),
    dueAt: job.state === undefined ? new Date(dueMsOf(job, createdMs)) : undefined,
    // Each of the two times is an estimate of the leader's clock.
    startedAt: hasStarted ? new Date(Math.min(startedMs, endedMs ?? Infinity)) : undefined,
    endedAt: endedMs === undefined ? undefined : new Date(endedMs),
    error,
    onFailed: job.hook,
    step,
    progress: progress === undefined ? undefined : unpackValue(Buffer.from(progress, 'base64')),
  }
}

/** Calls back with each batch in memory that a read concerns. For a group, it has only the jobs of that. */
export async function forEachOwnBatch(
  reading: Reading,
  onBatch: (batch: JobBatch) => void,
): Promise<void> {
  const { session, layout, clock, signal, group } = reading
  if (group === undefined) return forEachBatch(session, layout, reading, onBatch)
  const names = await group.batches()
  for (let from = 0; from < names.length; from += batchesPerRead) {
    if (from > 0) await yieldToEventLoop(clock)
    const some = await readBatches(session, layout, names.slice(from, from + batchesPerRead), {
      signal,
    })
    for (const batch of some.values())
      if (batch !== undefined)
        onBatch({ ...batch, jobs: batch.jobs.filter((job) => job.group === group.name) })
  }
}
