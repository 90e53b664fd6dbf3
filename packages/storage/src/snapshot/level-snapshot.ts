/**
 * Implements `Snapshot` on LevelDB: one database for the snapshot in use, and a second one while a snapshot is received
 * from the leader. The log records which database is in use, and store-log.ts switches between them.
 *
 * A checkpoint (an incremental update) is one atomic, synced batch. It is filled in slices, so as not to block the
 * event loop. After a failed write, later ones are refused: LevelDB would accept them, and lose them. Only a full
 * checkpoint is still accepted, because it replaces the database.
 *
 * Invariants: D2 the loaded snapshot equals the written one, or is reported as corrupt; Z17 a checkpoint and the
 * summary with its page end are one batch.
 */
import { basename, dirname, join } from 'node:path'
import {
  assert,
  type Checkpoint,
  type Configuration,
  type PageEnd,
  type ZnodeRecord,
} from '@conclave/core/internal'
import { nextTurn } from '@conclave/runtime'
import { Database } from './database.ts'
import {
  makeDirectory,
  pooledFiles,
  removeDirectory,
  rename,
  syncDirectory,
  syncFiles,
} from '../files/files.ts'
import { formatChange, summaryChange } from './keyspace.ts'
import { fillSlice, putChange, sliceRecords } from './level-changes.ts'
import { LevelInstaller } from './level-installer.ts'
import { endIn, loadSnapshot, readZnodeIn, znodeIn } from './level-loading.ts'
import { finishRebuild, switchToRebuilt, writeRebuilt } from './level-rebuild.ts'
import type { StoreDirectory } from '../files/place.ts'
import type {
  DataReader,
  Snapshot,
  SnapshotInstaller,
  SnapshotReader,
  SnapshotSink,
} from './snapshot.ts'
import { openReaderOf, type ReaderThreads } from './thread-reader.ts'

export interface LevelSnapshotOptions<T> {
  /** Holds the databases, each in a directory whose name is a number. */
  readonly directory: string
  /** The name of the database in use. */
  readonly name: string
  readonly createSink: () => SnapshotSink<T>
  /** The data directory. If it has been moved or replaced, nothing is written or removed. */
  readonly place?: StoreDirectory
  /** Default: every snapshot is read in this thread. */
  readonly readerThreads?: ReaderThreads
}

/** The name of the first database of a new snapshot. */
export const firstSnapshotName = '1'

/**
 * Creates the directory of an empty snapshot, durably: a crash leaves all of it or nothing. From now on
 * its database must exist: a missing one is corruption.
 */
export async function createLevelSnapshot(directory: string): Promise<void> {
  const aside = `${directory}.new`
  await removeDirectory(aside)
  await makeDirectory(aside)
  const database = await Database.open(join(aside, firstSnapshotName), true)
  try {
    const batch = database.batch()
    putChange(batch, formatChange())
    await batch.write(true)
  } finally {
    await database.close()
  }
  await syncFiles(join(aside, firstSnapshotName))
  await rename(aside, directory)
  await syncDirectory(dirname(directory))
}

/** Removes the databases that are not in use: replaced ones, and those of unfinished transfers. */
export async function removeOtherSnapshots(directory: string, name: string): Promise<void> {
  for (const other of (await snapshotNumbersIn(directory)).map(String)) {
    if (other !== name) await removeDirectory(join(directory, other))
  }
}

/** Returns the numbers that name the databases, the oldest first. */
export async function snapshotNumbersIn(directory: string): Promise<number[]> {
  const names = (await pooledFiles.list(directory)).filter((name) => /^[1-9]\d{0,14}$/.test(name))
  return names.map(Number).sort((a, b) => a - b)
}

export class LevelSnapshot<T> implements Snapshot<T> {
  readonly #options: LevelSnapshotOptions<T>
  #database: Database
  #installer: LevelInstaller<T> | null = null
  #isBeginningInstall = false
  #writing: Promise<void> | null = null
  /** The error of the last write, if it has failed. */
  #failure: unknown = null
  /** Resolves when the replaced database is removed. */
  #retiring: Promise<void> = Promise.resolve()
  /** The last reader of single values, which delays that removal. */
  #dataReader: { readonly closed: Promise<void>; close(): void } | undefined
  #closed: Promise<void> | null = null

  /** Internal: use `open`. */
  constructor(options: LevelSnapshotOptions<T>, database: Database) {
    this.#options = options
    this.#database = database
  }

  /** Opens the snapshot in use, which must exist. Rejects with a `CorruptionError` if it is corrupt. */
  static async open<T>(options: LevelSnapshotOptions<T>): Promise<LevelSnapshot<T>> {
    await finishRebuild(options.directory, options.name)
    const path = join(options.directory, options.name)
    return new LevelSnapshot(options, await Database.open(path, false))
  }

