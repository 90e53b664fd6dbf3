/**
 * Turns the directory of a stopped peer into that of the only voter of a new ensemble: a backup and a restore in place.
 * The former store stays in `recovered-<time>/`, as a directory that the commands for stopped peers can read.
 */
import { join } from 'node:path'
import {
  assert,
  formatZxid,
  maxSuperseded,
  type Configuration,
  type DirectoryId,
} from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import {
  directoryFormats,
  readIdentity,
  writeIdentity,
  type DirectoryIdentity,
  type RestartNote,
} from '../directory/directory.ts'
import { folderName, restoringName, switchStores } from '../directory/store-switch.ts'
import { makeDirectory, pooledFiles, removeDirectory } from '../files/files.ts'
import type { LockedDirectory } from '../store/store.ts'
import { BackupReader } from './backup-reader.ts'
import { asCoordinationError, buildStore, type RestoredStore } from './restored-store.ts'
import { backupOf } from './stopped-backup.ts'
import type { StoppedState, StoppedStore } from './stopped-store.ts'

export interface SeedOptions {
  /** The configuration of the former ensemble. */
  readonly former: Configuration
  /** A new one: whatever counted for the former directory does not count for this one. */
  readonly directoryId: DirectoryId
  readonly minEpoch: number
  readonly restart?: RestartNote | undefined
  readonly clock: Clock
}

/** Rejects with `STORAGE_FAILED`. The directory then has its former store, or the next start completes the new one. */
export async function seedStore(
  store: StoppedStore,
  state: StoppedState,
  { former, directoryId, minEpoch, restart, clock }: SeedOptions,
): Promise<RestoredStore & { readonly keptIn: string }> {
  const lineage = {
    cause: `recovered from ensemble ${former.ensembleId} at ${formatZxid(state.replica.end.last)}`,
    supersedes: [...(former.supersedes ?? []), former.ensembleId].slice(-maxSuperseded),
  }
  const members = [{ id: 1, role: 'voter', directoryId } as const]
  return replaceStore(store, { restart: restart ?? null }, clock, async (dir) => {
    const backup = await BackupReader.open(backupOf(store, state, clock.wallMs()))
    const options = { dir, peerId: 0, members, attempt: 1, minEpoch, lineage, clock }
    return buildStore(backup, options).finally(() => backup.close())
  })
}

/** Lets `build` create a store in another folder, gives that the marks, and moves it into the place of the present one. */
async function replaceStore<R>(
  { path, identity }: LockedDirectory,
  marks: Partial<DirectoryIdentity>,
  clock: Clock,
  build: (dir: string) => Promise<R>,
): Promise<R & { readonly keptIn: string }> {
  const dir = join(path, restoringName)
  try {
    await removeDirectory(dir)
    const built = await build(dir).catch(async (error: unknown) => {
      // The disk may be full, and the former store is used again.
      await removeDirectory(dir).catch(() => undefined)
      throw error
    })
    const found = await readIdentity(dir)
    assert(found !== null, 'a store has an identity')
    await writeIdentity(dir, { ...found, ...marks })
    const name = folderName('recovered', await pooledFiles.list(path), clock)
    await makeDirectory(join(path, name))
    await writeIdentity(join(path, name), identity)
    const formatVersion = directoryFormats.bound
    await writeIdentity(path, { ...identity, formatVersion, switchingFrom: name })
    await switchStores(path, name)
    return { ...built, keptIn: join(path, name) }
  } catch (error) {
    throw asCoordinationError(path, error)
  }
}
