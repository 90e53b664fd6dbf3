/**
 * Implements `Snapshot` on LevelDB: one database for the snapshot in use, and a second one while a snapshot is received
 * from the leader. The log records which database is in use, and store-log.ts switches between them.
 *
 * A checkpoint (an incremental update) is one atomic, synced batch. It is filled in slices, so as not to block the
 * event loop. After a failed write, all later writes are refused: LevelDB would accept them, and lose them.
 *
 * Invariants: D2 the loaded snapshot equals the written one, or is reported as corrupt; Z17 a checkpoint and the
 * summary with its page end are one batch.
 */
import { dirname, join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import {
  assert,
  type Checkpoint,
  type Configuration,
  type PageEnd,
  type ZnodeRecord,
} from '@conclave/core/internal'
import { Database, type DatabaseBatch } from './database.ts'
import {
  makeDirectory,
  pooledFiles,
  removeDirectory,
  rename,
  syncDirectory,
  syncFiles,
} from '../files/files.ts'
import { ZnodeEntryPacker } from './common-znode.ts'
import { formatChange, recordChange, summaryChange } from './keyspace.ts'
import { LevelInstaller, putChange } from './level-installer.ts'
import { loadSnapshot, readZnodeIn, znodeIn } from './level-loading.ts'
import type { StoreDirectory } from '../files/place.ts'
import type {
  DataReader,
  Snapshot,
  SnapshotInstaller,
  SnapshotReader,
  SnapshotSink,
} from './snapshot.ts'
import { openReaderOf, type ReaderThreads } from './thread-reader.ts'

/**
 * How much of a checkpoint is encoded per turn of the event loop; the last record may exceed `sliceBytes`. Slices start
 * small (128 records), because this code runs rarely and starts unoptimized. They grow by 8 up to 512, because turns
 * are slow on a busy loop, and a slow checkpoint makes the next one larger.
 */
const sliceRecords = { first: 128, more: 8, upTo: 512 } as const
const sliceBytes = 256 * 1024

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
  for (const other of await pooledFiles.list(directory)) {
    if (other !== name && snapshotNumber(other) !== null) {
      await removeDirectory(join(directory, other))
    }
  }
}

/** Returns the number that names a database, or `null` for other names. */
function snapshotNumber(name: string): number | null {
  return /^[1-9]\d{0,14}$/.test(name) ? Number(name) : null
}

/** LevelDB copies each change at once, so one packer serves all checkpoints. */
const znodes = new ZnodeEntryPacker()

/** Adds up to `records` of a checkpoint to the batch. Returns false if there are no more. */
function fillSlice(batch: DatabaseBatch, checkpoint: Checkpoint, records: number): boolean {
  let bytes = 0
  for (let count = 0; count < records && bytes < sliceBytes; count += 1) {
    const [record] = checkpoint.take(1, true)
    if (record === undefined) return false
    const change = znodes.pack(record) ?? recordChange(record)
    putChange(batch, change)
    bytes += change.key.length + (change.value?.length ?? 0)
  }
  return true
}

export class LevelSnapshot<T> implements Snapshot<T> {
  readonly #options: LevelSnapshotOptions<T>
  #database: Database
  #installer: LevelInstaller<T> | null = null
  #isBeginningInstall = false
  #writing: Promise<void> | null = null
  /** The error of the first failed write. No more writes are accepted after it. */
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
    const path = join(options.directory, options.name)
    return new LevelSnapshot(options, await Database.open(path, false))
  }

  load(): Promise<T | null> {
    const { createSink, readerThreads } = this.#options
    return loadSnapshot(this.#database, createSink(), readerThreads)
  }

  /** Reads one znode, without loading the others. Returns `undefined` if the snapshot does not have it. */
  find(path: string): Promise<ZnodeRecord | undefined> {
    return readZnodeIn(this.#database, path)
  }

  async write(checkpoint: Checkpoint): Promise<void> {
    assert(this.#writing === null, 'one checkpoint is written at a time')
    if (this.#failure !== null) {
      throw new Error('the snapshot accepts no more writes: an earlier one failed', {
        cause: this.#failure,
      })
    }
    this.#writing = this.#write(checkpoint)
    try {
      await this.#writing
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
        await setImmediate()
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

  async openReader(): Promise<SnapshotReader> {
    this.#options.place?.assertInPlace()
    await this.#database.assertTablesWhole()
    return openReaderOf(this.#database, this.#options.readerThreads, true)
  }

  openDataReader(): DataReader {
    const database = this.#database
    let close!: () => void
    const closed = new Promise<void>((resolve) => (close = resolve))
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
      const names = await pooledFiles.list(directory)
      const numbers = names.map(snapshotNumber).filter((number) => number !== null)
      const name = String(Math.max(0, ...numbers) + 1)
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
   * Closes the snapshot. Abandons a checkpoint in progress, unless its batch is already being written; the log still
   * has its changes. Idempotent.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close()
    return this.#closed
  }

  async #close(): Promise<void> {
    this.#database.stopCompacting()
    try {
      await this.#writing
    } catch {
      // `write` has rejected with this already.
    }
    this.#dataReader?.close()
    await this.#retiring
    try {
      await this.#installer?.close()
    } finally {
      await this.#database.close()
    }
  }
}
