/** Lists the jobs of a queue in the order of their batches' names or in reverse, a page at a time. */
import type { JobBatch } from '../format/job-batch.ts'
import { formatPlace, type JobPlace } from '../format/layout.ts'
import type { JobPage, ListedJob } from '../types.ts'
import { BatchNames, type Order } from './batch-names.ts'
import { batchesPerRead, readBatches, yieldToEventLoop } from './batches.ts'
import { listedJobOf, type Reading } from './jobs.ts'
import type { Selection } from './selection.ts'

/** So many listings can go on at a time without reading the names again, if each asks for its next page within `maxMs`. */
const cursors = { maxCount: 4, maxMs: 60_000 }

export interface PageRequest {
  readonly isSelected: Selection
  readonly order: Order
  readonly after: JobPlace | undefined
  readonly limit: number
}

/** The sorted names of batches, and the index of the next to read. */
interface Cursor {
  readonly names: BatchNames
  readonly index: number
}

/** Keeps the sorted names from one page for the next. Reading them for each page would make a listing quadratic. */
export class Pages {
  /** By the order and the `next` of their pages, the oldest first. */
  readonly #cursors = new Map<string, Cursor & { readonly untilMs: number }>()

  async list(reading: Reading, request: PageRequest): Promise<JobPage> {
    const { isSelected, order, after, limit } = request
    const isPassed = (at: number, lastAt: number): boolean =>
      order === 'newest' ? at >= lastAt : at <= lastAt
    const jobs: ListedJob[] = []
    let last: (Cursor & { readonly place: JobPlace }) | undefined
    for await (const { batch, names, index } of this.#batchesFrom(reading, request)) {
      for (const job of order === 'newest' ? batch.jobs.toReversed() : batch.jobs) {
        if (batch.name === after?.batch && isPassed(job.at, after.at)) continue
        if (!isSelected(job, batch.createdMs, reading.nowMs)) continue
        if (last !== undefined && jobs.length === limit) {
          this.#keep(keyOf(reading, order, last.place), last, reading.nowMs)
          return { jobs, next: formatPlace(last.place) }
        }
        jobs.push(listedJobOf(batch, job, reading.nowMs) as ListedJob)
        last = { names, index, place: { batch: batch.name, at: job.at } }
      }
    }
    return { jobs, next: undefined }
  }

  /** Yields the batches that an earlier page has found, and then those that were added since, if they come later. */
  async *#batchesFrom(
    reading: Reading,
    { order, after }: PageRequest,
  ): AsyncGenerator<Cursor & { readonly batch: JobBatch }> {
    const key = keyOf(reading, order, after)
    const kept = this.#cursors.get(key)
    this.#cursors.delete(key)
    let isWanted = (name: string): boolean =>
      after === undefined || (order === 'newest' ? name <= after.batch : name >= after.batch)
    if (kept !== undefined && reading.nowMs < kept.untilMs) {
      await reading.session.sync({ signal: reading.signal })
      yield* batchesAt(reading, kept)
      if (order === 'newest') return
      isWanted = (name) => name > kept.names.latest
    }
    yield* batchesAt(reading, { names: await BatchNames.read(reading, order, isWanted), index: 0 })
  }

  #keep(key: string, { names, index }: Cursor, nowMs: number): void {
    for (const [old, { untilMs }] of this.#cursors)
      if (untilMs <= nowMs || this.#cursors.size >= cursors.maxCount) this.#cursors.delete(old)
    this.#cursors.set(key, { names, index, untilMs: nowMs + cursors.maxMs })
  }
}

function keyOf({ group }: Reading, order: Order, after: JobPlace | undefined): string {
  return after === undefined ? '' : `${order} ${formatPlace(after)} ${group?.name ?? ''}`
}

async function* batchesAt(
  { session, layout, clock, signal }: Reading,
  { names, index }: Cursor,
): AsyncGenerator<Cursor & { readonly batch: JobBatch }> {
  for (let from = index; ; from += batchesPerRead) {
    const next = names.slice(from, from + batchesPerRead)
    if (next.length === 0) return
    if (from > index) await yieldToEventLoop(clock)
    const some = await readBatches(session, layout, next, { signal })
    for (const [at, batch] of [...some.values()].entries())
      if (batch !== undefined) yield { batch, names, index: from + at }
  }
}
