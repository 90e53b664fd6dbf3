/** The archive of the option `backup`, for a peer in virtual time. */
import { gunzipSync, gzipSync } from 'node:zlib'
import { Archive, type ObjectStore } from '@conclave/storage'
import { TimedObjectStore, type Dependencies } from 'conclave/internal-engine'

/** The option `backup` of such a peer. Nothing opens this path. */
export const memoryBackup = 'file:///memory'

/** Compresses in this thread, because virtual time does not wait for another one. */
export function archiveIn(
  place: ObjectStore,
  { clock, entropy }: Pick<Dependencies, 'clock' | 'entropy'>,
): Archive {
  let count = entropy.seed()
  const compression = { pack: gzipSync, unpack: gunzipSync }
  return new Archive(new TimedObjectStore(place, clock), () => (count += 1), compression)
}
