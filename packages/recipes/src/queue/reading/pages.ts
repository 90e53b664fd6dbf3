/** Lists the jobs of a queue in the order of their batches' names, a page at a time. */
import { ignoring } from '../../support/error-codes.ts'
import { stateOf, type JobBatch } from '../format/job-batch.ts'
import { isInLane } from '../format/lanes.ts'
import { formatPlace, type JobPlace } from '../format/layout.ts'
import type { JobPage, ListedJob, QueueJobState } from '../types.ts'
import { batchesPerRead, readBatches, yieldToEventLoop } from './batches.ts'
import { listedJobOf, type Reading } from './jobs.ts'

/** So many listings can go on at a time without reading the names again, if each asks for its next page within `maxMs`. */
const cursors = { maxCount: 4, maxMs: 60_000 }

export interface PageRequest {
  readonly state: QueueJobState | undefined
  readonly after: JobPlace | undefined
  readonly limit: number
}

/** The sorted names of batches, and the index of the next to read. */
interface Cursor {
  readonly names: readonly string[]
  readonly index: number
}

/** Keeps the sorted names from one page for the next. Reading them for each page would make a listing quadratic. */
export class Pages {
  /** By the `next` of their pages, the oldest first. */
  readonly #cursors = new Map<string, Cursor & { readonly untilMs: number }>()

  async list(reading: Reading, { state, after, limit }: PageRequest): Promise<JobPage> {
    const jobs: ListedJob[] = []
    let last: (Cursor & { readonly place: JobPlace }) | undefined
    for await (const { batch, names, index } of this.#batchesFrom(reading, after)) {
      for (const job of batch.jobs) {
        if (batch.name === after?.batch && job.at <= after.at) continue
        if (state !== undefined && stateOf(job, batch.createdMs, reading.nowMs) !== state) continue
        const listed = listedJobOf(batch, job, reading.nowMs)
        if (listed === undefined) continue
        if (last !== undefined && jobs.length === limit)
          return { jobs, next: this.#keep(formatPlace(last.place), last, reading.nowMs) }
        jobs.push(listed)
        last = { names, index, place: { batch: batch.name, at: job.at } }
      }
    }
    return { jobs, next: undefined }
  }

  /** Yields the batches that an earlier page has found, and then those that were added since. */
  async *#batchesFrom(
    reading: Reading,
    after: JobPlace | undefined,
  ): AsyncGenerator<Cursor & { readonly batch: JobBatch }> {
    const key = after === undefined ? '' : formatPlace(after)
    const kept = this.#cursors.get(key)
    this.#cursors.delete(key)
    let isWanted = (name: string): boolean => name >= (after?.batch ?? '')
    if (kept !== undefined && reading.nowMs < kept.untilMs) {
      await reading.session.sync({ signal: reading.signal })
      yield* batchesAt(reading, kept)
      isWanted = (name) => name > (kept.names.at(-1) ?? '')
    }
    yield* batchesAt(reading, {
      names: (await batchNames(reading)).filter(isWanted).sort(),
      index: 0,
    })
  }

  #keep(next: string, { names, index }: Cursor, nowMs: number): string {
    for (const [key, { untilMs }] of this.#cursors)
      if (untilMs <= nowMs || this.#cursors.size >= cursors.maxCount) this.#cursors.delete(key)
    this.#cursors.set(next, { names, index, untilMs: nowMs + cursors.maxMs })
    return next
  }
}

/** Returns the names of all batches, in no order. */
async function batchNames({ session, layout, signal }: Reading): Promise<string[]> {
  const childrenOf = async (path: string, read?: 'linearizable'): Promise<readonly string[]> =>
    (await session.children(path, { read, signal }).catch(ignoring('NO_NODE'))) ?? []
  const buckets = (await childrenOf(layout.jobs, 'linearizable')).filter((one) => !isInLane(one))
  return (await Promise.all(buckets.map((one) => childrenOf(`${layout.jobs}/${one}`)))).flat()
}

async function* batchesAt(
  { session, layout, clock, signal }: Reading,
  { names, index }: Cursor,
): AsyncGenerator<Cursor & { readonly batch: JobBatch }> {
  for (let from = index, count = 1; from < names.length; from += batchesPerRead, count += 1) {
    if (count % 8 === 0) await yieldToEventLoop(clock)
    const some = await readBatches(session, layout, names.slice(from, from + batchesPerRead), {
      signal,
    })
    for (const [at, batch] of [...some.values()].entries())
      if (batch !== undefined) yield { batch, names, index: from + at }
  }
}
