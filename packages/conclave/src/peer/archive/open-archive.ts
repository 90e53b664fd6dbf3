/** Opens the archive that the option `backup` names. */
import { systemClock } from '@conclave/runtime'
import { Archive, FolderPlace } from '@conclave/storage'
import type { ArchiveLocation } from '../../options/archive-options.ts'
import { systemEntropy } from '../../platform/entropy.ts'
import { S3Place } from './s3-place.ts'
import { TimedPlace } from './timed-place.ts'

/** Makes no request yet. Throws `BAD_OPTION` if AWS' SDK is needed and missing. End with `place.close()`. */
export function openArchive({ place }: ArchiveLocation): Archive {
  const opened = place.type === 's3' ? new S3Place(place) : new FolderPlace(place.path)
  return new Archive(new TimedPlace(opened, systemClock), () => systemEntropy.seed())
}
