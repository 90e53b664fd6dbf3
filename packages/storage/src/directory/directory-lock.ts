/**
 * Locks a data directory. The file lock of an empty LevelDB in `lock/` excludes other processes, and a claim
 * (directory-claim.ts) excludes other peers of this process. The file `lock/holder` describes the process that holds
 * the lock.
 *
 * Older versions write `holder.json` instead. That file is still read, but never written: nodemon and similar tools
 * restart a service whenever it writes a JSON file (ADR 0035).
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
export const olderHolderName = 'holder.json'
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
    const holders = (await readHolders(path)).map(holderIn)
    if (holders.some((one) => one !== null && isHeldBy(one, folder))) throw await lockedError(path)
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

/** Unlocks a directory, and removes the files that name holders. */
export async function unlock(path: string, lock: DirectoryLock): Promise<void> {
  // Remove the files only if the directory is still ours. Stale ones are harmless: they are read only while the lock is
  // held.
  if (lock.claim.isInPlace()) {
    for (const name of [olderHolderName, holderName]) await removeHolder(path, name)
  }
  await releaseLock(lock)
}

/** Unlocks a directory without removing the holder files. */
export async function releaseLock({ claim, database }: DirectoryLock): Promise<void> {
  // Close before releasing the claim, which lets another peer open the database. If closing fails, the claim is kept.
  await database.close()
  claim.release()
}

async function lockedError(path: string, cause?: Error): Promise<CoordinationError> {
  const [holder] = await readHolders(path)
  const who = holder === undefined ? 'another peer' : describeHolder(holder)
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
  const [holder] = await readHolders(path)
  const who = holder === undefined ? '' : ` (${describeHolder(holder)})`
  return new CoordinationError(
    'DIR_LOCKED',
    `${path} is in use by another peer of this process${who}: wait until its close() has resolved, or use another directory`,
    { path },
  )
}

/**
 * Reads the holder files, newest first. There are two if an older version opened the directory after this version,
 * since it does not remove `lock/holder`.
 */
export async function readHolders(path: string): Promise<readonly Record<string, unknown>[]> {
  const found = [olderHolderName, holderName].map((name) =>
    readFile(join(path, name), 'utf8').then(parseObject, () => null),
  )
  return (await Promise.all(found)).filter((holder) => holder !== null)
}

function removeHolder(path: string, name: string): Promise<void> {
  return rm(join(path, name), { force: true }).catch(() => undefined)
}

function holderIn({ pid, claim }: Record<string, unknown>): Holder | null {
  if (!Number.isSafeInteger(pid)) return null
  return { pid: pid as number, claim: Number.isSafeInteger(claim) ? (claim as number) : null }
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
  // Otherwise an older version would treat the process in `holder.json` as the last holder, and end our sessions.
  await removeHolder(path, olderHolderName)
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
