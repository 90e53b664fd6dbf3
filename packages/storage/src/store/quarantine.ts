/**
 * Quarantines a corrupt store. Corruption is never repaired: the store is moved to `damaged-<time>/` for inspection,
 * and the peer starts with a new store that records the corruption (Z19).
 *
 * The intent is first written to `conclave.json` as `settingAside`, so that the next start can redo the work after a
 * crash at any point.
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

/** Records `settingAside` in `conclave.json`, and moves the store away. `forgetCorruption` clears the field. */
export async function quarantine(
  directory: Directory,
  reason: string,
  clock: Pick<Clock, 'wallMs'>,
): Promise<void> {
  const names = await pooledFiles.list(directory.path)
  const to = (await hasEarlierQuarantine(directory)) ? null : folderName('damaged', names, clock)
  await directory.change({ settingAside: { reason, to } })
  await finishQuarantine(directory)
}

/**
 * Returns true if the current store replaces one that is still in quarantine, and no leader has refilled the
 * replacement yet. The quarantined store then has more data, so it is kept and the current one is deleted. Returns
 * false if a user has moved the quarantined store back.
 */
async function hasEarlierQuarantine(directory: Directory): Promise<boolean> {
  return directory.identity.unhealed && (await findQuarantined(directory.path)) !== undefined
}

/** Returns the path of the quarantined store in a data directory, if there is one. */
export async function findQuarantined(path: string): Promise<string | undefined> {
  const names = await pooledFiles.list(path)
  for (const name of names.filter((one) => one.startsWith('damaged-'))) {
    const kept = await pooledFiles.list(join(path, name))
    if (storeParts.some((part) => kept.includes(part))) return join(path, name)
  }
  return undefined
}

/**
 * Performs the quarantine that `settingAside` describes. Safe to repeat: a replacement store that was created meanwhile
 * is deleted, since no peer has used it yet.
 */
export async function finishQuarantine(directory: Directory): Promise<void> {
  const { settingAside } = directory.identity
  if (settingAside === null) return
  const { path } = directory
  if (settingAside.to === null) {
    for (const part of storeParts) await removeDirectory(join(path, part))
    return
  }
  // Keep only the newest quarantined store, so that a bad disk cannot fill the directory.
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

/** Clears `settingAside`, once the new store is durable and records the corruption itself. */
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
