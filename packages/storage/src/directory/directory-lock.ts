/**
 * Locks a data directory. The file lock of an empty LevelDB in `lock/` excludes other processes, and a claim
 * (directory-claim.ts) excludes other peers of this process. The file `lock/holder` describes the process that holds
 * the lock. Its name does not end with `.json`, because nodemon restarts a service that writes such a file (ADR 0035).
 */
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { CoordinationError } from '@conclave/core/internal'
import { loadLevel } from '../files/native-addon.ts'
import { movedError } from '../files/place.ts'
import { Database, DatabaseLockedError, NoLocksError } from '../snapshot/database.ts'
import { CorruptionError } from '../snapshot/snapshot.ts'
import { DirectoryClaim, isHeldBy, type Holder } from './directory-claim.ts'
import { ownProcess } from './former-owner.ts'

export const lockName = 'lock'
/** What the lock can leave in a directory. Nothing reads `holder.json`, which a killed peer of 0.1.0 has left. */
export const lockFiles = [lockName, 'holder.json']
const holderName = join(lockName, 'holder')

/** The lock of a directory, while it is held. */
export interface DirectoryLock {
  readonly claim: DirectoryClaim
  readonly database: Database
}

/** Locks a directory, which must exist. Rejects with `DIR_LOCKED` and the holder's name, or with the system's error. */
export async function takeLock(path: string): Promise<DirectoryLock> {
  const folder = join(path, lockName)
  await mkdir(folder, { recursive: true, mode: 0o755 })
  const claim = await DirectoryClaim.take(folder)
  if (claim === null) throw await heldHereError(path)
  let database: Database | undefined
  try {
    // Check before opening the database: opening it would stop a running peer that has lost its file lock.
    const holder = holderIn(await readHolder(path))
    if (holder !== null && isHeldBy(holder, folder)) throw await lockedError(path)
    await loadLevel(path)
    database = await openLock(path, folder)
    if (!claim.noteOpened()) throw movedError(path)
    return { claim, database }
  } catch (error) {
    await database?.close()
    claim.release()
    throw error
  }
}

async function openLock(path: string, folder: string): Promise<Database> {
  try {
    return await Database.openLock(folder)
  } catch (error) {
    if (error instanceof DatabaseLockedError) throw await lockedError(path, error)
    if (error instanceof NoLocksError) throw noLocksError(path, error)
    if (!(error instanceof CorruptionError)) throw error
    // A crash during its creation can leave files that LevelDB does not open. They hold no data. But the
    // file LOCK must stay: another process may hold it by now.
    for (const name of await readdir(folder)) {
      if (name !== 'LOCK') await rm(join(folder, name), { force: true })
    }
  }
  return Database.openLock(folder).catch(async (error: unknown) => {
    throw error instanceof DatabaseLockedError ? await lockedError(path, error) : error
  })
}

/** Unlocks a directory, and removes the file that names its holder. */
export async function unlock(path: string, lock: DirectoryLock): Promise<void> {
  // Remove the file only if the directory is still ours. A stale one is harmless: it is read only while the lock is held.
  if (lock.claim.isInPlace())
    await rm(join(path, holderName), { force: true }).catch(() => undefined)
  await releaseLock(lock)
}

/** Unlocks a directory without removing the holder file. */
export async function releaseLock({ claim, database }: DirectoryLock): Promise<void> {
  // Close before releasing the claim, which lets another peer open the database. If closing fails, the claim is kept.
  await database.close()
  claim.release()
}

async function lockedError(path: string, cause?: Error): Promise<CoordinationError> {
  const holder = await readHolder(path)
  const who = holder === null ? 'another peer' : describeHolder(holder)
  return new CoordinationError(
    'DIR_LOCKED',
    `${path} is in use by ${who}: close that peer first, or use another directory`,
    { path, cause },
  )
}

function noLocksError(path: string, cause: Error): CoordinationError {
  return new CoordinationError(
    'STORAGE_FAILED',
    `${path} is on a file system that has no file locks, so two peers could open it at once (${cause.message}): use a directory on a local disk, or mount the network share with locks`,
    { path, cause },
  )
}

async function heldHereError(path: string): Promise<CoordinationError> {
  const holder = await readHolder(path)
  const who = holder === null ? '' : ` (${describeHolder(holder)})`
  return new CoordinationError(
    'DIR_LOCKED',
    `${path} is in use by another peer of this process${who}: wait until its close() has resolved, or use another directory`,
    { path },
  )
}

/** Returns what `lock/holder` says; `null` if the file is missing or unreadable. */
export function readHolder(path: string): Promise<Record<string, unknown> | null> {
  return readFile(join(path, holderName), 'utf8').then(parseObject, () => null)
}

/** Returns `null` for a holder without a claim, as on Windows. */
function holderIn(described: Record<string, unknown> | null): Holder | null {
  const { pid, claim } = described ?? {}
  if (!Number.isSafeInteger(pid) || !Number.isSafeInteger(claim)) return null
  return { pid: pid as number, claim: claim as number }
}

function describeHolder({ pid, host, startedAt }: Record<string, unknown>): string {
  return `process ${String(pid)} on ${String(host)}, since ${String(startedAt)}`
}

/** Names this process as the holder, for the errors that others receive. */
export async function writeHolder(
  path: string,
  claim: DirectoryClaim,
  { wallMs, formerHasEnded }: { readonly wallMs: number; readonly formerHasEnded: boolean },
): Promise<void> {
  const holder = {
    ...ownProcess(),
    claim: claim.descriptor,
    startedAt: new Date(wallMs).toISOString(),
    formerHasEnded,
  }
  // Not durable: after a crash the lock is free, even if the file names a holder.
  await writeFile(join(path, holderName), `${JSON.stringify(holder)}\n`)
}

/** Returns the object that the text holds as JSON; `null` if it holds none. */
export function parseObject(text: string): Record<string, unknown> | null {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : null
  } catch {
    return null
  }
}
