/**
 * Replaces the store (log and snapshot) in a locked data directory, for the recovery of an ensemble. The old store is
 * kept in `recovered-<time>/`.
 *
 * The switch is crash-safe. It commits when `switchingFrom` is written to `conclave.json`: after an earlier crash the
 * old store stays in use, and after a later one the next start completes the switch.
 */
import { join } from 'node:path'
import {
  assert,
  CoordinationError,
  InvariantError,
  messageOf,
  type DirectoryId,
} from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import {
  directoryFormats,
  newIdentity,
  readIdentity,
  writeIdentity,
  type DirectoryIdentity,
  type RestartNote,
} from '../directory/directory.ts'
import {
  folderName,
  hasStore,
  keptPattern,
  restoringName,
  switchStores,
} from '../directory/store-switch.ts'
import { makeDirectory, pooledFiles, removeDirectory, rename } from '../files/files.ts'
import { createLevelSnapshot } from '../snapshot/level-snapshot.ts'
import type { LockedDirectory } from '../store/store.ts'
import type { BackupReader } from './backup-reader.ts'
import { buildStore, type RestoredStoreOptions } from './restored-store.ts'

/** Exists while a running peer builds a store from its archive. */
const preparedName = 'downloading'

/**
 * Calls `build` to create a store in a temporary folder, adds the fields from `marksFor` to its `conclave.json`, and
 * swaps it with the current store. Returns the result of `build`, and the old store's folder as `keptIn`. Rejects with
 * `STORAGE_FAILED`.
 */
export async function replaceStore<R>(
  directory: LockedDirectory,
  marksFor: (keptIn: string, built: R) => Partial<DirectoryIdentity>,
  clock: Clock,
  build: (dir: string) => Promise<R>,
): Promise<R & { readonly keptIn: string }> {
  const { path } = directory
  const dir = join(path, restoringName)
  try {
    await removeDirectory(dir)
    const built = await build(dir).catch(async (error: unknown) => {
      // Remove the partial store: the disk may be full, and the old store stays in use.
      await removeDirectory(dir).catch(() => undefined)
      throw error
    })
    const found = await readIdentity(dir)
    assert(found !== null, 'a store has an identity')
    const name = folderName('recovered', await pooledFiles.list(path), clock)
    await writeIdentity(dir, { ...found, ...marksFor(name, built) })
    await switchTo(directory, name, null)
    return { ...built, keptIn: join(path, name) }
  } catch (error) {
    throw replacementError(path, error)
  }
}

/**
 * Replaces the store with an empty one that is marked `hasSeenData`, so that its peer never bootstraps an ensemble.
 * Returns the folder of the old store, which `takeStoreBack` can restore.
 */
export async function setStoreAside(
  directory: LockedDirectory,
  next: { readonly directoryId: DirectoryId; readonly restart: RestartNote },
  clock: Clock,
): Promise<string> {
  const marksFor = (setAside: string): Partial<DirectoryIdentity> => ({ ...next, setAside })
  const { keptIn } = await replaceStore(directory, marksFor, clock, async (dir) => {
    await makeDirectory(join(dir, 'log'))
    await createLevelSnapshot(join(dir, 'snapshot'))
    const formatVersion = directoryFormats.bound
    await writeIdentity(dir, { ...newIdentity(0), formatVersion, hasSeenData: true })
    return {}
  })
  return keptIn
}

/** Builds a store from a backup, while the peer still uses the current one. `switchToPrepared` follows. */
export async function prepareStore(
  backup: BackupReader,
  options: RestoredStoreOptions,
): Promise<void> {
  const dir = join(options.dir, preparedName)
  try {
    await removeDirectory(dir)
    await buildStore(backup, { ...options, dir })
  } catch (error) {
    await removeDirectory(dir).catch(() => undefined)
    throw replacementError(options.dir, error)
  }
}

/** Replaces the store with that of `prepareStore`. Returns the folder of the old one. */
export async function switchToPrepared(
  directory: LockedDirectory,
  restart: RestartNote | null,
  clock: Clock,
): Promise<string> {
  const move = (dir: string): Promise<object> =>
    rename(join(directory.path, preparedName), dir).then(() => ({}))
  return (await replaceStore(directory, () => ({ restart }), clock, move)).keptIn
}

/** Undoes `setStoreAside`, and deletes the current store. Does nothing if the old store is gone. */
export async function takeStoreBack(directory: LockedDirectory, clock: Clock): Promise<void> {
  const { path, identity } = directory
  try {
    if (!(await hasStore(path, identity.setAside))) return
    const name = folderName('recovered', await pooledFiles.list(path), clock)
    await switchTo(directory, name, identity.setAside)
    await removeDirectory(join(path, name))
  } catch (error) {
    throw replacementError(path, error)
  }
}

/** Deletes the stores that were replaced, except for the `count` latest ones. */
export async function pruneKeptStores({ path }: LockedDirectory, count: number): Promise<void> {
  const names = (await pooledFiles.list(path)).filter((name) => keptPattern.test(name))
  for (const name of names.sort().reverse().slice(count)) await removeDirectory(join(path, name))
}

async function switchTo(
  { path, identity }: LockedDirectory,
  keptIn: string,
  next: string | null,
): Promise<void> {
  await makeDirectory(join(path, keptIn))
  await writeIdentity(join(path, keptIn), identity)
  // A standalone peer must be able to complete the switch.
  const formatVersion =
    identity.directoryId === null ? identity.formatVersion : directoryFormats.bound
  await writeIdentity(path, {
    ...identity,
    formatVersion,
    switchingFrom: keptIn,
    switchingTo: next,
  })
  await switchStores(path, keptIn, next)
}

function replacementError(path: string, error: unknown): unknown {
  if (error instanceof CoordinationError || error instanceof InvariantError) return error
  const message = `the store in ${path} cannot be replaced: ${messageOf(error)}. Check permissions, free space and the disk`
  return new CoordinationError('STORAGE_FAILED', message, { path, cause: error })
}
