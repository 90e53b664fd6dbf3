/**
 * Makes the directory of a new peer from a backup. Every peer of the new ensemble restores the same file: then all of
 * them have the same history. They elect their first leader when all voters are there.
 *
 * The new directory is that of a peer which has received a snapshot from its leader. After the snapshot comes a page
 * that ends the sessions of the old ensemble and deletes their ephemerals. Otherwise an application of the old
 * ensemble could continue its session, and rely on a lock that was released, or given to others, after the backup.
 *
 * Everything follows from the file and the options, so that all peers get equal pages and the same ensemble id. The id
 * also follows from the members: peers that were restored with different lists have different quorums, and must not meet.
 * The next epoch is far above that of the backup, because the old ensemble may have continued, and each attempt begins
 * far above those before: no zxid, and so no fencing token or session id, is ever used twice.
 *
 * The store is built in the subdirectory `restoring/`, and `conclave.json` is moved last. Until then, no peer opens the
 * directory, and the next restore begins again.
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
  maxEpoch,
  messageOf,
  noSession,
  Replica,
  ReplicaBuilder,
  type Configuration,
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
import { openStore } from '../store/store.ts'
import type { BackupReader } from './backup-reader.ts'

/** The old ensemble, or the attempt before, would need this many elections to reach a zxid of the new one. */
export const epochsSkipped = 10_000

/** Limits what earlier attempts count for, so that the highest attempt still has epochs. Reached at attempt 15. */
const maxEarlierEpoch = 1_000_000

/** The highest attempt. It uses up most epochs. */
export const maxRestoreAttempt = 100

/** A page ends the sessions until it has this many txns, or this many letters in the paths of their ephemerals. */
const maxPageTxns = 1_000
const maxPageLetters = 512 * 1024

export interface RestoredStoreOptions {
  readonly dir: string
  readonly peerId: PeerId
  readonly members: readonly Member[]
  /** Distinguishes ensembles that are restored one after another; from 1 to `maxRestoreAttempt`. */
  readonly attempt: number
  /** The lowest epoch that the new ensemble may begin with. Default: 0. */
  readonly minEpoch?: number
  /** For the seed of an ensemble with discovery, whose only member is bound to a directory. */
  readonly lineage?: Required<Pick<Configuration, 'cause' | 'supersedes'>>
  /** The id and the first epoch, if a peer has chosen them. Default: they follow from the backup and the other options. */
  readonly chosen?: { readonly ensembleId: EnsembleId; readonly epoch: number } | undefined
  readonly clock: Clock
}

/** The result of a restore. */
export interface RestoredStore {
  readonly ensembleId: EnsembleId
  /** The last zxid of the new directory. */
  readonly zxid: Zxid
}

/**
 * Creates the directory. Rejects with `BAD_BACKUP`, with `DIR_FOREIGN` if the directory has data, or with
 * `STORAGE_FAILED`. Then nothing is left in it. Closes the backup.
 */
