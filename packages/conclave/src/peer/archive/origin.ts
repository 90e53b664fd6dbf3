/** Says where a peer reads the head, so that a pair can tell its own from a copy (U13). */
import { createHash } from 'node:crypto'
import type { ArchiveLocation } from '../../options/archive-options.ts'

/** Returns a hash of the endpoint, the bucket and the prefix. Pairs store it, but another form would only make them ask again. */
export function originOf({ label, place }: ArchiveLocation): string {
  const server = place.type === 'file' ? [] : [place.endpoint, place.type === 's3' && place.region]
  return createHash('sha256')
    .update(JSON.stringify([label, ...server]))
    .digest('hex')
    .slice(0, 12)
}
