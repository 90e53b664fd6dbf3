/** Reads what the changes of one transaction need to know. */
import type { Session } from '@conclave/core'
import { formatPlace, parsePlace, type JobPlace, type QueueLayout } from '../format/layout.ts'
import { jobAt } from '../format/parcel.ts'
import { dataIn, dataPathOf, readIds, readParcels, type Parcels } from '../reading/parcels.ts'

/** What to read. */
export interface Wanted {
  readonly ids: readonly string[]
  readonly parcels: readonly string[]
  /** The ids of the jobs whose data is needed if they have failed. */
  readonly dataOfIds: readonly string[]
}

export interface Readings {
  readonly places: ReadonlyMap<string, JobPlace>
  readonly parcels: Parcels
  /** By `formatPlace`. */
  readonly data: ReadonlyMap<string, Uint8Array>
}

export const noReadings: Readings = { places: new Map(), parcels: new Map(), data: new Map() }

/** The first read is linearizable, because a change that writes nothing, such as the add of a known id, has no version check. */
export async function read(
  session: Session,
  layout: QueueLayout,
  wanted: Wanted,
): Promise<Readings> {
  const latest = { read: 'linearizable' } as const
  const places = await readIds(session, layout, wanted.ids, latest)
  const placeOf = (id: string): JobPlace[] => [places.get(id) ?? parsePlace(id) ?? []].flat()
  const named = wanted.ids.flatMap(placeOf)
  const names = [...wanted.parcels, ...named.map(({ parcel }) => parcel)]
  const parcels = await readParcels(session, layout, names, wanted.ids.length > 0 ? {} : latest)
  const jobOf = ({ parcel, at }: JobPlace) => jobAt(parcels.get(parcel)?.jobs, at)

  const replaced = named.flatMap((place) => parsePlace(jobOf(place)?.after ?? '')?.parcel ?? [])
  const unread = replaced.filter((name) => !parcels.has(name))
  for (const [name, parcel] of await readParcels(session, layout, unread)) parcels.set(name, parcel)

  const data = new Map<string, Uint8Array>()
  const readData = async (place: JobPlace): Promise<void> => {
    const job = jobOf(place)
    if (job?.state !== 'failed') return
    const znode = await session.find(dataPathOf(layout, place, job))
    // The parcel may have been compacted since it was read.
    const found = znode
      ? dataIn(znode.data, job)
      : (await session.find(layout.attachment(place, 'data')))?.data
    if (found !== undefined) data.set(formatPlace(place), found)
  }
  await Promise.all(wanted.dataOfIds.flatMap(placeOf).map(readData))
  return { places, parcels, data }
}
