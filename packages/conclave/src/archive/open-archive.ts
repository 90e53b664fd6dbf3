/** Opens the archive that the option `backup` names. */
import { machineClock } from '@conclave/runtime'
import { Archive, FolderObjectStore, type ObjectStore } from '@conclave/storage'
import type { ArchiveLocation, ArchivePlace } from './url/archive-options.ts'
import { systemEntropy } from '../platform/entropy.ts'
import { AzureObjectStore } from './clouds/azure-object-store.ts'
import { GoogleObjectStore } from './clouds/google-object-store.ts'
import { S3ObjectStore } from './clouds/s3-object-store.ts'
import { PostgresObjectStore } from './postgres/postgres-object-store.ts'
import { TimedObjectStore } from './timed-object-store.ts'

/** Makes no request yet. Throws `BAD_OPTION` if an SDK or a driver is needed and missing. End with `place.close()`. */
export function openArchive({ place }: ArchiveLocation, wakeMs?: number): Archive {
  return archiveOn(openObjectStore(place), wakeMs)
}

export function archiveOn(objects: ObjectStore, wakeMs?: number): Archive {
  return new Archive(new TimedObjectStore(objects, machineClock, wakeMs), () =>
    systemEntropy.seed(),
  )
}

export function openObjectStore(place: ArchivePlace): ObjectStore {
  switch (place.type) {
    case 'file':
      return new FolderObjectStore(place.path)
    case 's3':
      return new S3ObjectStore(place)
    case 'gs':
      return new GoogleObjectStore(place)
    case 'az':
      return new AzureObjectStore(place)
    case 'postgres':
      return new PostgresObjectStore(place)
  }
}
