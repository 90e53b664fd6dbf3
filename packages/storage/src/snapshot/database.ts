/**
 * A typed wrapper of LevelDB that adds durability and error classification. Only native-addon.ts loads `level`.
 *
 * LevelDB does not report records that it drops while opening, does not sync its directory, and accepts writes after a
 * failed one (writers must stop: see level-snapshot.ts). Its repair function is never used: level-manifest.ts cleans up
 * after a power failure before the database is opened.
 *
 * LevelDB drops both batches torn by a power failure and records corrupted by the disk, and cannot tell them apart.
 * That is safe: the remaining data is verified against its digest and its position in the log (ADR 0011).
 */
import { dirname } from 'node:path'
import { assert, isError, messageOf } from '@conclave/core/internal'
import type { Iterator, Level } from 'level'
import { syncDirectory } from '../files/files.ts'
import { LevelBatches, type NativeBatch } from './level-batches.ts'
import { LevelCompactor } from './level-compactor.ts'
import { LevelFolder, type LentFolder } from './level-folder.ts'
import { dropUnfinishedEdit } from './level-manifest.ts'
import { assertTables } from './level-table.ts'
import { markChecked, rewriteSplitKeys } from './split-keys.ts'
import { TableSizes } from './table-sizes.ts'
import { loadLevel } from '../files/native-addon.ts'
import { CorruptionError } from './snapshot.ts'

export type DatabaseEntry = readonly [key: Uint8Array, value: Uint8Array]
export type Entries = AsyncGenerator<readonly DatabaseEntry[], void>

/** The database is already open, in another process or in this one. */
export class DatabaseLockedError extends Error {
  override readonly name = 'DatabaseLockedError'
}

/** The file system does not support file locks, so other processes cannot be excluded. */
export class NoLocksError extends Error {
  override readonly name = 'NoLocksError'
}

type ByteLevel = Level<Uint8Array, Uint8Array>

/** Maximum number of bytes that one call of an iterator loads, except for one large value. */
const readAheadBytes = 256 * 1024

/**
 * The size from which LevelDB moves its buffer into a table. Any thread of Node's pool may fill that buffer, and glibc
 * keeps each thread's peak. So the default of 4 MiB would cost more than 30.
 */
const writeBufferBytes = 1024 * 1024

/** The declarations of `level` lack this option of its addon. */
const uncached: object = { fillCache: false }

/** Changes that are written all or not at all. Call `discard` if they are not written. */
export interface DatabaseBatch {
  put(key: Uint8Array, value: Uint8Array): void
  delete(key: Uint8Array): void
  /** Writes the batch. With `isDurable`, also syncs the data and the directory. */
  write(isDurable: boolean): Promise<void>
  discard(): Promise<void>
}

/** A worker thread that shares this open database: see `lendTo`. */
export interface Borrower {
  /** Closes the worker's handle of the database. Idempotent. */
  close(): Promise<void>
}

export class Database {
  readonly directory: string
  readonly #level: ByteLevel
  readonly #folder: LevelFolder
  readonly #tableSizes: TableSizes
  readonly #batches: LevelBatches
  readonly #compactor: LevelCompactor
  readonly #borrowers = new Set<Borrower>()

  /** Internal: use `open`, `openLock` or `openLent`. */
  constructor(directory: string, level: ByteLevel, folder: LevelFolder) {
    this.directory = directory
    this.#level = level
    this.#folder = folder
    this.#batches = new LevelBatches(level)
    this.#tableSizes = new TableSizes(directory, folder.path)
    this.#compactor = new LevelCompactor(level, this.#tableSizes)
  }

  /**
   * Opens the database in a directory. It must exist, unless `isNew`. Rejects with a `CorruptionError` if
   * files are missing or invalid, and with a `DatabaseLockedError` if the database is open elsewhere.
   */
  static async open(directory: string, isNew: boolean): Promise<Database> {
    if (!isNew) {
      await dropUnfinishedEdit(directory)
      await assertTables(directory)
      await rewriteSplitKeys(directory)
    }
    const folder = LevelFolder.open(directory, isNew)
    const options = { createIfMissing: isNew, multithreading: true }
    const database = await Database.#open(directory, folder, options)
    await markChecked(folder.path)
    return database
  }

