/**
 * The lock of a data directory, and `holder.json`, which names its holder. The lock is that of an empty LevelDB in
 * `lock/`, together with a claim within this process (directory-claim.ts).
 */
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { CoordinationError } from '@conclave/core/internal'
import { movedError } from '../files/place.ts'
import { Database, DatabaseLockedError, NoLocksError } from '../snapshot/database.ts'
import { CorruptionError } from '../snapshot/snapshot.ts'
import { DirectoryClaim, isHeldBy, type Holder } from './directory-claim.ts'
import { ownProcess } from './former-owner.ts'

export const holderName = 'holder.json'
export const lockName = 'lock'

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
    // Before the database is opened: opening it would stop a peer that has lost its lock.
    const holder = holderIn(await readHolder(path))
    if (holder !== null && isHeldBy(holder, folder)) throw await lockedError(path)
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

/** Unlocks a directory, and removes `holder.json`. */
export async function unlock(path: string, lock: DirectoryLock): Promise<void> {
  // Only while it is ours. A file that stays is harmless: it is read only while the lock is held.
  if (lock.claim.isInPlace()) {
    await rm(join(path, holderName), { force: true }).catch(() => undefined)
  }
  await releaseLock(lock)
}

/** Unlocks a directory, and leaves `holder.json` as it is. */
export async function releaseLock({ claim, database }: DirectoryLock): Promise<void> {
  // In this order, because a peer with the claim may open the database. If closing fails, no peer may.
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

/** Returns the content of `holder.json`; `null` if there is none. */
export function readHolder(path: string): Promise<Record<string, unknown> | null> {
  return readFile(join(path, holderName), 'utf8').then(parseObject, () => null)
}

function holderIn(found: Record<string, unknown> | null): Holder | null {
  const { pid, claim } = found ?? {}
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
