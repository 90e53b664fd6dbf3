/**
 * Opens a peer's store: its write-ahead log and its snapshot, in one locked directory. The log holds pages (batches of
 * txns), and the snapshot holds the state as of the end of one page. The log is opened first, because it records which
 * LevelDB database is the current snapshot.
 *
 * A corrupt snapshot is given up if the log is complete. Any other corrupt store is quarantined (moved to another folder)
 * and replaced by an empty one, which a leader then refills, or "heals". System errors (permissions, a full or
 * unresponsive disk) are not corruption: opening fails with `STORAGE_FAILED`, and nothing is changed.
 *
 * A peer either has a fixed server id from a static member list, or uses discovery. With discovery, the peer is
 * identified by a random directory id, and the ensemble assigns ("binds") a server id to that directory.
 *
 * Invariants: the snapshot is never ahead of the log (Z17). A replacement store reports the corruption until it is
 * healed, so that lost data is not mistaken for an empty tree (Z19, ZOOKEEPER-2325). The log ensures that epochs never
 * decrease (Z2), that pages have no gaps (Z5), and that acknowledged records are durable (Z12).
 */
import { join } from 'node:path'
import {
  assert,
  CoordinationError,
  InvariantError,
  messageOf,
  type DirectoryId,
  type DirectoryMark,
  type EnsembleId,
  type FormationOptions,
  type PageCodec,
  type PageEnd,
  type PeerId,
  type RecoveredState,
  type WatchRecord,
} from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import { finishQuarantine, forgetCorruption, quarantine } from './quarantine.ts'
import {
  assertEnsemble,
  directoryFormats,
  openDirectory,
  type Directory,
  type DirectoryIdentity,
  type RestartNote,
} from '../directory/directory.ts'
import { deleteHeadWatch, readHeadWatch, writeHeadWatch } from '../directory/head-watch.ts'
import { HintWriter } from '../directory/hints.ts'
import type { ProcessDescription } from '../directory/former-owner.ts'
import { hasStore } from '../directory/store-switch.ts'
import { pooledFiles, type Files } from '../files/files.ts'
import {
  createLevelSnapshot,
  firstSnapshotName,
  LevelSnapshot,
  removeOtherSnapshots,
} from '../snapshot/level-snapshot.ts'
import type { Log, LogListener } from '../wal/log.ts'
import { CorruptionError, type Snapshot, type SnapshotSink } from '../snapshot/snapshot.ts'
import type { ReaderThreads } from '../snapshot/thread-reader.ts'
import { recoverStore } from './recovered-store.ts'
import { corruptSnapshotName, isComplete, resetSnapshot } from './replayed-log.ts'
import { StoreLog, type DirectoryNote } from './store-log.ts'
import { openWriteAheadLog, type LogLimits } from '../wal/write-ahead-log.ts'

export interface StoreOptions<T> {
  /** The directory of the store. Created if it is missing; locked until `close`. */
  readonly dir: string
  /** The server id from the static member list, or 0 if the peer uses discovery. */
  readonly peerId: PeerId
  /** Only with discovery: the directory id to store, if the directory has none yet. */
  readonly newDirectoryId?: DirectoryId | undefined
  /** Rejects the directory of another ensemble. */
  readonly ensembleId?: EnsembleId
  readonly codec: PageCodec
  /** Creates a builder that turns the snapshot's records into a replica (`T`), the in-memory state. */
  readonly sinkFactory: () => SnapshotSink<T>
  readonly emptyReplica: () => T
  /** Returns the log position up to which a replica has applied txns. */
  readonly endOf: (replica: T) => PageEnd
  readonly listener: LogListener
  readonly clock: Clock
  /** Writes the log's files. Default: a thread of the log's own. */
  readonly files?: Files
  /** Default: snapshots of every size are read in this thread. */
  readonly readerThreads?: ReaderThreads
  readonly limits?: Partial<LogLimits>
  /** The largest log that replaces a corrupt snapshot. Its pages are in memory until they are committed. Default: any. */
  readonly maxReplayedBytes?: number
  /** Receives a notice for the operator if that happens. */
  readonly onReplay?: (message: string) => void
}

/** The persistent discovery metadata of a data directory. */
export type StoredIdentity = Pick<
  FormationOptions,
  'directoryId' | 'listedId' | 'hasSetAside' | DirectoryMark
