/**
 * Reads the batches of a queue's tail. A batch only moves one way: from the arrivals to the table, and from there into memory. So a
 * reader that looks in this order misses none.
 */
import type { Session } from '@conclave/core'
import { holdsId, parseBatch, type JobBatch, type QueueJobState } from '../format/job-batch.ts'
import type { JobPlace, QueueLayout } from '../format/layout.ts'
import { markOf, type RowBatch } from '../tail/rows.ts'
import type { PageQuery, RowQuery } from '../tail/tail-table.ts'
import { isOpen, type OpenRecord, type Tail } from '../tail/tail.ts'
import { batchesPerRead, readBatches, readIds } from './batches.ts'

export interface TailReading {
  readonly session: Session
  readonly layout: QueueLayout
  readonly tail: Tail
  readonly signal: AbortSignal
}

/** Returns a batch that was not in memory, from wherever it is by now. */
export async function findBatchInTail(
  reading: TailReading,
  name: string,
): Promise<JobBatch | undefined> {
  const { session, layout, tail, signal } = reading
  if ((await session.exists(layout.tail, { signal })) === undefined) return undefined
  const arrival = await session.find(layout.arrival(name), { signal })
  if (arrival !== undefined) return parseBatch(name, layout.arrival(name), arrival, 'arriving')
  const row = await tail.inTurn(() => findRow(reading, name, false))
  return row ?? (await readBatches(session, layout, [name], { signal })).get(name)
}

/** Returns the data of a batch; `undefined` if it has left the table. */
export async function findDataInTable(
  reading: TailReading,
  name: string,
): Promise<Uint8Array | undefined> {
  return (await reading.tail.inTurn(() => findRow(reading, name, true)))?.data
}

/** Returns the place of the job that holds an id which had no znode. */
export async function findIdInTail(
  reading: TailReading,
  id: string,
): Promise<JobPlace | undefined> {
  const { session, layout, tail, signal } = reading
  // An id can move against the flow, when its job is replaced.
  for (let record = await tail.readRecord(session, signal); record !== undefined;) {
    if (isOpen(record)) {
      const query = { names: [], idMarks: [markOf(record.open, 'id', id)], withData: false }
      const open = record
      for (const { name, jobs } of await tail.inTurn(() => findRows(reading, open, query))) {
        const holder = jobs.find((job) => holdsId(job) && job.id === id)
        if (holder !== undefined) return { batch: name, at: holder.at }
      }
    }
    const place = (await readIds(session, layout, [id], { read: 'linearizable', signal })).get(id)
    const { number } = record
    record = await tail.readRecord(session, signal)
    if (place !== undefined || record?.number === number) return place
  }
  return undefined
}

async function findRow(
  reading: TailReading,
  name: string,
  withData: boolean,
): Promise<RowBatch | undefined> {
  const record = await reading.tail.readRecord(reading.session, reading.signal)
  if (!isOpen(record)) return undefined
  return (await findRows(reading, record, { names: [name], idMarks: [], withData }))[0]
}

async function findRows(
  { session, tail, signal }: TailReading,
  record: OpenRecord,
  query: RowQuery,
): Promise<RowBatch[]> {
  const { batches, isExact } = await tail.find(session, record, query, signal)
  // The table may have moved on, and the reader's next look into memory must not be older.
  if (!isExact) await session.sync({ signal })
  return batches
}

/** Returns true if a job of a tail can be in this state. `undefined` stands for any. */
export function isStateOfTail(state: QueueJobState | undefined): state is PageQuery['state'] {
  return state === undefined || state === 'waiting' || state === 'delayed'
}

/** Reads the next batches of the table. Returns none at its end. */
export async function readRows(
  { session, tail, signal }: TailReading,
  query: Omit<PageQuery, 'limit'>,
): Promise<JobBatch[]> {
  const record = await tail.readRecord(session, signal)
  if (!isOpen(record)) return []
  await tail.verify(session, record, signal)
  const page = { ...query, limit: batchesPerRead }
  const rows = await tail.ask(
    signal,
    (table, limit) => table.page(record.open.id, page, limit),
    Infinity,
  )
  return tail.batchesOf(record.open, rows)
}
