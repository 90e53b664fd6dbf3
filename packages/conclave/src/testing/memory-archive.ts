/** The archive of the option `backup`, for a peer in virtual time. */
import { gunzipSync, gzipSync } from 'node:zlib'
import { Archive, type Place } from '@conclave/storage'
import { TimedPlace } from '../archive/timed-place.ts'
import type { Dependencies } from '../peer/start-peer.ts'

/** The option `backup` of such a peer. Nothing opens this path. */
export const memoryBackup = 'file:///memory'

/** Compresses in this thread, because virtual time does not wait for another one. */
export function archiveIn(
  place: Place,
  { clock, entropy }: Pick<Dependencies, 'clock' | 'entropy'>,
): Archive {
  let count = entropy.seed()
  const compression = { pack: gzipSync, unpack: gunzipSync }
  return new Archive(new TimedPlace(place, clock), () => (count += 1), compression)
}