>

export interface Store<T> {
  /** `null` if the store was never opened with discovery. */
  readonly identity: StoredIdentity | null
  /** Durably sets a flag in the directory's metadata. */
  mark(mark: DirectoryMark): Promise<void>
  /** Stores, in the background, what the peer has observed of its archive's head. */
  noteWatch(record: WatchRecord): void
  /** Resolves once not even a power failure can bring those records back. */
  deleteWatch(): Promise<void>
  readWatch(): Promise<WatchRecord | undefined>
  readonly log: Log
  readonly snapshot: Snapshot<T>
  readonly recovered: RecoveredState<T>
  /** True if the process that had this store before has certainly ended, and did not close it. */
  readonly followsCrash: boolean
  /** Identifies the crashed process (pid, host, start time). Empty unless `followsCrash`. */
  readonly crashedOwners: readonly ProcessDescription[]
  /** Makes all appends durable, marks the end of the log, unlocks the directory. Idempotent. */
  close(): Promise<void>
}

/** A data directory that is locked, with its log and snapshot closed. */
export interface LockedDirectory {
  readonly path: string
  readonly identity: DirectoryIdentity
}

/** A store on disk. The recovery of a lost ensemble can replace its files, using `closeAfter`. */
export interface DiskStore<T> extends Store<T> {
  /** A notice for the operator if an automatic recovery created this store, otherwise `null`. */
  readonly restart: RestartNote | null
  /** Replaces `restart` durably. */
  noteRestart(restart: RestartNote): Promise<void>
  /** Like `close`, but runs `work` before it unlocks the directory, so that no peer opens it in between. */
  closeAfter<R>(work: (directory: LockedDirectory) => Promise<R>): Promise<R>
}

/**
 * Opens the store in a directory, or creates one. Everything in `recovered` is durable. Rejects with
 * `DIR_LOCKED`, `DIR_FOREIGN`, `DIR_FORMAT` or `STORAGE_FAILED`, but never because of corruption.
 */
export async function openStore<T>(options: StoreOptions<T>): Promise<DiskStore<T>> {
  const path = options.dir
  try {
    const { peerId, newDirectoryId, ensembleId = 0, clock } = options
    const directory = await openDirectory({ path, peerId, newDirectoryId, ensembleId, clock })
    try {
      return await openLocked(directory, options)
    } catch (error) {
      await directory.close()
      throw error
    }
  } catch (error) {
    throw asCoordinationError(path, error)
  }
}

/** Opens the store, or replaces it if it is corrupt. Also finishes a quarantine that a crash has interrupted. */
async function openLocked<T>(
  directory: Directory,
  options: StoreOptions<T>,
): Promise<DiskStore<T>> {
  const { settingAside: pendingQuarantine } = directory.identity
  if (pendingQuarantine !== null) {
    await finishQuarantine(directory)
    return openReplacement(directory, options, pendingQuarantine.reason)
  }
  try {
    return await openParts(directory, options)
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    await quarantine(directory, error.message, options.clock)
    return openReplacement(directory, options, error.message)
  }
}

/** Creates an empty store in place of a quarantined one, and marks the quarantine as finished. */
async function openReplacement<T>(
  directory: Directory,
  options: StoreOptions<T>,
  damaged: string,
): Promise<DiskStore<T>> {
  const store = await openParts(directory, options, damaged)
  try {
    await forgetCorruption(directory)
  } catch (error) {
    await store.close()
    throw error
  }
  return store
}

/**
 * Opens the log and the snapshot, or creates them. `damaged` is the reason to record in a new log that replaces a
 * quarantined one. Throws `CorruptionError`.
 */