export async function restoreStore(
  backup: BackupReader,
  options: RestoredStoreOptions,
): Promise<RestoredStore> {
  const path = resolve(options.dir)
  try {
    await makeDirectory(path)
    await assertNoData(path)
    // Before the lock: from now on, no peer takes this for a new directory, whenever the restore is killed.
    await makeDirectory(join(path, restoringName))
    const lock = await takeLock(path).catch(async (error: unknown) => {
      // Fails if it belongs to another restore.
      await rmdir(join(path, restoringName)).catch(() => undefined)
      throw error
    })
    try {
      // Again, because another process may have had the lock until now.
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
  const own = [
    'lock',
    'holder.json',
    ...(names.includes(restoringName) ? [restoringName, ...parts] : []),
  ]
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
 * Removes the remains of an interrupted restore. `conclave.json` goes first, since a peer would open the directory with
 * it. `restoring/` stays, empty: without it, a peer would take the directory for a new one.
 */
async function removeRemains(path: string): Promise<void> {
  const building = join(path, restoringName)
  const inside = (await pooledFiles.list(building)).map((name) => join(restoringName, name))
  for (const name of [identityName, ...parts, ...inside]) await removeDirectory(join(path, name))
}

/** Creates the complete store of a peer. */
export async function buildStore(
  backup: BackupReader,
  { dir, peerId, members, attempt, minEpoch = 0, chosen, lineage, clock }: RestoredStoreOptions,
): Promise<RestoredStore> {
  let onAppended: (error?: unknown) => void = () => undefined
  const appended = new Promise<void>((resolve, reject) => {
    onAppended = (error) =>
      error === undefined ? resolve() : reject(isError(error) ? error : new Error(messageOf(error)))
  })
  // It can fail before it is awaited: the restore then ends with the error that came first.
  appended.catch(() => undefined)
  const newDirectoryId = members[0]?.directoryId
  const store = await openStore<Replica>({
    dir,
    peerId,
    newDirectoryId,
    codec: pageCodec,
    sinkFactory: () => new ReplicaBuilder(),
    emptyReplica: () => Replica.empty(),
    endOf: (replica) => replica.end,
    listener: {
      onSynced: () => onAppended(),
      onFailed: (error) => onAppended(error),
      onPurged: () => undefined,
    },
    clock,
    files: pooledFiles,
  })
  try {
    const replica = await install(backup, store.snapshot)
    const { last } = replica.end
    const epoch = chosen?.epoch ?? Math.max(nextEpoch(last, attempt), minEpoch)
    // Peers that begin in different epochs have different histories, and must not meet. In the plain case the id is the
    // one that older versions compute, so that their restored peers fit.
    const isPlain = epoch === epochOf(last) + epochsSkipped * attempt
    const origin = isPlain ? `${attempt}` : `${attempt}@${epoch}`
    const ensembleId =
      chosen?.ensembleId ?? ensembleIdOf(backup.sha256, members, `${origin}${newDirectoryId ?? ''}`)
    const pages = endSessions(replica, epoch, backup.header.takenMs)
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
      for (const entry of entries) packer.add(ofNoEnsemble(entry))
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
 * Removes the old configuration from the summary: the new ensemble begins with its own. As long as no page has one, a
 * peer knows that it may have been restored again, and does not count (Z19: core/src/zab/lost-stores.ts).
 */
function ofNoEnsemble(entry: DatabaseEntry): DatabaseEntry {
  const [key, value] = entry
  if (isRecordKey(key)) return entry
  const found = readEntry(key, value)
  if (found.type !== 'summary') return entry
  const change = summaryChange({ ...found.summary, configuration: null })
  return [change.key, change.value as Uint8Array]
}

/**
 * Returns the first epoch of a restored ensemble. Attempt n skips n steps. The file may be older than those of the
 * earlier attempts, and each of them may have restored a backup of the one before: so it counts from at least
 * 1 + 2 + … + (n - 1) steps.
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

/** Returns the pages that end all sessions, and delete their ephemerals. */
export function endSessions(replica: Replica, epoch: number, timeMs: number): readonly Page[] {
  const pages: Page[] = []
  const header = { timeMs, session: noSession, requestId: 0 }
  // Changes nothing, but begins the new epoch, so that the zxid rises even without sessions.
  let txns: Txn[] = [{ ...header, type: 'check', path: '/' }]
  let letters = 0
  let counter = 1
  const endPage = (): void => {
    if (txns.length === 0) return
    const previous = pages.at(-1) ?? replica.end
    const first = makeZxid(epoch, counter)
    pages.push(pageCodec.encode({ first, previous, reconfigures: false, txns }))
    counter += txns.length
    txns = []
    letters = 0
  }
  const sessions = [...replica.sessions.sessions()].sort((a, b) => a.id - b.id)
  for (const { id: closed } of sessions) {
    const paths = [...replica.sessions.ephemeralsOf(closed)].sort()
    txns.push({
      ...header,
      type: 'close-session',
      closed,
      reason: 'expired',
      paths,
    })
    letters += paths.reduce((sum, path) => sum + path.length, 0)
    if (txns.length >= maxPageTxns || letters >= maxPageLetters) endPage()
  }
  endPage()
  return pages
}
