/** Counts the jobs of a queue's tail, so that a later scan of the memory adds each of the others once. */
import type { ZnodeSource } from '@conclave/core'
import type { JobBatch } from '../format/job-batch.ts'
import type { CountQuery, RowCounts } from '../tail/tail-table.ts'
import { isOpen, TailUnusable, type OpenRecord, type Tail } from '../tail/tail.ts'

/** Smaller groups than so many are not told apart from those in memory. */
const maxGroupCount = 10_000
const { signal: unlimited } = new AbortController()

export interface TailCounts {
  readonly arrivals: readonly JobBatch[]
  /** `undefined` unless the tail is open. */
  readonly rows: RowCounts | undefined
  /** Returns true for a batch in memory that was still in the tail when that was counted. */
  readonly includes: (batch: JobBatch) => boolean
}

interface Selected {
  readonly nowMs: number
  readonly group?: string | undefined
  /** True if the record's totals will do while the table fails. */
  readonly mayEstimate?: boolean | undefined
  readonly signal: AbortSignal | undefined
}

/** Returns `undefined` if the queue has never had a tail. The caller has made a linearizable read, if it needs one. */
export async function countTail(
  source: ZnodeSource,
  tail: Tail,
  { nowMs, group, mayEstimate = false, signal = unlimited }: Selected,
): Promise<TailCounts | undefined> {
  if ((await tail.readRecord(source, signal)) === undefined) return undefined
  const arrivals = await tail.readArrivals(source, signal)
  const names = new Set(arrivals.map(({ name }) => name))
  const record = await tail.readRecord(source, signal)
  const query = { nowMs, group, except: [...names], limit: maxGroupCount }
  const { rows, number = Infinity } = isOpen(record)
    ? await countRows(source, tail, record, query, signal).catch((error: unknown) => {
        const isEnough = group === undefined && (mayEstimate || tail.table === undefined)
        if (!(error instanceof TailUnusable && isEnough)) throw error
        return { rows: totalsOf(record), number: record.number }
      })
    : {}
  return {
    arrivals,
    rows,
    includes: ({ name, moved }) =>
      moved !== undefined && (moved.number > number || names.has(name)),
  }
}

/** Returns the counts, and the number of the change that they are at. */
async function countRows(
  source: ZnodeSource,
  tail: Tail,
  record: OpenRecord,
  query: CountQuery,
  signal: AbortSignal,
): Promise<{ rows: RowCounts; number: number | undefined }> {
  await tail.verify(source, record, signal)
  const { head, found } = await tail.ask(
    signal,
    (table, limit) => table.count(record.open.id, query, limit),
    Infinity,
  )
  // The scan of the memory must not be older than the table.
  if (head?.number !== record.number) await tail.readRecord(source, signal, 'linearizable')
  return { rows: found, number: head?.number }
}

/** A tool that knows no database, or reads a stopped peer, has only the record. It counts all rows as waiting. */
function totalsOf({ open: { jobCount, bytes } }: OpenRecord): RowCounts {
  const total = { waiting: jobCount, delayed: 0, oldestMs: undefined, bytes, groupBytes: bytes }
  return { total, groups: new Map(), waitingGroups: 0 }
}
