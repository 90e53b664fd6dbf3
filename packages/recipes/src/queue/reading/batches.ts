/** Reads batches, and the jobs that ids name. */
import type { ReadOptions, Session, ZnodeSource } from '@conclave/core'
import { nextTurn } from '@conclave/runtime'
import { findEach } from '../../support/calls/find-each.ts'
import { scanned } from '../../support/calls/scanned.ts'
import { systemClock, type Clock } from '../../support/clock.ts'
import { ignoring } from '../../support/error-codes.ts'
import { parsePlace, type JobPlace, type QueueLayout } from '../format/layout.ts'
import { parseBatch, type Job, type JobBatch } from '../format/job-batch.ts'
import { textOf } from '../format/stored-json.ts'

/** Even the largest batches make an answer that a client accepts. */
export const batchesPerRead = 128
/** Reading this many jobs takes some milliseconds. */
const jobsPerYield = 1_024
/** The scans in flight. One after the other, the round trips of 64 would delay each start of a worker. */
export const scanCount = 8

/** Batches by name. `undefined` stands for one that does not exist. */
export type Batches = Map<string, JobBatch | undefined>

export async function readBatches(
  session: Session,
  layout: QueueLayout,
  names: Iterable<string>,
  options?: ReadOptions,
): Promise<Batches> {
  const batches: Batches = new Map()
  const unique = [...new Set(names)]
  for (let from = 0; from < unique.length; from += batchesPerRead) {
    const some = unique.slice(from, from + batchesPerRead)
    const paths = some.map((name) => layout.batch(name))
    const found = await findEach(session, paths, options)
    for (const [at, name] of some.entries())
      batches.set(name, found[at] && parseBatch(name, paths[at] as string, found[at]))
  }
  return batches
}

/** Reads the places that the znodes of these ids have. Leaves out the ids that have none. */
export async function readIds(
  session: Session,
  layout: QueueLayout,
  ids: readonly string[],
  options?: ReadOptions,
): Promise<Map<string, JobPlace>> {
  const places = new Map<string, JobPlace>()
  if (ids.length === 0) return places
  const paths = ids.map((id) => layout.id(id))
  const found = await findEach(session, paths, options)
  for (const [at, id] of ids.entries()) {
    const place = found[at] && parsePlace(textOf(found[at].data))
    if (place !== undefined) places.set(id, place)
  }
  return places
}

/** Calls back with every batch, in no order. That is no snapshot, but it misses no batch that exists all the while. */
export async function forEachBatch(
  source: ZnodeSource,
  layout: QueueLayout,
  { clock, signal }: { readonly clock: Clock; readonly signal?: AbortSignal | undefined },
  onBatch: (batch: JobBatch) => void,
): Promise<void> {
  const [, ...buckets] = await scanned(source, layout.jobs, 'children', { signal })
  const paths = buckets
    .filter(({ path, stat }) => stat.numChildren > 0 && layout.groupsNameAt(path) === undefined)
    .map(({ path }) => path)
  let count = 0
  const scan = async (bucket: string): Promise<void> => {
    for await (const znode of source.scan(bucket, { depth: 'children', signal })) {
      const name = layout.batchAt(znode.path)
      if (name === undefined) continue
      const batch = parseBatch(name, znode.path, znode)
      onBatch(batch)
      if ((count += batch.jobs.length) < jobsPerYield) continue
      count = 0
      await yieldToEventLoop(clock)
    }
  }
  const scanRest = async (): Promise<void> => {
    for (let bucket; (bucket = paths.pop());) await scan(bucket).catch(ignoring('NO_NODE'))
  }
  await Promise.all(Array.from({ length: scanCount }, scanRest))
}

/** Reads from a peer in this thread never yield. A virtual clock has no event loop that could starve. */
export async function yieldToEventLoop(clock: Clock): Promise<void> {
  if (clock === systemClock) await nextTurn()
}

/** Returns the path of the znode that has the current data of a job. */
export function dataPathOf(layout: QueueLayout, place: JobPlace, job: Job): string {
  return job.dataBytes === undefined ? layout.data(place.batch) : layout.attachment(place, 'data')
}

/** Returns the data of a job, from that of the znode at `dataPathOf`. */
export function dataIn(znodeData: Uint8Array, { at, size, dataBytes }: Job): Uint8Array {
  return dataBytes === undefined ? znodeData.subarray(at, at + size) : znodeData
}