async function openParts<T>(
  directory: Directory,
  options: StoreOptions<T>,
  damaged?: string,
): Promise<DiskStore<T>> {
  const logPath = join(directory.path, 'log')
  const snapshotPath = join(directory.path, 'snapshot')
  const hasSnapshot = (await pooledFiles.list(directory.path)).includes('snapshot')
  const hasLog = (await pooledFiles.list(logPath)).length > 0
  // The snapshot is created before the log that names it. So if there is a log, there must be a snapshot.
  if (!hasSnapshot && !hasLog) await createLevelSnapshot(snapshotPath)

  let log: StoreLog | undefined
  let snapshot: LevelSnapshot<T> | undefined
  try {
    log = await openLog(directory, options, damaged)
    const found = log.recovered.configuration?.ensembleId ?? 0
    assertEnsemble(directory.path, found, options.ensembleId ?? 0)
    // The log and `conclave.json` must name the same ensemble, with one exception. With discovery, a peer without data
    // may switch ensembles, and may have crashed after updating the log but before updating `conclave.json`.
    const { formatVersion, ensembleId } = directory.identity
    const maySwitchEnsemble =
      formatVersion === directoryFormats.bound && log.recovered.currentEpoch === 0
    if (!maySwitchEnsemble) assertEnsemble(directory.path, found, ensembleId)
    await updateIdentity(directory, {
      ensembleId: found,
      ...(log.recovered.damaged === null ? { unhealed: false } : {}),
    })

    const name = log.recovered.snapshotDirectory ?? firstSnapshotName
    const loaded = await loadOrReplay(directory, name, log, options)
    snapshot = loaded.snapshot
    const recovered = await recoverStore(
      log,
      loaded.replica,
      options,
      directory.identity.ensembleId,
    )
    // Clean up only after the snapshot is verified, so that a corrupt store is quarantined with all its files.
    await removeOtherSnapshots(snapshotPath, name)
    log.follow(snapshot)
    // Automatic recovery must know whether the store that an earlier recovery replaced still exists.
    const hasSetAside = await hasStore(directory.path, directory.identity.setAside)
    const recoveryFacts = hasSetAside ? { hasSetAside } : {}
    return new OpenStore(directory, { log, snapshot, recovered }, recoveryFacts)
  } catch (error) {
    // Close all files, since the caller may quarantine the store.
    await log?.close()
    await snapshot?.close()
    throw error
  }
}

interface LoadedSnapshot<T> {
  readonly snapshot: LevelSnapshot<T>
  /** `null` before the first checkpoint. */
  readonly replica: T | null
}

/** Loads the snapshot, or an empty one if it is corrupt and the log can replace it. Throws `CorruptionError`. */
async function loadOrReplay<T>(
  directory: Directory,
  name: string,
  { recovered }: Log,
  options: StoreOptions<T>,
): Promise<LoadedSnapshot<T>> {
  let end: PageEnd | undefined
  try {
    return await load(directory, name, options, (snapshot) => (end = snapshot.readEnd()))
  } catch (error) {
    const fits = recovered.pageBytes <= (options.maxReplayedBytes ?? Infinity)
    if (!(error instanceof CorruptionError && isComplete(recovered, end) && fits)) throw error
    await resetSnapshot(directory.path)
    options.onReplay?.(
      `this peer has found its snapshot corrupt, and replays its log instead, which has all writes. No data is lost, and you can delete ${join(directory.path, corruptSnapshotName)}. The cause: ${error.message}`,
    )
    return load(directory, name, options)
  }
}

async function load<T>(
  directory: Directory,
  name: string,
  { sinkFactory, readerThreads }: StoreOptions<T>,
  onOpened?: (snapshot: LevelSnapshot<T>) => void,
): Promise<LoadedSnapshot<T>> {
  const snapshot = await LevelSnapshot.open({
    directory: join(directory.path, 'snapshot'),
    name,
    createSink: sinkFactory,
    place: directory,
    ...(readerThreads === undefined ? {} : { readerThreads }),
  })
  try {
    onOpened?.(snapshot)
    return { snapshot, replica: await snapshot.load() }
  } catch (error) {
    await snapshot.close()
    throw error
  }
}

function openLog<T>(
  directory: Directory,
  options: StoreOptions<T>,
  damaged: string | undefined,
): Promise<StoreLog> {
  const note = (about: DirectoryNote): Promise<void> => updateIdentity(directory, about)
  return StoreLog.open(options.listener, note, (listener) =>
    openWriteAheadLog({
      directory: join(directory.path, 'log'),
      peerId: directory.identity.peerId,
      codec: options.codec,
      listener,
      clock: options.clock,
      mustExist: damaged === undefined && directory.identity.ensembleId !== 0,
      snapshotDirectory: firstSnapshotName,
      place: directory,
      ...(options.files === undefined ? {} : { files: options.files }),
      ...(options.limits === undefined ? {} : { limits: options.limits }),
      ...(damaged === undefined ? {} : { damaged }),
    }),
  )
}