  load(): Promise<T | null> {
    return this.loadInto(this.#options.createSink())
  }

  loadInto<R>(sink: SnapshotSink<R>): Promise<R | null> {
    return loadSnapshot(this.#database, sink, this.#options.readerThreads)
  }

  /** Reads the position of the last checkpoint, which even a corrupt snapshot may still have. */
  readEnd(): PageEnd | undefined {
    return endIn(this.#database)
  }

  /** Reads one znode, without loading the others. Returns `undefined` if the snapshot does not have it. */
  find(path: string): Promise<ZnodeRecord | undefined> {
    return readZnodeIn(this.#database, path)
  }

  async write(checkpoint: Checkpoint): Promise<void> {
    assert(this.#writing === null, 'one checkpoint is written at a time')
    const { isFull = false } = checkpoint
    if (this.#failure !== null && !isFull) {
      throw new Error('the snapshot accepts no more writes: an earlier one failed', {
        cause: this.#failure,
      })
    }
    this.#writing = isFull ? this.#rebuild(checkpoint) : this.#write(checkpoint)
    try {
      await this.#writing
      this.#failure = null
    } catch (error) {
      this.#failure = error
      throw error
    } finally {
      this.#writing = null
    }
  }

  async #write(checkpoint: Checkpoint): Promise<void> {
    const database = this.#database
    const batch = database.batch()
    try {
      let records: number = sliceRecords.first
      while (fillSlice(batch, checkpoint, records)) {
        records = Math.min(records + sliceRecords.more, sliceRecords.upTo)
        await nextTurn()
        if (this.#closed !== null) throw new Error('the snapshot was closed')
      }
      putChange(batch, summaryChange(checkpoint.summary))
      // A write can trigger a compaction, which reads the tables.
      await database.assertTablesWhole()
      this.#options.place?.assertInPlace()
      await batch.write(true)
      // Check again: if the directory moved during the write, a restart would not find this checkpoint.
      this.#options.place?.assertInPlace()
      database.maybeCompact(checkpoint.liveBytes ?? Infinity)
    } catch (error) {
      await batch.discard()
      // If the directory was moved, report that, and not the missing file.
      this.#options.place?.assertInPlace()
      throw error
    }
  }

  /** Replaces the database, which ends its readers. A close waits for this: the old one may not load again. */
  async #rebuild(checkpoint: Checkpoint): Promise<void> {
    const { directory, place } = this.#options
    const corrupt = this.#database
    const name = basename(corrupt.directory)
    corrupt.stopCompacting()
    place?.assertInPlace()
    await finishRebuild(directory, name)
    await writeRebuilt(directory, checkpoint)
    await this.#dataReader?.closed
    await corrupt.close()
    place?.assertInPlace()
    await switchToRebuilt(directory, name)
    const rebuilt = await Database.open(corrupt.directory, false)
    // A received snapshot may have been installed meanwhile. `#retire` then deletes this folder.
    if (this.#database === corrupt) this.#database = rebuilt
    else await rebuilt.close()
  }

  async openReader(): Promise<SnapshotReader> {
    this.#options.place?.assertInPlace()
    await this.#database.assertTablesWhole()
    return openReaderOf(this.#database, this.#options.readerThreads, 'export')
  }

  openDataReader(): DataReader {
    const database = this.#database
    const { promise: closed, resolve: close } = Promise.withResolvers<void>()
    this.#dataReader = { closed, close }
    return { read: (path) => znodeIn(database, path)?.data ?? null, close }
  }

  async beginInstall(): Promise<SnapshotInstaller<T>> {
    const isFree = this.#installer === null || this.#installer.isDiscarded
    assert(isFree && !this.#isBeginningInstall, 'one snapshot is received at a time')
    this.#isBeginningInstall = true
    try {
      const { directory, place } = this.#options
      place?.assertInPlace()
      // The database in use has no folder for a moment while it is rebuilt.
      const inUse = Number(basename(this.#database.directory))
      const name = String(Math.max(inUse, ...(await snapshotNumbersIn(directory))) + 1)
      this.#installer = await LevelInstaller.begin({ ...this.#options, name })
      return this.#installer
    } finally {
      this.#isBeginningInstall = false
    }
  }

  /**
   * Protects the received snapshot from being discarded, and returns the fields for the log's `snapshot-installed`
   * record. The store calls this just before it appends that record.
   */
  sealInstalled(at: PageEnd): {
    readonly directory: string
    readonly configuration: Configuration | null
  } {
    assert(this.#installer !== null, 'only a received snapshot is installed')
    return this.#installer.seal(at)
  }

  /** Switches to the received snapshot. The store calls this once the `snapshot-installed` record is durable. */
  switchToInstalled(): void {
    const installer = this.#installer
    assert(installer !== null, 'only a received snapshot is installed')
    const replaced = this.#database
    this.#database = installer.release()
    this.#installer = null
    this.#retiring = this.#retire(replaced, this.#writing)
  }

  /** Closes and deletes the replaced database, once no reader of values and no checkpoint uses it. */
  async #retire(replaced: Database, writing: Promise<void> | null): Promise<void> {
    await this.#dataReader?.closed
    try {
      await writing
    } catch {
      // `write` has rejected with this already.
    }
    try {
      await replaced.close()
      this.#options.place?.assertInPlace()
      await removeDirectory(replaced.directory)
    } catch {
      // Nothing refers to this database, and the next start removes it.
    }
  }

  /**
   * Closes the snapshot. Abandons an incremental checkpoint, unless its batch is already being written; the log still
   * has its changes. Idempotent.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close()
    return this.#closed
  }

  async #close(): Promise<void> {
    this.#database.stopCompacting()
    this.#dataReader?.close()
    try {
      await this.#writing
    } catch {
      // `write` has rejected with this already.
    }
    await this.#retiring
    try {
      await this.#installer?.close()
    } finally {
      await this.#database.close()
    }
  }
}
