/**
 * Reads and writes the file `head-watch`, which records what a waiting peer has observed of its archive's head (B3, B10).
 * It is not synced, and errors are ignored: without it, the peer begins like a new one.
 */
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { WatchRecord } from '@conclave/core/internal'
import { syncDirectory } from '../files/files.ts'
import type { Directory } from './directory.ts'
import { replaceHint } from './hints.ts'

const name = 'head-watch'

/** Returns `undefined` if there is no complete record. */
export async function readHeadWatch({ path }: Directory): Promise<WatchRecord | undefined> {
  try {
    const record = JSON.parse(await readFile(join(path, name), 'utf8')) as WatchRecord
    const { service, version, unchangedMs, claimant, liveOwner, ownerSilentMs } = record
    const { failedAfterMs = 0 } = record
    const numbers = [service, unchangedMs, claimant, liveOwner, ownerSilentMs, failedAfterMs]
    return typeof version === 'string' && numbers.every(Number.isFinite) ? record : undefined
  } catch {
    return undefined
  }
}

/** Unlike a write, this is durable, and works on a full disk (U9). */
export async function deleteHeadWatch(directory: Directory): Promise<void> {
  if (!directory.isInPlace()) return
  await rm(join(directory.path, name), { force: true })
  await syncDirectory(directory.path)
}

export function writeHeadWatch(directory: Directory, record: WatchRecord): Promise<void> {
  return replaceHint(directory, name, `${JSON.stringify(record)}\n`)
}
