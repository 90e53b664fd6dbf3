/**
 * Replaces the store in a locked directory by another one, and keeps the former one in `recovered-<time>/`. Until
 * `conclave.json` asks for the switch, the directory has its former store. From then on, a crash leaves the rest to the next start.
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
import { makeDirectory, pooledFiles, removeDirectory } from '../files/files.ts'
import { createLevelSnapshot } from '../snapshot/level-snapshot.ts'
import type { LockedDirectory } from '../store/store.ts'

/**
 * Lets `build` create a store in another folder, gives that the marks, and moves it into the place of the present one. Rejects
 * with `STORAGE_FAILED`.
 */
export async function replaceStore<R>(
  directory: LockedDirectory,
  marksFor: (keptIn: string) => Partial<DirectoryIdentity>,
  clock: Clock,
  build: (dir: string) => Promise<R>,
): Promise<R & { readonly keptIn: string }> {
  const { path } = directory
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
    const name = folderName('recovered', await pooledFiles.list(path), clock)
    await writeIdentity(dir, { ...found, ...marksFor(name) })
    await switchTo(directory, name, null)
    return { ...built, keptIn: join(path, name) }
  } catch (error) {
    throw notReplaced(path, error)
  }
}

/** Continues with an empty store that has seen data, and can take the present one back. Returns the folder of that. */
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

/** Undoes `setStoreAside`, and deletes the present store. Does nothing if the files that were set aside are gone. */
export async function takeStoreBack(directory: LockedDirectory, clock: Clock): Promise<void> {
  const { path, identity } = directory
  try {
    if (!(await hasStore(path, identity.setAside))) return
    const name = folderName('recovered', await pooledFiles.list(path), clock)
    await switchTo(directory, name, identity.setAside)
    await removeDirectory(join(path, name))
  } catch (error) {
    throw notReplaced(path, error)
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
  const formatVersion = directoryFormats.bound
  await writeIdentity(path, {
    ...identity,
    formatVersion,
    switchingFrom: keptIn,
    switchingTo: next,
  })
  await switchStores(path, keptIn, next)
}

function notReplaced(path: string, error: unknown): unknown {
  if (error instanceof CoordinationError || error instanceof InvariantError) return error
  const message = `the store in ${path} cannot be replaced: ${messageOf(error)}. Check permissions, free space and the disk`
  return new CoordinationError('STORAGE_FAILED', message, { path, cause: error })
}
