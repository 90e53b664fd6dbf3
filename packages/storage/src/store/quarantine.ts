/**
 * Quarantines a corrupt store. Corruption is never repaired: the store is moved away, so that it can be
 * examined, and the peer starts with a new store that records the corruption (Z19).
 *
 * After a crash at any point, `conclave.json` says what was going on, and the next start repeats all of
 * it.
 */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Clock } from '@conclave/runtime'
import type { Directory } from '../directory/directory.ts'
import { folderName, storeParts } from '../directory/store-switch.ts'
import {
  isMissing,
  makeDirectory,
  pooledFiles,
  removeDirectory,
  rename,
  replaceFile,
  syncDirectory,
} from '../files/files.ts'

/**
 * Notes in `conclave.json` that the store is corrupt, and moves it away. `forgetCorruption` removes
 * the note.
 */
export async function quarantine(
  directory: Directory,
  reason: string,
  clock: Pick<Clock, 'wallMs'>,
): Promise<void> {
  const names = await pooledFiles.list(directory.path)
  const to = (await keepsEarlier(directory, names)) ? null : folderName('damaged', names, clock)
  await directory.change({ settingAside: { reason, to } })
  await finishQuarantine(directory)
}

/**
 * True if the store that this one replaces is still kept. Then a replacement that was corrupt before it
 * was healed is deleted, since it holds less. If a user has moved the kept store back, it is no longer
 * there: false.
 */
async function keepsEarlier(directory: Directory, names: readonly string[]): Promise<boolean> {
  if (!directory.identity.unhealed) return false
  for (const name of names.filter((one) => one.startsWith('damaged-'))) {
    const kept = await pooledFiles.list(join(directory.path, name))
    if (storeParts.some((part) => kept.includes(part))) return true
  }
  return false
}

/**
 * Does what the note in `conclave.json` asks for. Can be repeated: a new store that was created meanwhile
 * is deleted, because no peer has used it yet.
 */
export async function finishQuarantine(directory: Directory): Promise<void> {
  const { settingAside } = directory.identity
  if (settingAside === null) return
  const { path } = directory
  if (settingAside.to === null) {
    for (const part of storeParts) await removeDirectory(join(path, part))
    return
  }
  // Keep only the newest one: a bad disk could fill the directory without end.
  for (const name of await pooledFiles.list(path)) {
    if (name.startsWith('damaged-') && name !== settingAside.to) {
      await removeDirectory(join(path, name))
    }
  }
  const target = join(path, settingAside.to)
  await makeDirectory(target)
  await replaceFile(join(target, 'reason.txt'), `${settingAside.reason}\n`)
  for (const part of storeParts) {
    const moved = await pooledFiles.list(target)
    if (moved.includes(part)) await rm(join(path, part), { recursive: true, force: true })
    else await moveIfThere(join(path, part), join(target, part))
  }
  await syncDirectory(target)
  await syncDirectory(path)
}

/** Removes the note, once the new store is durable and records the corruption itself. */
export async function forgetCorruption(directory: Directory): Promise<void> {
  await directory.change({ unhealed: true, settingAside: null })
}

async function moveIfThere(from: string, to: string): Promise<void> {
  try {
    await rename(from, to)
  } catch (error) {
    if (!isMissing(error)) throw error
  }
}
