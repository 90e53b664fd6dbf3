/**
 * Restores a backup into the data directory of a new peer. Every peer of the new ensemble restores the same file, so
 * all have the same history. They elect their first leader once all voters are up.
 *
 * The result looks like the directory of a peer that has received a snapshot from its leader. The snapshot is followed
 * by txns that expire all sessions and delete their ephemerals. Otherwise a client of the old ensemble could resume its
 * session, and rely on a lock that it lost after the backup.
 *
 * The restore is deterministic, so all peers get identical pages and the same ensemble id. The id also depends on the
 * members: peers that were restored with different member lists have different quorums, and must not connect. The first
 * epoch is far above the backup's, because the old ensemble may have kept running, and far above those of earlier
 * restore attempts. So no zxid, fencing token or session id is ever reused.
 *
 * The store is built in the subdirectory `restoring/`, and `conclave.json` is moved into place last. Until then no peer
 * opens the directory, and another restore starts from scratch.
 */
import { createHash } from 'node:crypto'
import { readdir, rmdir } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import {
  CoordinationError,
  epochOf,
  formatMembers,
  InvariantError,
  isError,
  makeZxid,
  markerTxnFor,
  maxEpoch,
  messageOf,
  noHost,
  noSession,
  Replica,
  ReplicaBuilder,
  type ArchiveMarker,
  type Configuration,
  type DirectoryId,
  type EnsembleId,
  type LogRecord,
  type Member,
  type Page,
  type PeerId,
  type Txn,
  type Zxid,
} from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import { pageCodec } from '../codec/page-codec.ts'
import { takeLock, unlock } from '../directory/directory-lock.ts'
import { identityName, restoringName, storeParts as parts } from '../directory/store-switch.ts'
import { lockFiles } from '../directory/directory-lock.ts'
import { keepOutOfGit } from '../directory/git-ignore.ts'
import { isSystemFile } from '../directory/system-files.ts'
import {
  makeDirectory,
  pooledFiles,
  removeDirectory,
  rename,
  syncDirectory,
} from '../files/files.ts'
import type { DatabaseEntry } from '../snapshot/database.ts'
import { isRecordKey, readEntry, summaryChange } from '../snapshot/keyspace.ts'
import type { Snapshot } from '../snapshot/snapshot.ts'
import { ChunkPacker, TransferError } from '../snapshot/snapshot-transfer.ts'
import { openStore, type Store } from '../store/store.ts'
import type { LogListener } from '../wal/log.ts'
import type { BackupReader } from './backup-reader.ts'
import { epochsSkipped } from './epochs-skipped.ts'

/** Caps the epochs reserved for earlier attempts, so that the last attempt still fits. Reached at attempt 15. */
const maxEarlierEpoch = 1_000_000

/** The highest attempt number. Its first epoch is already close to `maxEpoch`. */
export const maxRestoreAttempt = 100

/** Limits of one page of session expiries: the number of txns, and the total length of the ephemerals' paths. */
const maxPageTxns = 1_000
const maxPagePathLength = 512 * 1024

/** The ensemble that a restored store begins. */
export interface SeedOfStore {
  readonly members: readonly Member[]
  /** Distinguishes ensembles that are restored one after another; from 1 to `maxRestoreAttempt`. */
  readonly attempt: number
  /** The lowest epoch that the new ensemble may begin with. Default: 0. */
  readonly minEpoch?: number
  /** With discovery: why, and from which ensembles, the new ensemble was recovered. Its only member is this peer. */
  readonly lineage?: Required<Pick<Configuration, 'cause' | 'supersedes'>>
  /**
   * The ensemble id, the first epoch and the archive's marker, if a peer has chosen them. Default: derived from the
   * backup and the other options.
   */
  readonly chosen?:
    | { readonly ensembleId: EnsembleId; readonly epoch: number; readonly marker?: ArchiveMarker }
    | undefined
}

