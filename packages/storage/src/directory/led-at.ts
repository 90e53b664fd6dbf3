/**
 * Reads and writes the file `led-at`, which records when the peer last had a leader (F16).
 * The file is not synced, and errors are ignored, because an older or missing time is always
 * safe. It is separate from `conclave.json`, because nodemon restarts a process that changes a JSON file.
 */
import { constants, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Directory } from './directory.ts'

const name = 'led-at'
/** Overwrites without truncating, so that a process that is killed in between leaves the previous time. */
const overwriting = { flag: constants.O_WRONLY | constants.O_CREAT, mode: 0o600 }

/** Returns the time in ms since 1970, or `undefined` if there is none or it belongs to a replaced store. */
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
