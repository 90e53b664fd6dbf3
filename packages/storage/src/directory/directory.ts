/**
 * The directory of one peer: its owner, its format, and the lock that keeps other peers out.
 *
 * A peer either has a fixed server id from a static member list, or uses discovery and is identified by a random
 * directory id. The log and the snapshot together are the *store*. A corrupt store is *quarantined*, and the recovery
 * of a lost ensemble *switches* to a new store. Both keep the old files in a subfolder.
 *
 *   conclave.json   format version, peer id, ensemble id once it is known; with discovery, the directory id
 *   lock/           an empty LevelDB, open as long as the directory is in use: its lock keeps out other
 *                   processes and is free again after a crash; directory-claim.ts keeps out other peers
 *                   of this process
 *   lock/holder     the holder of the lock, for the error message that others receive
 *   log/ snapshot/  the data: see store.ts
 *   damaged-<time>/ a corrupt store that was quarantined
 *   recovered-<time>/ the store from before a recovery, or one that was set aside for a recovered ensemble
 *
 * Every error is a `CoordinationError` that names the directory, the problem and what to do.
 */
import { readdir, readFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import {
  CoordinationError,
  isError,
  type DirectoryId,
  type EnsembleId,
  type PeerId,
} from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import {
  lockFiles,
  parseObject,
  readHolder,
  takeLock,
  unlock,
  writeHolder,
  type DirectoryLock,
} from './directory-lock.ts'
import { hasEnded, isElsewhere, type ProcessDescription } from './former-owner.ts'
import { isMissing, makeDirectory, syncDirectory, replaceFile } from '../files/files.ts'
import { movedError, type StoreDirectory } from '../files/place.ts'
import { identityName, keptPattern, restoringName, switchStores } from './store-switch.ts'
import { keepOutOfGit } from './git-ignore.ts'
import { isSystemFile } from './system-files.ts'

/**
 * The format versions of a data directory; newer ones are refused. `listed` is for static member lists. In `bound`,
 * configurations may bind server ids to directories. Only a peer with discovery
 * writes or opens that format.
 */
export const directoryFormats = { listed: 1, bound: 2 } as const

/** The content of `conclave.json`. */
export interface DirectoryIdentity {
  readonly formatVersion: number
  /** The server id from a static member list, kept after a migration to discovery; 0 if there never was one. */
  readonly peerId: PeerId
  /** 0 until the peer knows it. */
  readonly ensembleId: EnsembleId
  /** `null` until the directory is first used with discovery. */
  readonly directoryId: DirectoryId | null
  /** True if this peer has seen a peer with data. It then never bootstraps a new ensemble. */
  readonly hasSeenData: boolean
  /** True if this peer has learned that a recovery has replaced its ensemble. The store is then never served again. */
  readonly isSuperseded: boolean
  /** During a store switch: the folder that receives the old store. The next start completes an interrupted switch. */
  readonly switchingFrom: string | null
  /** During a store switch: the folder of the new store, or `null` for `restoring/`. */
  readonly switchingTo: string | null
  /**
   * After a recovery: the folder of the superseded store, which the peer restores if it receives no other data.
   * Unrelated to `settingAside`, which is about corruption.
   */
  readonly setAside: string | null
  /** Set if an automatic recovery has created this store. */
  readonly restart: RestartNote | null
  /** True if this store replaces one that was quarantined, and no leader has healed it yet. */
  readonly unhealed: boolean
  /** The quarantine in progress, if any. After a crash, the next start finishes it. */
  readonly settingAside: SettingAside | null
}

/** A notice for the operator: when an automatic recovery happened, and which data may be lost. */
export interface RestartNote {
  readonly atMs: number
  readonly message: string
}

export interface SettingAside {
  readonly reason: string
  /**
   * The folder that receives the corrupt store. `null` deletes the store instead, because an earlier quarantined store
   * still exists and has more data.
   */
  readonly to: string | null
}

export interface DirectoryOptions {
  readonly path: string
  /** The server id from the static member list, or 0 if the peer uses discovery. */
  readonly peerId: PeerId
  /** Only with discovery: the directory id to store, if the directory has none yet. */
  readonly newDirectoryId?: DirectoryId | undefined
  /** Rejects the directory of another ensemble; 0 accepts any. */
  readonly ensembleId?: EnsembleId
  readonly clock: Pick<Clock, 'wallMs'>
}

export class Directory implements StoreDirectory {
  readonly path: string
  /** The process that had the directory before, if it has ended without closing it. */
  readonly crashedOwners: readonly ProcessDescription[]
  readonly #lock: DirectoryLock
  #identity: DirectoryIdentity
  #writingIdentity: Promise<void> = Promise.resolve()
  #closed: Promise<void> | null = null

  /** Internal: use `openDirectory`. */
  constructor(
    path: string,
    lock: DirectoryLock,
    identity: DirectoryIdentity,
    crashedOwners: readonly ProcessDescription[],
  ) {
    this.path = path
    this.crashedOwners = crashedOwners
    this.#lock = lock
    this.#identity = identity
  }

  get followsCrash(): boolean {
    return this.crashedOwners.length > 0
  }

  get identity(): DirectoryIdentity {
    return this.#identity
  }

  /** Changes `conclave.json`, durably and in the order of the calls. */
  change(change: Partial<DirectoryIdentity>): Promise<void> {
    this.#identity = { ...this.#identity, ...change }
    const identity = this.#identity
    this.#writingIdentity = this.#writingIdentity.then(() => {
      this.assertInPlace()
      return writeIdentity(this.path, identity)
    })
    return this.#writingIdentity
  }

  /** Returns false if the directory has been moved, deleted or replaced since it was locked. */
  isInPlace(): boolean {
    return this.#lock.claim.isInPlace()
  }

  assertInPlace(): void {
    if (!this.isInPlace()) throw movedError(this.path)
  }

  /** Resolves once all changes are durable. */
  get changed(): Promise<void> {
    return this.#writingIdentity
  }

  /** Releases the directory for other peers. Idempotent. */
  close(): Promise<void> {
    this.#closed ??= this.#writingIdentity
      .catch(() => undefined)
      .then(() => unlock(this.path, this.#lock))
    return this.#closed
  }
}

/**
 * Locks the directory and reads its identity; creates it if it is missing or empty. Rejects with
 * `DIR_LOCKED`, `DIR_FOREIGN`, `DIR_FORMAT` or `STORAGE_FAILED`, or with the system's own error.
 */
export async function openDirectory(options: DirectoryOptions): Promise<Directory> {
  // The application may change its working directory while the peer runs.
  const path = resolve(options.path)
  await makeDirectory(path).catch((error: unknown) => {
    throw isNotDirectoryError(error) ? fileInTheWay(path, error) : error
  })
  await assertOursOrEmpty(path)
  await assertSyncable(path)
  const lock = await takeLock(path)
  try {
    // A clean close removes the holder file, so a holder that is still listed did not close the directory.
    const former = await readHolder(path)
    const wallMs = options.clock.wallMs()
    const formerHasEnded = former === null || hasEnded(former, wallMs)
    await writeHolder(path, lock.claim, { wallMs, formerHasEnded })
    // Finish a store switch that a crash interrupted. That replaces `conclave.json`, so the file is read again.
    const { switchingFrom = null, switchingTo = null } = (await readIdentity(path)) ?? {}
    if (switchingFrom !== null) await switchStores(path, switchingFrom, switchingTo)
    const found = await readIdentity(path)
    if (found !== null) assertIdentity(found, options)
    await keepOutOfGit(path)
    const identity = identityFor(options, found ?? newIdentity(options.peerId))
    const directory = new Directory(path, lock, identity, former && formerHasEnded ? [former] : [])
    if (found === null || format(identity) !== format(found)) await directory.change({})
    return directory
  } catch (error) {
    await unlock(path, lock)
    throw error
  }
}

/** Rejects if the file system cannot sync directories. LevelDB's error for that would be mistaken for corruption. */
async function assertSyncable(path: string): Promise<void> {
  try {
    await syncDirectory(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EINVAL') throw error
    throw new CoordinationError(
      'STORAGE_FAILED',
      `${path} is on a file system that cannot sync a directory, such as an SMB or FUSE share, so a loss of power could undo acknowledged writes: move the directory to a local disk`,
      { path, cause: error },
    )
  }
}

export function newIdentity(peerId: PeerId): DirectoryIdentity {
  const marks = {
    hasSeenData: false,
    isSuperseded: false,
    unhealed: false,
    settingAside: null,
    switchingFrom: null,
    switchingTo: null,
    setAside: null,
    restart: null,
  }
  const formatVersion = directoryFormats.listed
  return { formatVersion, peerId, ensembleId: 0, directoryId: null, ...marks }
}

/**
 * Adds a directory id if discovery is used. A directory with an ensemble keeps its format, so that a migration to
 * discovery can be rolled back.
 */
function identityFor(
  { newDirectoryId }: DirectoryOptions,
  identity: DirectoryIdentity,
): DirectoryIdentity {
  if (newDirectoryId === undefined) return identity
  const formatVersion = identity.ensembleId === 0 ? directoryFormats.bound : identity.formatVersion
  return { ...identity, formatVersion, directoryId: identity.directoryId ?? newDirectoryId }
}

/** Replaces `conclave.json` durably. The caller has the lock. */
export function writeIdentity(path: string, identity: DirectoryIdentity): Promise<void> {
  return replaceFile(join(path, identityName), format(identity))
}

/**
 * Returns true if another process on this machine appears to use the directory. This is only a cheap hint:
 * `openDirectory` is authoritative.
 */
export async function isInUse(path: string): Promise<boolean> {
  return isElsewhere(await readHolder(path))
}

/** Rejects with `DIR_FOREIGN` if the directory belongs to another peer. Works even while the directory is in use. */
export async function assertOwner(path: string, peerId: PeerId): Promise<void> {
  const found = await readIdentity(path)
  if (found !== null) assertIdentity(found, { path, peerId })
}

/** True for the errors of a file where a directory is needed. */
function isNotDirectoryError(error: unknown): boolean {
  return isError(error) && 'code' in error && /^(EEXIST|ENOTDIR)$/.test(String(error.code))
}

function fileInTheWay(path: string, cause: unknown): CoordinationError {
  const message = `${path} is a file, or is below a file: use an empty or a new directory`
  return new CoordinationError('STORAGE_FAILED', message, { path, cause })
}

/**
 * Throws unless the directory has a `conclave.json`, or nothing but the system's own files. Other files
 * belong to another program, and may have the names that we use.
 */
async function assertOursOrEmpty(path: string): Promise<void> {
  const names = await readdir(path)
  if (names.includes(identityName)) return
  const own = [...lockFiles, `${identityName}.new`]
  const foreignFile = names.find((name) => !own.includes(name) && !isSystemFile(name))
  if (foreignFile === undefined) return
  if (names.includes(restoringName)) {
    throw new CoordinationError(
      'DIR_FOREIGN',
      `${path} has the remains of an interrupted restore: restore the backup again, or use an empty directory`,
      { path },
    )
  }
  throw new CoordinationError(
    'DIR_FOREIGN',
    `${path} is not a directory of Conclave: it contains ${foreignFile}, but no ${identityName}. Use an empty or a new directory`,
    { path },
  )
}

function format(identity: DirectoryIdentity): string {
  const { formatVersion, peerId, ensembleId, unhealed, settingAside } = identity
  const { directoryId, hasSeenData, isSuperseded, switchingFrom, restart } = identity
  const { switchingTo, setAside } = identity
  const shown = {
    formatVersion,
    peerId,
    ...(ensembleId === 0 ? {} : { ensembleId }),
    ...(directoryId === null ? {} : { directoryId }),
    ...(hasSeenData ? { hasSeenData } : {}),
    ...(isSuperseded ? { isSuperseded } : {}),
    ...(switchingFrom === null ? {} : { switchingFrom }),
    ...(switchingTo === null ? {} : { switchingTo }),
    ...(setAside === null ? {} : { setAside }),
    ...(restart === null ? {} : { restart }),
    ...(unhealed ? { unhealed } : {}),
    ...(settingAside === null ? {} : { settingAside }),
  }
  return `${JSON.stringify(shown, null, 2)}\n`
}

/** Reads `conclave.json`. Returns `null` if there is none. Throws `DIR_FORMAT`. */
export async function readIdentity(path: string): Promise<DirectoryIdentity | null> {
  let text: string
  try {
    text = await readFile(join(path, identityName), 'utf8')
  } catch (error) {
    if (isMissing(error)) return null
    throw error
  }
  const found = parseObject(text)
  const { formatVersion, peerId, ensembleId = 0 } = found ?? {}
  const { isSuperseded = false, unhealed = false, settingAside = null } = found ?? {}
  const { directoryId = null, hasSeenData = false, switchingFrom = null } = found ?? {}
  const { switchingTo = null, setAside = null } = found ?? {}
  const formats: readonly unknown[] = Object.values(directoryFormats)
  if (Number.isSafeInteger(formatVersion) && !formats.includes(formatVersion)) {
    throw new CoordinationError(
      'DIR_FORMAT',
      `${path} has format ${String(formatVersion)}, this version of Conclave reads ${formats.join(' and ')}: run the version that wrote it, or a newer one`,
      { path },
    )
  }
  const isValid =
    Number.isSafeInteger(formatVersion) &&
    Number.isSafeInteger(peerId) &&
    Number.isSafeInteger(ensembleId) &&
    typeof unhealed === 'boolean' &&
    typeof isSuperseded === 'boolean' &&
    typeof hasSeenData === 'boolean' &&
    isNullOrLike(directoryId, /^[0-9a-f]{32}$/) &&
    isNullOrLike(switchingFrom, keptPattern) &&
    isNullOrLike(switchingTo, keptPattern) &&
    isNullOrLike(setAside, keptPattern) &&
    (settingAside === null || isSettingAside(settingAside))
  if (!isValid) {
    throw new CoordinationError(
      'DIR_FORMAT',
      `${join(path, identityName)} cannot be read: restore it from a backup, or move ${path} away so that this peer starts with an empty directory`,
      { path },
    )
  }
  return {
    formatVersion: formatVersion as number,
    peerId: peerId as number,
    ensembleId: ensembleId as number,
    directoryId,
    hasSeenData,
    isSuperseded,
    switchingFrom,
    switchingTo,
    setAside,
    restart: restartIn(found?.['restart']),
    unhealed,
    settingAside: settingAside as SettingAside | null,
  }
}

/** Parses a `RestartNote`. An invalid note is ignored, since it is only informational. */
function restartIn(value: unknown): RestartNote | null {
  const { atMs, message } = Object(value) as Record<string, unknown>
  return typeof atMs === 'number' && typeof message === 'string' ? { atMs, message } : null
}

function isNullOrLike(value: unknown, pattern: RegExp): value is string | null {
  return value === null || (typeof value === 'string' && pattern.test(value))
}

function isSettingAside(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false
  const { reason, to } = value as Record<string, unknown>
  const isName = typeof to === 'string' && /^damaged-[\w.-]+$/.test(to)
  return typeof reason === 'string' && (to === null || isName)
}

function assertIdentity(
  identity: DirectoryIdentity,
  options: Omit<DirectoryOptions, 'clock'>,
): void {
  const { path, peerId, ensembleId = 0 } = options
  if (peerId !== 0 && identity.formatVersion === directoryFormats.bound) {
    throw new CoordinationError(
      'DIR_FOREIGN',
      `${path} belongs to a peer that uses discovery, and cannot go back to a list or to 'standalone': give the option ensemble its discovery again, or use another directory`,
      { path },
    )
  }
  if (peerId !== 0 && identity.peerId !== peerId) {
    throw new CoordinationError(
      'DIR_FOREIGN',
      `${path} belongs to peer ${identity.peerId}, not to peer ${peerId}: give each peer its own directory`,
      { path },
    )
  }
  assertEnsemble(path, identity.ensembleId, ensembleId)
}

/** Throws `DIR_FOREIGN` if both ids are known and differ. */
export function assertEnsemble(path: string, found: EnsembleId, expected: EnsembleId): void {
  if (found === expected || found === 0 || expected === 0) return
  throw new CoordinationError(
    'DIR_FOREIGN',
    `${path} belongs to ensemble ${found}, not to ensemble ${expected}: use the directory that this peer has in its ensemble, or an empty one`,
    { path },
  )
}