export interface RestoredStoreOptions extends SeedOfStore {
  readonly dir: string
  readonly peerId: PeerId
  readonly clock: Clock
}

/** The result of a restore. */
export interface RestoredStore {
  readonly ensembleId: EnsembleId
  /** The last zxid of the new directory. */
  readonly zxid: Zxid
}

/**
 * Restores the backup into `options.dir`, and closes the backup. Rejects with `BAD_BACKUP`, with `DIR_FOREIGN` if the
 * directory has data, or with `STORAGE_FAILED`. A failed restore removes what it has written.
 */
export async function restoreStore(
  backup: BackupReader,
  options: RestoredStoreOptions,
): Promise<RestoredStore> {
  const path = resolve(options.dir)
  try {
    await makeDirectory(path)
    await assertNoData(path)
    // Create `restoring/` before locking, so that no peer mistakes the directory for a new one if the restore is
    // killed.
    await makeDirectory(join(path, restoringName))
    const lock = await takeLock(path).catch(async (error: unknown) => {
      // `rmdir` fails if a concurrent restore has files in the folder.
      await rmdir(join(path, restoringName)).catch(() => undefined)
      throw error
    })
    try {
      // Check again: another process may have held the lock until now.
      await assertNoData(path)
      return await restoreLocked(backup, { ...options, dir: path })
    } finally {
      await unlock(path, lock)
    }
  } catch (error) {
    throw asCoordinationError(path, error)
  } finally {
    await backup.close()
  }
}

async function restoreLocked(
  backup: BackupReader,
  options: RestoredStoreOptions,
): Promise<RestoredStore> {
  const path = options.dir
  const building = join(path, restoringName)
  try {
    await removeRemains(path)
    const restored = await buildStore(backup, { ...options, dir: building })
    for (const name of [...parts, identityName]) {
      await rename(join(building, name), join(path, name))
      await syncDirectory(path)
    }
    await keepOutOfGit(path)
    // The directory is complete. Remains in `restoring/` do no harm.
    await removeDirectory(building).catch(() => undefined)
    return restored
  } catch (error) {
    // If removing fails too, `restoring/` stays, and no peer opens the directory.
    await removeRemains(path)
      .then(() => removeDirectory(building))
      .catch(() => undefined)
    throw error
  }
}

function asCoordinationError(path: string, error: unknown): unknown {
  if (error instanceof CoordinationError || error instanceof InvariantError) return error
  return new CoordinationError(
    'STORAGE_FAILED',
    `the backup cannot be restored into ${path}: ${messageOf(error)}. Check permissions, free space and the disk, then restore again`,
    { path, cause: error },
  )
}

/** Throws unless the directory is empty, or has only the remains of a restore. */
async function assertNoData(path: string): Promise<void> {
  const names = (await readdir(path)).filter((name) => !isSystemFile(name))
  const own = [...lockFiles, ...(names.includes(restoringName) ? [restoringName, ...parts] : [])]
  const found = names.find((name) => !own.includes(name))
  if (found === undefined) return
  const what = found === identityName ? 'has the data of a peer' : `contains ${found}`
  throw new CoordinationError(
    'DIR_FOREIGN',
    `${path} ${what}, and a restore never overwrites data: use an empty or a new directory, or move this one away first`,
    { path },
  )
}

/**
 * Removes the leftovers of an interrupted restore. `conclave.json` is removed first, because it lets a peer open the
 * directory. An empty `restoring/` stays, so that no peer mistakes the directory for a new one.
 */
async function removeRemains(path: string): Promise<void> {
  const building = join(path, restoringName)
  const inside = (await pooledFiles.list(building)).map((name) => join(restoringName, name))
  for (const name of [identityName, ...parts, ...inside]) await removeDirectory(join(path, name))
}

