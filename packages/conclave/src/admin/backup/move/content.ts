/** Carries the objects of a chain from one storage to another. */
import { CoordinationError, type Chain } from '@conclave/core/internal'
import { batchesOf, getBatch, runsUpTo, type Archive, type StoredObject } from '@conclave/storage'

export interface Content {
  /** The runs in their order, and then the parts of the snapshot. */
  readonly objects: readonly StoredObject[]
  readonly bytes: ReadonlyMap<string, Uint8Array>
}

const maxParallelRequests = 4

export async function download(archive: Archive, chain: Chain): Promise<Content> {
  const incomplete = (): Error =>
    new CoordinationError(
      'BAD_BACKUP',
      'objects of its current data are missing: wait until the service has uploaded them again',
    )
  const stored = await archive.chain(chain.id)
  if (!stored?.snapshot || !(await archive.isComplete(chain))) throw incomplete()
  const objects = [...runsUpTo(stored, chain.end.last), ...stored.snapshot.parts]
  const bytes = new Map<string, Uint8Array>()
  const { place } = archive
  await inParallel(batchesOf(objects, place.getAll !== undefined), async (batch) => {
    const found = await getBatch(place, batch)
    for (const [at, key] of batch.keys.entries()) {
      if (!found[at]) throw incomplete()
      bytes.set(key, found[at])
    }
  })
  return { objects, bytes }
}

/** Until a head follows, the objects make a new replica wait instead of starting empty. */
export async function upload({ place }: Archive, { objects, bytes }: Content): Promise<void> {
  // The last part of the snapshot makes the chain a part of the history, so it waits for all others.
  for (const some of [objects.slice(0, -1), objects.slice(-1)]) {
    await inParallel(batchesOf(some, place.putAll !== undefined), async ({ keys }) => {
      const batch = new Map(keys.map((key) => [key, bytes.get(key) as Uint8Array]))
      // An array of parameters travels as hex, which would double a large object.
      if (place.putAll && batch.size > 1) await place.putAll(batch)
      else for (const [key, one] of batch) await place.put(key, one)
    })
  }
}

async function inParallel<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < items.length; at += maxParallelRequests)
    await Promise.all(items.slice(at, at + maxParallelRequests).map(work))
}
