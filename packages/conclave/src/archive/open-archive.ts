/** Opens the archive that the option `backup` names. */
import { systemClock } from '@conclave/runtime'
import { Archive, FolderPlace, type Place } from '@conclave/storage'
import type { ArchiveLocation, ArchivePlace } from './url/archive-options.ts'
import { systemEntropy } from '../platform/entropy.ts'
import { AzurePlace } from './clouds/azure-place.ts'
import { GooglePlace } from './clouds/google-place.ts'
import { S3Place } from './clouds/s3-place.ts'
import { PostgresPlace } from './postgres/postgres-place.ts'
import { briefBytes, TimedPlace } from './timed-place.ts'

/** Makes no request yet. Throws `BAD_OPTION` if an SDK or a driver is needed and missing. End with `place.close()`. */
export function openArchive({ place }: ArchiveLocation): Archive {
  return new Archive(new TimedPlace(openPlace(place), systemClock), () => systemEntropy.seed())
}

function openPlace(place: ArchivePlace): Place {
  switch (place.type) {
    case 'file':
      return new FolderPlace(place.path)
    case 's3':
      return new S3Place(place)
    case 'gs':
      return new GooglePlace(place)
    case 'az':
      return new AzurePlace(place)
    case 'postgres':
      return new PostgresPlace(place, briefBytes)
  }
}