/** Creates a complete store in `dir`, and closes it. */
export function buildStore(
  backup: BackupReader,
  options: RestoredStoreOptions,
): Promise<RestoredStore> {
  const { dir, peerId, clock } = options
  return fillStore(backup, options, (listener, newDirectoryId) =>
    openStore<Replica>({
      dir,
      peerId,
      newDirectoryId,
      codec: pageCodec,
      sinkFactory: () => new ReplicaBuilder(),
      emptyReplica: () => Replica.empty(),
      endOf: (replica) => replica.end,
      listener,
      clock,
      files: pooledFiles,
    }),
  )
}

/**
 * Fills the new store that `open` returns: installs the backup as its snapshot, then writes one append with the new epoch,
 * the new configuration, and pages (batches of txns) that expire the old sessions.
 */
export async function fillStore(
  backup: BackupReader,
  { members, attempt, minEpoch = 0, chosen, lineage }: SeedOfStore,
  open: (listener: LogListener, newDirectoryId: DirectoryId | undefined) => Promise<Store<Replica>>,
): Promise<RestoredStore> {
  let onAppended: (error?: unknown) => void = () => undefined
  const appended = new Promise<void>((resolve, reject) => {
    onAppended = (error) =>
      error === undefined ? resolve() : reject(isError(error) ? error : new Error(messageOf(error)))
  })
  // Avoid an unhandled rejection if the log fails before this is awaited. The restore reports the first error.
  appended.catch(() => undefined)
  const newDirectoryId = members[0]?.directoryId
  const listener: LogListener = {
    onSynced: () => onAppended(),
    onFailed: (error) => onAppended(error),
    onPurged: () => undefined,
  }
  const store = await open(listener, newDirectoryId)
  try {
    const replica = await install(backup, store.snapshot)
    const { last } = replica.end
    const epoch = chosen?.epoch ?? Math.max(nextEpoch(last, attempt), minEpoch)
    // Peers that start in different epochs have different histories, so the epoch is part of the ensemble id. The
    // default epoch is left out, so that the id matches that of peers restored by older versions.
    const isDefaultEpoch = epoch === epochOf(last) + epochsSkipped * attempt
    const origin = isDefaultEpoch ? `${attempt}` : `${attempt}@${epoch}`
    const ensembleId =
      chosen?.ensembleId ?? ensembleIdOf(backup.sha256, members, `${origin}${newDirectoryId ?? ''}`)
    const pages = endSessions(replica, epoch, backup.header.takenMs, chosen?.marker)
    const records: LogRecord[] = [
      { type: 'accepted-epoch', epoch, leader: 0 },
      { type: 'snapshot-installed', at: replica.end },
      { type: 'configuration', configuration: { ensembleId, version: 1, members, ...lineage } },
      ...pages.map((page) => ({ type: 'page' as const, page })),
      { type: 'current-epoch', epoch },
    ]
    store.log.append(1, records)
    await appended
    return { ensembleId, zxid: pages.at(-1)?.last ?? replica.end.last }
  } finally {
    await store.close()
  }
}

/** Writes the backup into the snapshot, reads it back, and checks it by its digest. */
async function install(backup: BackupReader, snapshot: Snapshot<Replica>): Promise<Replica> {
  const installer = await snapshot.beginInstall()
  try {
    const packer = new ChunkPacker()
    for await (const entries of backup.entries()) {
      for (const entry of entries) packer.add(withoutConfiguration(entry))
      while (packer.isFull) await installer.write(packer.take(false).bytes)
    }
    for (let isLast = false; !isLast;) {
      const { bytes, last } = packer.take(true)
      await installer.write(bytes)
      isLast = last
    }
    return await installer.finish()
  } catch (error) {
    await installer.discard()
    if (!(error instanceof TransferError)) throw error
    const message = `the backup is corrupt: ${error.message}. Use another one`
    throw new CoordinationError('BAD_BACKUP', message, { cause: error })
  }
}

