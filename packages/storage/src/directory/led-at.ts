/**
 * The file `led-at`: when the peer last had a leader (F16). It is not synced, and errors are ignored, because an earlier time
 * or none is always safe. It is no part of `conclave.json`, whose changes make nodemon restart the process.
 */
import { constants, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Directory } from './directory.ts'

const name = 'led-at'
/** Without truncation, so that a process which is killed leaves the previous time. */
const overwriting = { flag: constants.O_WRONLY | constants.O_CREAT, mode: 0o600 }

/** Returns the time in ms since 1970, unless it is that of a store which has been replaced since. */
export async function readLedAt({ path, identity }: Directory): Promise<number | undefined> {
  if (identity.directoryId === null) return undefined
  const text = await readFile(join(path, name), 'utf8').catch(() => '')
  const [, directoryId, ms] = /^(\w+) (\d+)\n/.exec(text) ?? []
  return directoryId === identity.directoryId ? Number(ms) : undefined
}

export async function writeLedAt(directory: Directory, wallMs: number): Promise<void> {
  const text = `${String(directory.identity.directoryId)} ${String(Math.floor(wallMs))}\n`
  try {
    if (directory.isInPlace()) await writeFile(join(directory.path, name), text, overwriting)
  } catch {
    // The earlier time stays.
  }
}