/** Updates `conclave.json` if the log has a new ensemble id, or shows that the store is healed. */
async function updateIdentity(directory: Directory, { ensembleId = 0, unhealed }: DirectoryNote) {
  const { identity } = directory
  const isKnown = ensembleId === 0 || ensembleId === identity.ensembleId
  const isHealed = unhealed === false && identity.unhealed
  if (isKnown && !isHealed) return
  await directory.change({
    ...(isKnown ? {} : { ensembleId }),
    ...(isHealed ? { unhealed: false } : {}),
  })
}

class OpenStore<T> implements DiskStore<T> {
  readonly log: Log
  readonly snapshot: Snapshot<T>
  readonly recovered: RecoveredState<T>
  readonly followsCrash: boolean
  readonly #directory: Directory
  /** The part of the identity that is not in `conclave.json`. */
  readonly #recoveryFacts: Partial<StoredIdentity>
  readonly #watches = new HintWriter<WatchRecord>((record) =>
    writeHeadWatch(this.#directory, record),
  )
  #closed: Promise<void> | null = null

  constructor(
    directory: Directory,
    { log, snapshot, recovered }: Pick<Store<T>, 'log' | 'snapshot' | 'recovered'>,
    recoveryFacts: Partial<StoredIdentity>,
  ) {
    this.#recoveryFacts = recoveryFacts
    this.#directory = directory
    this.log = log
    this.snapshot = snapshot
    this.recovered = recovered
    this.followsCrash = directory.followsCrash
  }

  get crashedOwners(): readonly ProcessDescription[] {
    return this.#directory.crashedOwners
  }

  get identity(): StoredIdentity | null {
    const { directoryId, peerId, hasSeenData, isSuperseded, formatVersion } =
      this.#directory.identity
    const mayBind = formatVersion === directoryFormats.bound
    return directoryId === null
      ? null
      : {
          directoryId,
          listedId: peerId,
          hasSeenData,
          mayBind,
          isSuperseded,
          ...this.#recoveryFacts,
        }
  }

  mark(mark: DirectoryMark): Promise<void> {
    const formatVersion = directoryFormats.bound
    // `mayBind` has no field of its own. It is stored as the format version that allows bound server ids.
    return this.#directory.change(mark === 'mayBind' ? { formatVersion } : { [mark]: true })
  }

  noteWatch(record: WatchRecord): void {
    if (this.#closed === null) this.#watches.note(record)
  }

  deleteWatch(): Promise<void> {
    return this.#watches.interpose(() => deleteHeadWatch(this.#directory))
  }

  readWatch(): Promise<WatchRecord | undefined> {
    return readHeadWatch(this.#directory)
  }

  get restart(): RestartNote | null {
    return this.#directory.identity.restart
  }

  noteRestart(restart: RestartNote): Promise<void> {
    return this.#directory.change({ restart })
  }

  close(): Promise<void> {
    this.#closed ??= this.#close(() => Promise.resolve())
    return this.#closed
  }

  closeAfter<R>(work: (directory: LockedDirectory) => Promise<R>): Promise<R> {
    assert(this.#closed === null, 'only an open store is replaced')
    const closing = this.#close(async () => {
      await this.#directory.changed
      this.#directory.assertInPlace()
      return work(this.#directory)
    })
    // Only this caller gets the errors of `work`. A later `close()` resolves.
    this.#closed = Promise.allSettled([closing]).then(() => undefined)
    return closing
  }

  async #close<R>(work: () => Promise<R>): Promise<R> {
    try {
      // The log first: its last write may switch the snapshot.
      await this.log.close()
      await this.#watches.written
      await this.snapshot.close()
      return await work()
    } finally {
      await this.#directory.close()
    }
  }
}

function asCoordinationError(path: string, error: unknown): unknown {
  if (error instanceof CoordinationError || error instanceof InvariantError) return error
  const message = messageOf(error)
  return new CoordinationError(
    'STORAGE_FAILED',
    `the store in ${path} cannot be opened: ${message}. Check permissions, free space and the disk, then start again`,
    { path, cause: error },
  )
}
