/** Reads what the changes of one transaction need to know. */
import type { ReadResult, Session } from '@conclave/core'
import { findEach } from '../../support/calls/find-each.ts'
import { jobAt } from '../format/job-batch.ts'
import { formatPlace, parsePlace, type JobPlace, type QueueLayout } from '../format/layout.ts'
import { dataIn, dataPathOf, readBatches, readIds, type Batches } from '../reading/batches.ts'
import type { TailPass } from './tail-pass.ts'

/** The `Reads` of all parts of a transaction. */
export interface Wanted {
  readonly ids: string[]
  readonly batches: string[]
  /** If these jobs have failed, their data is needed, and the holders of the ids that they have lost. */
  readonly retriedIds: string[]
  readonly records: string[]
}

export interface Readings {
  readonly places: ReadonlyMap<string, JobPlace>
  readonly batches: Batches
  /** By `formatPlace`. */
  readonly data: ReadonlyMap<string, Uint8Array>
  /** By their paths. A missing one is `undefined`. */
  readonly records: ReadonlyMap<string, ReadResult | undefined>
}

export const noReadings: Readings = {
  places: new Map(),
  batches: new Map(),
  data: new Map(),
  records: new Map(),
}

/** The first read is linearizable, because a change that writes nothing, such as the add of a known id, has no version check. */
export async function read(
  session: Session,
  layout: QueueLayout,
  wanted: Wanted,
  tail?: TailPass,
): Promise<Readings> {
  const latest = { read: 'linearizable' } as const
  const paths = [...new Set(wanted.records)]
  const stored = paths.length > 0 ? await findEach(session, paths, latest) : []
  const records = new Map(paths.map((path, at) => [path, stored[at]]))
  const places = await readIds(session, layout, wanted.ids, latest)
  const placeOf = (id: string): JobPlace[] => [places.get(id) ?? parsePlace(id) ?? []].flat()
  const named = wanted.ids.flatMap(placeOf)
  const names = [...wanted.batches, ...named.map(({ batch }) => batch)]
  const batches = await readBatches(session, layout, names, wanted.ids.length > 0 ? {} : latest)
  if (tail !== undefined) await tail.readForCalls({ places, batches }, named)
  const jobOf = ({ batch, at }: JobPlace) => jobAt(batches.get(batch)?.jobs, at)

  const retried = wanted.retriedIds.flatMap(placeOf)
  const formerIds = retried.flatMap((place) => jobOf(place)?.formerId ?? [])
  const holders = await readIds(session, layout, formerIds)
  for (const [id, place] of holders) places.set(id, place)

  const jobs = [...batches.values(), ...(tail?.batches.values() ?? [])].flatMap(
    (batch) => batch?.jobs ?? [],
  )
  const replaced = jobs.flatMap(({ after }) => (after && parsePlace(after)?.batch) ?? [])
  const related = [...replaced, ...holders.values().map(({ batch }) => batch)]
  const unread = related.filter((name) => !batches.has(name))
  for (const [name, batch] of await readBatches(session, layout, unread)) batches.set(name, batch)
  if (tail !== undefined) await tail.lookUp({ places, batches }, formerIds, [...holders.values()])

  const data = new Map<string, Uint8Array>()
  // The jobs of a batch share a znode.
  const znodes = new Map<string, Promise<ReadResult | undefined>>()
  const readData = async (place: JobPlace): Promise<void> => {
    const job = jobOf(place)
    if (job?.state !== 'failed') return
    const path = dataPathOf(layout, place, job)
    const znode = await znodes.getOrInsertComputed(path, () => session.find(path))
    // The batch may have been compacted since it was read.
    const found = znode
      ? dataIn(znode.data, job)
      : (await session.find(layout.attachment(place, 'data')))?.data
    if (found !== undefined) data.set(formatPlace(place), found)
  }
  await Promise.all(retried.map(readData))
  return { places, batches, data, records }
}
