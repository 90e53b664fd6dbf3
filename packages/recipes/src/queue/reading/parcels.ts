/** Reads parcels, and the jobs that ids name. */
import type { ReadOptions, Session, ZnodeSource } from '@conclave/core'
import { findEach } from '../../support/calls/find-each.ts'
import { systemClock, type Clock } from '../../support/clock.ts'
import { parsePlace, type JobPlace, type QueueLayout } from '../format/layout.ts'
import { parseParcel, type Job, type Parcel } from '../format/parcel.ts'
import { textOf } from '../format/stored-json.ts'

/** Even the largest parcels make an answer that a client accepts. */
export const parcelsPerRead = 128
/** Reading this many parcels takes some milliseconds. */
const parcelsPerTurn = 1_024
/** The scans in flight. One after the other, the round trips of 64 would delay each start of a worker. */
const scanCount = 8

/** Parcels by name. `undefined` stands for one that does not exist. */
export type Parcels = Map<string, Parcel | undefined>

export async function readParcels(
  session: Session,
  layout: QueueLayout,
  names: Iterable<string>,
  options?: ReadOptions,
): Promise<Parcels> {
  const parcels: Parcels = new Map()
  const unique = [...new Set(names)]
  for (let from = 0; from < unique.length; from += parcelsPerRead) {
    const some = unique.slice(from, from + parcelsPerRead)
    const paths = some.map((name) => layout.parcel(name))
    const found = await findEach(session, paths, options)
    for (const [at, name] of some.entries())
      parcels.set(name, found[at] && parseParcel(name, paths[at] as string, found[at]))
  }
  return parcels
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

/** Calls back with every parcel, in no order. That is no snapshot, but it misses no parcel that exists all the while. */
export async function forEachParcel(
  source: ZnodeSource,
  layout: QueueLayout,
  { clock, signal }: { readonly clock: Clock; readonly signal?: AbortSignal | undefined },
  onParcel: (parcel: Parcel) => void,
): Promise<void> {
  const { buckets } = layout
  let count = 0
  const scanRest = async (): Promise<void> => {
    for (let bucket = buckets.pop(); bucket !== undefined; bucket = buckets.pop()) {
      for await (const znode of source.scan(bucket, { depth: 'children', signal })) {
        const name = layout.parcelAt(znode.path)
        if (name === undefined) continue
        onParcel(parseParcel(name, znode.path, znode))
        if ((count += 1) % parcelsPerTurn === 0) await yieldToEventLoop(clock)
      }
    }
  }
  await Promise.all(Array.from({ length: scanCount }, scanRest))
}

/** Reads from a peer in this thread never yield. A virtual clock has no event loop that could starve. */
export async function yieldToEventLoop(clock: Clock): Promise<void> {
  if (clock === systemClock) await clock.sleep(0)
}

/** Returns the path of the znode that has the current data of a job. */
export function dataPathOf(layout: QueueLayout, place: JobPlace, job: Job): string {
  return job.dataBytes === undefined ? layout.data(place.parcel) : layout.attachment(place, 'data')
}

/** Returns the data of a job, from that of the znode at `dataPathOf`. */
export function dataIn(znodeData: Uint8Array, { at, size, dataBytes }: Job): Uint8Array {
  return dataBytes === undefined ? znodeData.subarray(at, at + size) : znodeData
}
