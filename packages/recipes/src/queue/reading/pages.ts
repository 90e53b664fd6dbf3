/** Lists the jobs of a queue in the order of their batches' names or in reverse, a page at a time. */
import type { JobBatch, QueueJobState } from '../format/job-batch.ts'
import { formatPlace, type JobPlace } from '../format/layout.ts'
import type { JobPage, ListedJob } from '../types.ts'
import { BatchNames, type Order } from './batch-names.ts'
import { batchesPerRead, readBatches, yieldToEventLoop } from './batches.ts'
import { listedJobOf, type Reading } from './jobs.ts'
import type { Selection } from './selection.ts'
import { isStateOfTail, readRows } from './tail-batches.ts'

/** So many listings can go on at a time without reading the names again, if each asks for its next page within `maxMs`. */
const cursors = { maxCount: 4, maxMs: 60_000 }

export interface PageRequest {
  readonly isSelected: Selection
  /** They only spare the tail's table a search. */
  readonly state: QueueJobState | undefined
  readonly hasError: boolean
  readonly order: Order
  readonly after: JobPlace | undefined
  readonly limit: number
}

/** The sorted names of the batches in memory, and the index of the next to read. */
interface Cursor {
  readonly names: BatchNames
  readonly index: number
  /** That of the tail record. A move from the tail adds earlier names. */
  readonly tailNumber: number | undefined
}

/** One in memory has a cursor. */
interface FoundBatch {
  readonly batch: JobBatch
  readonly cursor?: Cursor | undefined
}

interface Entry {
  readonly place: JobPlace
  readonly job: ListedJob
  readonly cursor: Cursor | undefined
}

/** Keeps the sorted names from one page for the next. Reading them for each page would make a listing quadratic. */
export class Pages {
  /** By the order and the `next` of their pages, the oldest first. */
  readonly #cursors = new Map<string, Cursor & { readonly untilMs: number }>()

  async list(reading: Reading, request: PageRequest): Promise<JobPage> {
    const { order, limit } = request
    const { inTail, tailNumber } = await firstInTail(reading, request)
    const inMemory = await firstOf(this.#inMemory(reading, request, tailNumber), reading, request)
    // A job that has moved meanwhile was found twice.
    const byPlace = new Map([...inTail, ...inMemory].map((one) => [formatPlace(one.place), one]))
    const entries = [...byPlace.values()].sort((a, b) => compare(order, a.place, b.place))
    const jobs = entries.slice(0, limit).map(({ job }) => job)
    const last = entries.length > limit ? entries[limit - 1] : undefined
    if (last?.cursor) this.#keep(keyOf(reading, order, last.place), last.cursor, reading.nowMs)
    return { jobs, next: last && formatPlace(last.place) }
  }

  /** Yields the batches that an earlier page has found, and then those that were added since, if they come later. */
  async *#inMemory(
    reading: Reading,
    { order, after }: PageRequest,
    tailNumber: number | undefined,
  ): AsyncGenerator<FoundBatch> {
    const key = keyOf(reading, order, after)
    const kept = this.#cursors.get(key)
    this.#cursors.delete(key)
    let isWanted = (name: string): boolean =>
      after === undefined || (order === 'newest' ? name <= after.batch : name >= after.batch)
    if (kept !== undefined && reading.nowMs < kept.untilMs && kept.tailNumber === tailNumber) {
      yield* batchesAt(reading, kept)
      if (order === 'newest') return
      isWanted = (name) => name > kept.names.latest
    }
    const names = await BatchNames.read(reading, order, isWanted)
    yield* batchesAt(reading, { names, index: 0, tailNumber })
  }

  #keep(key: string, cursor: Cursor, nowMs: number): void {
    for (const [old, { untilMs }] of this.#cursors)
      if (untilMs <= nowMs || this.#cursors.size >= cursors.maxCount) this.#cursors.delete(old)
    this.#cursors.set(key, { ...cursor, untilMs: nowMs + cursors.maxMs })
  }
}

/** Returns the jobs of a page that these batches have, and one more. */
async function firstOf(
  batches: AsyncIterable<FoundBatch> | Iterable<FoundBatch>,
  { nowMs }: Reading,
  { isSelected, order, after, limit }: PageRequest,
): Promise<Entry[]> {
  const entries: Entry[] = []
  for await (const { batch, cursor } of batches) {
    for (const job of order === 'newest' ? batch.jobs.toReversed() : batch.jobs) {
      const place = { batch: batch.name, at: job.at }
      if (after !== undefined && compare(order, place, after) <= 0) continue
      if (!isSelected(job, batch.createdMs, nowMs)) continue
      entries.push({ place, job: listedJobOf(batch, job, nowMs) as ListedJob, cursor })
      if (entries.length > limit) return entries
    }
  }
  return entries
}

/** Returns the first jobs among the arrivals and in the table, and the number of the tail record after that. */
async function firstInTail(
  reading: Reading,
  request: PageRequest,
): Promise<{ inTail: Entry[]; tailNumber: number | undefined }> {
  const [{ session, tail, nowMs, signal }, { state, order, after }] = [reading, request]
  const record = await tail.readRecord(session, signal, 'linearizable')
  if (record === undefined || !isStateOfTail(state) || request.hasError)
    return { inTail: [], tailNumber: record?.number }
  const arrivals = (await tail.readArrivals(session, signal))
    .sort((a, b) => compare(order, { batch: a.name, at: 0 }, { batch: b.name, at: 0 }))
    .map((batch) => ({ batch }))
  const query = { order, state, group: reading.group?.name, nowMs }
  async function* rows(): AsyncGenerator<FoundBatch> {
    for (let from = after && { name: after.batch, isPassed: false }; ;) {
      const batches = await readRows(reading, { ...query, from })
      const last = batches.at(-1)
      if (last === undefined) return
      yield* batches.map((batch) => ({ batch }))
      from = { name: last.name, isPassed: true }
    }
  }
  const inTail = [
    ...(await firstOf(arrivals, reading, request)),
    ...(await firstOf(rows(), reading, request)),
  ]
  return { inTail, tailNumber: (await tail.readRecord(session, signal, 'linearizable'))?.number }
}

function compare(order: Order, a: JobPlace, b: JobPlace): number {
  const ascending = a.batch === b.batch ? a.at - b.at : a.batch < b.batch ? -1 : 1
  return order === 'oldest' ? ascending : -ascending
}

function keyOf({ group }: Reading, order: Order, after: JobPlace | undefined): string {
  return after === undefined ? '' : `${order} ${formatPlace(after)} ${group?.name ?? ''}`
}

async function* batchesAt(
  { session, layout, clock, signal }: Reading,
  { names, index, tailNumber }: Cursor,
): AsyncGenerator<FoundBatch> {
  for (let from = index; ; from += batchesPerRead) {
    const next = names.slice(from, from + batchesPerRead)
    if (next.length === 0) return
    if (from > index) await yieldToEventLoop(clock)
    const some = await readBatches(session, layout, next, { signal })
    for (const [at, batch] of [...some.values()].entries())
      if (batch !== undefined) yield { batch, cursor: { names, index: from + at, tailNumber } }
  }
}
