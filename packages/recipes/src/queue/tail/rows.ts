/** Converts between job batches and their rows. Jobs and data are sealed, and ids and keys are hashed. Only groups stay readable. */
import { Buffer } from 'node:buffer'
import { hash } from 'node:crypto'
import { seal, unseal } from '../../support/encoding/sealing.ts'
import { batchWeightOf, holdsId, weightOf, type JobBatch } from '../format/job-batch.ts'
import { lineOf } from '../format/lines.ts'
import { latestFormat, parseStored } from '../format/stored-json.ts'
import { dueMsOf } from '../life/phase.ts'
import type { ChangedBatch, OpenTail, TailChange } from './tail-record.ts'
import type { RowChanges, StoredRow, TailRow } from './tail-table.ts'

/** 52 bits, so that a mark is a safe integer. */
const markLength = 13

/** A batch that was read from the table. */
export interface RowBatch extends JobBatch {
  readonly data: Uint8Array | undefined
}

export function markOf({ secret }: OpenTail, kind: 'id' | 'key', text: string): number {
  return Number.parseInt(hash('sha256', `${secret} ${kind} ${text}`).slice(0, markLength), 16)
}

/** `committedMs` is the leader's time of the change. */
export function rowChangesOf(tail: OpenTail, change: TailChange, committedMs: number): RowChanges {
  const { added, changed, deleted } = change
  return {
    added: added.map((batch) => ({
      ...rowOf(tail, batch, committedMs),
      data: seal(tail.secret, batch.data),
    })),
    changed: changed.map((batch) => rowOf(tail, batch, committedMs)),
    deleted,
  }
}

function rowOf(tail: OpenTail, batch: ChangedBatch, committedMs: number): TailRow {
  const { name, priority, bytes, jobs, createdMs = committedMs } = batch
  const [first = {}] = jobs as readonly Partial<JobBatch['jobs'][number]>[]
  const keys = new Set(jobs.flatMap(({ key }) => key ?? []))
  const text = JSON.stringify({ format: latestFormat, priority, bytes, jobs, createdMs })
  return {
    name,
    line: lineOf(priority, first),
    group: first.group ?? '',
    createdMs,
    dues: jobs.map((job) => dueMsOf(job, createdMs)).filter((ms) => ms > createdMs),
    jobCount: jobs.length,
    bytes: batchWeightOf(batch),
    groupBytes: jobs.reduce((sum, job) => sum + weightOf(job) + job.size, 0),
    idMarks: jobs.filter(holdsId).map(({ id }) => markOf(tail, 'id', id)),
    keyMarks: Array.from(keys, (key) => markOf(tail, 'key', key)),
    jobs: seal(tail.secret, [Buffer.from(text)]),
  }
}

/** Throws if the row is damaged. `path` is that of the tail record. */
export function batchOf({ secret }: OpenTail, row: StoredRow, path: string): RowBatch {
  const text = unseal(secret, row.jobs)
  const { priority, bytes, jobs, createdMs } = parseStored(text, path) as JobBatch
  return {
    name: row.name,
    stage: 'table',
    priority,
    bytes,
    jobs,
    createdMs,
    czxid: 0,
    mzxid: 0,
    version: 0,
    textBytes: text.length,
    data: row.data && unseal(secret, row.data),
  }
}