/**
 * Removes the old configuration from the snapshot's summary, since the new ensemble has its own. This also marks the
 * store as freshly restored. Its peer may have been restored before and have lost acknowledged writes, so it does not
 * count in ordinary quorums until a page contains a configuration (Z19: core/src/zab/lost-stores.ts).
 */
function withoutConfiguration(entry: DatabaseEntry): DatabaseEntry {
  const [key, value] = entry
  if (isRecordKey(key)) return entry
  const found = readEntry(key, value)
  if (found.type !== 'summary') return entry
  const change = summaryChange({ ...found.summary, configuration: null })
  return [change.key, change.value as Uint8Array]
}

/**
 * Returns the first epoch of a restored ensemble. Attempt n adds n × `epochsSkipped` to the backup's epoch. Each
 * earlier attempt may have restored a backup of its predecessor, and this file may be older than theirs, so the base is
 * at least (1 + 2 + … + (n - 1)) × `epochsSkipped`. For a backup from epoch 7, attempts 1, 2 and 3 start at 10,007,
 * 30,000 and 60,000.
 */
function nextEpoch(last: Zxid, attempt: number): number {
  const earlier = Math.min((epochsSkipped * attempt * (attempt - 1)) / 2, maxEarlierEpoch)
  const skipped = epochsSkipped * attempt
  const epoch = Math.max(epochOf(last), earlier) + skipped
  if (epoch < maxEpoch) return epoch
  throw new CoordinationError(
    'LIMIT_EXCEEDED',
    `the backup is from epoch ${epochOf(last)}, and attempt ${attempt} continues ${skipped} epochs later, but ${maxEpoch} is the last one: move the data with dump() and load(), and reset the fencing tokens in your database`,
  )
}

/** Returns the id that every peer restored with the same file and options gets: an integer from 1 to 2^53 - 1. */
function ensembleIdOf(sha256: Buffer, members: readonly Member[], origin: string): EnsembleId {
  const seed = Buffer.concat([sha256, Buffer.from(` ${origin} ${formatMembers(members)}`)])
  const hashed = createHash('sha256').update(seed).digest()
  return Math.max(1, (hashed.readUInt32BE(0) % 2 ** 21) * 2 ** 32 + hashed.readUInt32BE(4))
}

/**
 * Returns the pages that end all sessions, and delete their ephemerals. The first one writes the marker, if any. If that has a
 * grace, the sessions only lose their hosts, and a leader expires them.
 */
export function endSessions(
  replica: Replica,
  epoch: number,
  timeMs: number,
  marker?: ArchiveMarker,
): readonly Page[] {
  const pages: Page[] = []
  const header = { timeMs, session: noSession, requestId: 0 }
  // Changes nothing, but begins the new epoch, so that the zxid rises even without sessions.
  let txns: Txn[] = [{ ...header, type: 'check', path: '/' }]
  if (marker !== undefined) txns.push({ ...header, ...markerTxnFor(replica.tree, marker) })
  let pathLength = 0
  let counter = 1
  const endPage = (): void => {
    if (txns.length === 0) return
    const previous = pages.at(-1) ?? replica.end
    const first = makeZxid(epoch, counter)
    pages.push(pageCodec.encode({ first, previous, reconfigures: false, txns }))
    counter += txns.length
    txns = []
    pathLength = 0
  }
  const sessions = [...replica.sessions.sessions()].sort((a, b) => a.id - b.id)
  for (const { id: closed } of sessions) {
    if (marker?.graceMs === undefined) {
      const paths = [...replica.sessions.ephemeralsOf(closed)].sort()
      txns.push({ ...header, type: 'close-session', closed, reason: 'expired', paths })
      pathLength += paths.reduce((sum, path) => sum + path.length, 0)
    } else txns.push({ ...header, type: 'move-session', moved: closed, host: noHost })
    if (txns.length >= maxPageTxns || pathLength >= maxPagePathLength) endPage()
  }
  endPage()
  return pages
}