  /** Opens a database that another thread has lent. Close it before that thread does. */
  static async openLent(folder: LentFolder): Promise<Database> {
    const lent = LevelFolder.lent(folder)
    return new Database(folder.directory, await openLevel(folder.directory, lent), lent)
  }

  /**
   * Opens or creates a database that serves as a lock. Uses its real path, so that LevelDB itself refuses
   * a second open in this process, even if two copies of the library are loaded.
   */
  static openLock(directory: string): Promise<Database> {
    const folder = LevelFolder.byName(directory)
    return Database.#open(directory, folder, { createIfMissing: true, multithreading: false })
  }

  static async #open(
    directory: string,
    folder: LevelFolder,
    options: OpeningOptions,
  ): Promise<Database> {
    const level = await openLevel(directory, folder, options)
    const database = new Database(directory, level, folder)
    try {
      await syncDirectory(directory)
      await syncDirectory(dirname(directory))
    } catch (error) {
      await database.close()
      throw error
    }
    return database
  }

  /**
   * Shares the database with another thread, and returns the argument for its `openLent`. `close` closes `borrower`
   * first.
   */
  lendTo(borrower: Borrower): LentFolder {
    this.#borrowers.add(borrower)
    return { directory: this.directory, path: this.#folder.path }
  }

  /** Called when a borrower has closed the database. */
  removeBorrower(borrower: Borrower): void {
    this.#borrowers.delete(borrower)
  }

  /**
   * Rejects with a `CorruptionError` if a table was truncated since the last call. Call this before work that can make
   * LevelDB read tables.
   */
  assertTablesWhole(): Promise<void> {
    return this.#tableSizes.assertNoneShorter()
  }

  /** The size of its tables at the last call of `assertTablesWhole`. */
  get tableBytes(): number {
    return this.#tableSizes.totalBytes
  }

  /** See `LevelCompactor.maybeCompact`. Call `assertTablesWhole` first. */
  maybeCompact(liveBytes: number): void {
    this.#compactor.maybeCompact(liveBytes)
  }

  /** Lets a close that first waits for a write wait for no further compaction. */
  stopCompacting(): void {
    this.#compactor.stop()
  }

  batch(): DatabaseBatch {
    let batch: NativeBatch | undefined = this.#batches.take()
    let bytes = 0
    const open = (): NativeBatch => {
      assert(batch !== undefined, 'a batch is not used after it is written or discarded')
      return batch
    }
    const release = async (): Promise<void> => {
      const released = batch
      batch = undefined
      if (released !== undefined) await this.#batches.release(released, bytes)
    }
    return {
      put: (key, value) => {
        open()._put(key, value)
        bytes += key.length + value.length
      },
      delete: (key) => {
        open()._del(key)
        bytes += key.length
      },
      write: async (isDurable) => {
        try {
          await this.#compactor.inTurn(() => this.#batches.write(open(), isDurable))
        } catch (error) {
          // LevelDB refuses writes once a compaction has met a corrupt table.
          throw classified(this.#folder, error)
        } finally {
          await release()
        }
        // LevelDB may have created a new log file, and does not sync the directory. On macOS this call is also the only
        // one that flushes the disk's cache, since libuv uses `F_FULLFSYNC`.
        if (isDurable) await syncDirectory(this.#folder.path)
      },
      discard: release,
    }
  }

  /** Reads one entry, and blocks the thread meanwhile. */
  getSync(key: Uint8Array): Uint8Array | undefined {
    try {
      return this.#level.getSync(key, uncached)
    } catch (error) {
      throw classified(this.#folder, error)
    }
  }

  /**
   * Yields the entries from a key on, in key order, up to `batchSize` at a time. Changes after the first call of `next`
   * do not affect them. An unreadable block is skipped, and reported at the end. Read to the end, or call `return`.
   */
  async *entries(from: Uint8Array, batchSize: number): Entries {
    const iterator = pinningIterator(this.#level, from)
    try {
      let next = iterator.nextv(batchSize)
      while (true) {
        const entries = await next
        if (entries.length === 0) return
        // LevelDB reads the next entries while the caller uses these. An error is thrown when they are
        // needed.
        next = iterator.nextv(batchSize)
        next.catch(() => undefined)
        yield entries
      }
    } catch (error) {
      throw classified(this.#folder, error)
    } finally {
      await iterator.close()
    }
  }

  /** Closes the database and all its iterators, also in other threads. Idempotent. */
  async close(): Promise<void> {
    await this.#compactor.close()
    // Close the other threads first: LevelDB identifies a database by its path, which contains a descriptor number that
    // can be reused once the folder is closed.
    await Promise.all([...this.#borrowers].map((borrower) => borrower.close()))
    await this.#level.close()
    this.#folder.close()
  }
}

interface OpeningOptions {
  readonly createIfMissing: boolean
  /** True if other threads can open the database too. */
  readonly multithreading: boolean
}

/** Opens LevelDB in a folder. Closes the folder if that fails. */
async function openLevel(
  directory: string,
  folder: LevelFolder,
  options: OpeningOptions = { createIfMissing: false, multithreading: true },
): Promise<ByteLevel> {
  // Load outside the `try` below, so that a missing native addon is not mistaken for corruption.
  const { Level } = await loadLevel().catch((error: unknown) => {
    folder.close()
    throw error
  })
  try {
    const encodings = { keyEncoding: 'view', valueEncoding: 'view' }
    const level: ByteLevel = new Level(folder.path, {
      ...encodings,
      compression: false,
      writeBufferSize: writeBufferBytes,
      ...options,
    })
    await level.open()
    return level
  } catch (error) {
    folder.close()
    throw openingError(directory, folder, error)
  }
}

/**
 * Returns an iterator that keeps its tables, and holds none of LevelDB's own snapshots. For those, a compaction keeps
 * several versions of a key, and may divide them between two tables. LevelDB 1.20 later compacts such tables separately,
 * which brings old versions back (ADR 0063).
 */
function pinningIterator(
  level: ByteLevel,
  from: Uint8Array,
): Iterator<ByteLevel, Uint8Array, Uint8Array> {
  // Without this option, `level` takes a snapshot itself. LevelDB uses it only to create the iterator, but `level` would
  // refuse each read once it is closed.
  const snapshot = level.snapshot()
  snapshot.ref = snapshot.unref = () => undefined
  try {
    return level.iterator({ gte: from, snapshot, highWaterMarkBytes: readAheadBytes })
  } finally {
    void snapshot.close()
  }
}

/**
 * Turns an error that means corruption into a `CorruptionError`. Others, such as a disk that
 * refuses to read, stay as they are.
 */
function classified(folder: LevelFolder, error: unknown): unknown {
  if (!isError(error)) return error
  error.message = folder.withRealPath(error.message)
  const isCorruption = 'code' in error && error.code === 'LEVEL_CORRUPTION'
  return isCorruption || isMissingOrInvalid(error.message)
    ? new CorruptionError(`LevelDB: ${error.message}`, { cause: error })
    : error
}

/** Returns true for the messages of ENOENT and EINVAL: a missing file, or an invalid offset. */
function isMissingOrInvalid(message: string): boolean {
  return message.includes('No such file or directory') || message.includes('Invalid argument')
}

/** Turns an error of `open` into the one that callers expect. */
function openingError(directory: string, folder: LevelFolder, error: unknown): unknown {
  const cause: unknown = isError(error) ? (error.cause ?? error) : error
  if (isError(cause)) cause.message = folder.withRealPath(cause.message)
  const message = messageOf(cause)
  const code = isError(cause) && 'code' in cause ? cause.code : undefined
  if (code === 'LEVEL_LOCKED') return lockingError(message, error)
  // Missing or invalid files are corruption. A disk that refuses to read is not.
  const isCorruption = code === 'LEVEL_CORRUPTION' || isMissingOrInvalid(message)
  if (isCorruption)
    return new CorruptionError(`LevelDB in ${directory}: ${message}`, { cause: error })
  return cause
}

/**
 * Returns the error for LevelDB's message about its lock. LevelDB has one code for a lock that is held and
 * for a file system without locks. Only the system's text at the end distinguishes them.
 */
export function lockingError(message: string, cause?: unknown): DatabaseLockedError | NoLocksError {
  // EAGAIN, or EACCES on some systems. Windows has no file systems without locks.
  const isHeld =
    /(already held by process|Resource temporarily unavailable|Permission denied)$/.test(message) ||
    message.startsWith('IO error: LockFile ')
  return isHeld ? new DatabaseLockedError(message, { cause }) : new NoLocksError(message, { cause })
}
