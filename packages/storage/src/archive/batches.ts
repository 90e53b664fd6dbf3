/** Groups small objects, so that a long chain in a database does not take a round trip for each. */
import type { ObjectStore, StoredObject } from './object-store.ts'

/** The limits of one request for several objects. */
const limits = { count: 500, bytes: 256 * 1024 }

export interface Batch {
  readonly keys: string[]
  bytes: number
}

/** Unless `groups` is set, each object gets a batch of its own. */
export function batchesOf(objects: readonly StoredObject[], groups: boolean): Batch[] {
  const maxCount = groups ? limits.count : 1
  const batches: Batch[] = []
  for (const { key, bytes } of objects) {
    const last = batches.at(-1)
    if (last === undefined || last.keys.length === maxCount || last.bytes + bytes > limits.bytes)
      batches.push({ keys: [key], bytes })
    else {
      last.keys.push(key)
      last.bytes += bytes
    }
  }
  return batches
}

export function getBatch(place: ObjectStore, { keys }: Batch): Promise<(Uint8Array | null)[]> {
  return place.getAll?.(keys) ?? Promise.all(keys.map((key) => place.get(key)))
}
