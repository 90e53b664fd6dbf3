/** Opens the bucket, database or folder of the option `backup` for one call of an operator. */
import type { Call } from '@conclave/core'
import { CoordinationError, messageOf } from '@conclave/core/internal'
import { badOption, machineClock } from '@conclave/runtime'
import type { Archive } from '@conclave/storage'
import { archiveOption, type ArchiveLocation } from './url/archive-options.ts'
import { registryKeys } from '../options/discovery-options.ts'
import { resolveCall } from '../options/options.ts'
import { openArchive } from './open-archive.ts'
import {
  cancellationError,
  onCancelled,
  refuseAborted,
  type Cancellation,
} from '../platform/cancellation.ts'

export function locationOf(backup: string): ArchiveLocation {
  const location = archiveOption(backup, 'backup', registryKeys)
  if (location !== null) return location
  const advice = "expected a URL such as 'postgres://host/shop' or 's3://bucket/shop'"
  throw badOption('backup', backup, advice)
}

/** A paused database of Aurora can take half a minute to resume. */
const maxWakeMs = 60_000

/** Runs `work`, and names the archive in its errors. A failure of the place becomes `STORAGE_FAILED`. */
export async function usingArchive<T>(
  what: string,
  backup: string,
  given: Call | undefined,
  work: (archive: Archive, location: ArchiveLocation) => Promise<T>,
): Promise<T> {
  return usingLocation(what, locationOf(backup), resolveCall(given), work)
}

/** The same for a URL that is already checked. */
export async function usingLocation<T>(
  what: string,
  location: ArchiveLocation,
  call: Call,
  work: (archive: Archive, location: ArchiveLocation) => Promise<T>,
): Promise<T> {
  refuseAborted(call, what)
  // The request must fail before the call does, because its error has the advice.
  const archive = openArchive(location, Math.min((call.timeoutMs ?? Infinity) - 1_000, maxWakeMs))
  let cancellation: Cancellation | undefined
  const release = onCancelled(call, machineClock, (one) => {
    cancellation = one
    archive.place.close()
  })
  try {
    return await work(archive, location)
  } catch (error) {
    if (cancellation)
      throw cancellationError(cancellation, what, {
        outcome: 'unknown',
        so: 'it may be incomplete',
      })
    const code = error instanceof CoordinationError ? error.code : 'STORAGE_FAILED'
    if (code === 'BAD_OPTION') throw error
    throw new CoordinationError(code, `cannot use ${location.label}: ${messageOf(error)}`, {
      cause: error,
    })
  } finally {
    release?.()
    archive.place.close()
  }
}
