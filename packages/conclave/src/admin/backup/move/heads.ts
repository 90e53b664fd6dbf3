/** Changes a head that a leader may be renewing. */
import { CoordinationError, type Head, type HeadReading } from '@conclave/core/internal'
import type { Archive } from '@conclave/storage'

export type FoundHead = Extract<HeadReading, { readonly version: string }>

export async function findHead(archive: Archive): Promise<FoundHead> {
  const reading = await archive.readHead()
  if (reading.head === null) throw noData()
  return reading
}

/** Returns the new version, or `null` after a conflict. The owner can append nothing more until it has written the head again. */
export function rewrite(archive: Archive, found: FoundHead, next: Head): Promise<string | null> {
  return archive.writeHead({ ...next, counter: found.head.counter + 1 }, found.version)
}

export function noData(): CoordinationError {
  return new CoordinationError('BAD_BACKUP', 'it has no data: check the prefix')
}
