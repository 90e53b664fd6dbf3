/** The file names in a data directory, and the crash-safe swap of its store (log and snapshot) for another one. */
import { join } from 'node:path'
import type { Clock } from '@conclave/runtime'
import { pooledFiles, removeDirectory, rename, syncDirectory } from '../files/files.ts'

/** The metadata file that identifies a Conclave data directory. */
export const identityName = 'conclave.json'
/** Exists while a store is built from a backup. */
export const restoringName = 'restoring'
/** The names of the folders that keep a store which was replaced. */
export const keptPattern = /^recovered-[\w.-]+$/
/** The folders of a store. */
export const storeParts = ['log', 'snapshot'] as const

/** Returns `<prefix>-<time>`, with a numeric suffix if that name is already in `names`. */
export function folderName(
  prefix: string,
  names: readonly string[],
  clock: Pick<Clock, 'wallMs'>,
): string {
  const time = new Date(clock.wallMs()).toISOString().replaceAll(':', '-')
  let name = `${prefix}-${time}`
  for (let count = 2; names.includes(name); count += 1) name = `${prefix}-${time}-${count}`
  return name
}

/** Returns true if this folder of the directory has all parts of a store. */
export async function hasStore(path: string, folder: string | null): Promise<boolean> {
  const names = folder === null ? [] : await pooledFiles.list(join(path, folder))
  return [identityName, ...storeParts].every((name) => names.includes(name))
}

/**
 * Moves the current store into the folder `keptIn`, and replaces it with the store in `next` (default: `restoring/`).
 * Can be repeated after a crash at any point: `conclave.json` records the pending switch, and is replaced last.
 */
export async function switchStores(
  path: string,
  keptIn: string,
  next: string | null,
): Promise<void> {
  const [kept, built] = [join(path, keptIn), join(path, next ?? restoringName)]
  const move = async (name: string, from: string, to: string): Promise<void> => {
    await rename(join(from, name), join(to, name))
    await Promise.all([syncDirectory(to), syncDirectory(from)])
  }
  for (const part of storeParts) {
    if (!(await pooledFiles.list(kept)).includes(part)) await move(part, path, kept)
    if ((await pooledFiles.list(built)).includes(part)) await move(part, built, path)
  }
  await move(identityName, built, path)
  await removeDirectory(built)
}
