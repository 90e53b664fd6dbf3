/**
 * Read-only access to the data directory of a stopped peer. It holds the directory lock meanwhile, and modifies only
 * the lock's own files.
 *
 * LevelDB cannot open a database without writing to it. The snapshot is therefore opened in a temporary directory, with
 * symlinks to the tables, which are immutable, and copies of the other files, which are small. If the system has no
 * usable temporary directory, as in a container with a read-only root, the copy is in the data directory until `close`.
 */
import { copyFile, mkdir, mkdtemp, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import {
  configPath,
  CoordinationError,
  isBound,
  memberWith,
  Replica,
  ReplicaBuilder,
  samePageEnd,
  zeroZxid,
  type ApplyObserver,
  type Configuration,
  type Page,
  type PageEnd,
  type PeerId,
  type Zxid,
} from '@conclave/core/internal'
import { pageCodec } from '../codec/page-codec.ts'
import { releaseLock, takeLock } from '../directory/directory-lock.ts'
import { readIdentity, type DirectoryIdentity } from '../directory/directory.ts'
import { pooledFiles } from '../files/files.ts'
import { findDatabase } from '../snapshot/level-rebuild.ts'
import { firstSnapshotName, LevelSnapshot } from '../snapshot/level-snapshot.ts'
import { CorruptionError } from '../snapshot/snapshot.ts'
import { recoverStore } from '../store/recovered-store.ts'
import type { NamingLog } from '../store/store-log.ts'
import { readPages } from '../wal/page-reader.ts'
import { recoveredOf } from '../wal/recovered-log.ts'
import { recoverSegments, type RecoveredSegments } from '../wal/recovery.ts'

/** The folder for the copy in the data directory. The name is fixed, so that the copies of killed processes do not pile up. */
const copyName = '.snapshot-copy'

/** A no-op observer: a stopped peer has no sessions to notify. */
const noObserver: ApplyObserver = {
  onApplying: () => false,
  onChanged: () => undefined,
  onApplied: () => undefined,
}

export function applyPage(replica: Replica, page: Page): void {
  replica.apply(page, pageCodec.decode(page), noObserver)
}

export type StoppedLog = Pick<NamingLog, 'recovered' | 'read'>

/** A configuration found in the log, and the end of the page that contains it. */
interface LoggedConfiguration {
  readonly configuration: Configuration
  readonly at: PageEnd
}

/** The state of a stopped peer, with every page of its log applied. */
export interface StoppedState {
  readonly replica: Replica
  /** The configuration in force; `null` before founding. */
  readonly configuration: Configuration | null
  /** A copy of the snapshot, at the last checkpoint. */
  readonly snapshot: LevelSnapshot<Replica>
}

export class StoppedStore {
  readonly path: string
  readonly identity: DirectoryIdentity
  readonly #release: () => Promise<void>
  /** The configurations in the pages of the log, in their order. */
  readonly #logged: LoggedConfiguration[] = []
  #copy: string | undefined
  #snapshot: LevelSnapshot<Replica> | undefined

  /** The caller has the lock, and `release` frees it. */
  constructor(path: string, identity: DirectoryIdentity, release = () => Promise.resolve()) {
    this.path = path
    this.identity = identity
    this.#release = release
  }

  /**
   * Locks the directory. Rejects with `DIR_LOCKED` while a peer uses it, and with `DIR_FOREIGN` if it is not a data
   * directory.
   */
  static async open(dir: string): Promise<StoppedStore> {
    const path = resolve(dir)
    if ((await readIdentity(path)) === null) throw noPeerIn(path)
    const lock = await takeLock(path)
    try {
      // Read again: the peer may have changed the file before we got the lock.
      const identity = await readIdentity(path)
      if (identity === null) throw noPeerIn(path)
      return new StoppedStore(path, identity, () => releaseLock(lock))
    } catch (error) {
      await releaseLock(lock)
      throw error
    }
  }

  /** Returns the peer's server id: with discovery from `configuration`, otherwise from `conclave.json`. */
  peerIdIn(configuration: Configuration | null): PeerId {
    const { directoryId, peerId } = this.identity
    if (directoryId === null || !isBound(configuration)) return peerId
    return memberWith(configuration, directoryId)?.id ?? 0
  }

  /**
   * Reads and verifies the whole log. Throws `CorruptionError` if the log is corrupt or missing, or if it replaces a
   * corrupt log and no leader has refilled it yet. These checks keep a stale or empty tree from passing for the peer's
   * complete data.
   */
  async readLog(): Promise<RecoveredSegments> {
    const { settingAside, switchingFrom, ensembleId } = this.identity
    if (switchingFrom !== null) {
      const message = `the recovery of ${this.path} was interrupted: start its peer, which completes it`
      throw new CoordinationError('DIR_FOREIGN', message, { path: this.path })
    }
    if (settingAside !== null) {
      throw new CorruptionError(
        `it is being quarantined, because it was corrupt: ${settingAside.reason}`,
      )
    }
    const found = await recoverSegments({
      directory: join(this.path, 'log'),
      peerId: this.identity.peerId,
      codec: { ...pageCodec, parse: (bytes) => this.#recordConfiguration(pageCodec.parse(bytes)) },
      files: pooledFiles,
    })
    if (found.segments.length === 0 && ensembleId !== 0) {
      throw new CorruptionError('there is no log, but there was one')
    }
    const { damaged } = found.state
    if (damaged === null) return found
    throw new CorruptionError(
      `it replaces a corrupt store, and no leader has healed it yet: ${damaged}`,
    )
  }

  /**
   * Returns the current configuration, or `null` before the ensemble was founded. That is the newer of the last one
   * recorded as committed and the last one in a page (a batch of txns). Does not load the snapshot.
   */
  configurationIn(found: RecoveredSegments): Configuration | null {
    const settled = found.state.configurations.at(-1)?.configuration ?? null
    const last = this.#lastLogged(found)?.configuration ?? null
    return (last?.version ?? 0) > (settled?.version ?? 0) ? last : settled
  }

  /**
   * Returns the zxid of the txn that set the current configuration; zero before founding. If the log no longer has that
   * txn, reads the znode `/zookeeper/config` from the snapshot.
   */
  async configurationZxidIn(found: RecoveredSegments): Promise<Zxid> {
    const configuration = this.configurationIn(found)
    if (configuration === null) return zeroZxid
    const last = this.#lastLogged(found)
    if (last?.configuration.version === configuration.version) return last.at.last
    const snapshot = await this.openSnapshot(found.state.snapshotDirectory)
    return (await snapshot.find(configPath))?.mzxid ?? zeroZxid
  }

  #lastLogged({ index }: RecoveredSegments): LoggedConfiguration | undefined {
    const ends = index.ends()
    // Skip the configurations of pages that were truncated.
    return this.#logged.findLast(({ at }) => ends.some((end) => samePageEnd(end, at)))
  }

  /** Collects the configuration in a page, if any, while `readLog` parses the pages. */
  #recordConfiguration(page: Page): Page {
    const txn = page.reconfigures ? pageCodec.decode(page).at(-1) : undefined
    if (txn?.type === 'configure') {
      const { configuration } = txn
      this.#logged.push({ configuration, at: { last: page.last, crc: page.crc } })
    }
    return page
  }

  /** Returns the log that `readLog` has found. */
  logOf({ state, index }: RecoveredSegments): StoppedLog {
    const directory = join(this.path, 'log')
    const source = { directory, codec: pageCodec, files: pooledFiles, index }
    return {
      recovered: recoveredOf(state, index.start, index.ends(), index.bytes),
      read: (after, maxBytes) => readPages(source, after, maxBytes),
    }
  }

  /** Loads the snapshot, checks it by its digest, and applies the pages after it. Throws `CorruptionError`. */
  async load(found: RecoveredSegments): Promise<StoppedState> {
    const log = this.logOf(found)
    const snapshot = await this.openSnapshot(found.state.snapshotDirectory)
    const kind = { emptyReplica: () => Replica.empty(), endOf: (replica: Replica) => replica.end }
    const { ensembleId } = this.identity
    const { replica, history } = await recoverStore(log, await snapshot.load(), kind, ensembleId)
    for (const page of history) applyPage(replica, page)
    const configuration = replica.configuration ?? log.recovered.configuration
    return { replica, configuration, snapshot }
  }

  /** Opens a copy of the snapshot with this name, until `close`. Call it at most once. */
  async openSnapshot(given: string | null): Promise<LevelSnapshot<Replica>> {
    const name = given ?? firstSnapshotName
    const openIn = async (directory: string): Promise<LevelSnapshot<Replica>> => {
      this.#copy = directory
      await copyDatabase(
        await findDatabase(join(this.path, 'snapshot'), name),
        join(directory, name),
      )
      return LevelSnapshot.open({ directory, name, createSink: () => new ReplicaBuilder() })
    }
    try {
      this.#snapshot = await openIn(await mkdtemp(join(tmpdir(), 'conclave-stopped-')))
    } catch (error) {
      if (error instanceof CorruptionError) throw error
      // The temporary directory may be missing, read-only or full. Any other cause fails again here.
      const inside = join(this.path, copyName)
      for (const folder of [this.#copy ?? inside, inside])
        await rm(folder, { recursive: true, force: true })
      this.#snapshot = await openIn(inside)
    }
    return this.#snapshot
  }

  /** Unlocks the directory, and removes the copy. */
  async close(): Promise<void> {
    try {
      await this.#snapshot?.close()
      if (this.#copy !== undefined) await rm(this.#copy, { recursive: true, force: true })
    } finally {
      await this.#release()
    }
  }
}

/** Clones a LevelDB database into another folder. Tables are symlinked where possible. */
async function copyDatabase(from: string, to: string): Promise<void> {
  await mkdir(to, { recursive: true })
  for (const name of await pooledFiles.list(from)) {
    // LevelDB creates its lock file and its info log itself.
    if (name === 'LOCK' || name.startsWith('LOG')) continue
    const [source, target] = [join(from, name), join(to, name)]
    const isTable = name.endsWith('.ldb')
    await (isTable
      ? symlink(source, target).catch(() => copyFile(source, target))
      : copyFile(source, target))
  }
}

function noPeerIn(path: string): CoordinationError {
  return new CoordinationError(
    'DIR_FOREIGN',
    `${path} is not the directory of a peer: it has no conclave.json. Pass the directory that a peer uses`,
    { path },
  )
}
