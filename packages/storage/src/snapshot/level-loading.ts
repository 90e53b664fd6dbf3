/** Loads a whole snapshot from its database, and accepts only the whole (D2). Tools can also read one znode of it. */
import { setImmediate } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import {
  CoordinationError,
  messageOf,
  type SnapshotRecord,
  type SnapshotSummary,
  type ZnodeRecord,
} from '@conclave/core/internal'
import type { Database } from './database.ts'
import {
  emptyZnode,
  firstTransferredKey,
  formatKey,
  pathIn,
  readCheckedEntry,
  readLentZnode,
  snapshotFormatVersion,
  znodeKey,
  znodePrefix,
  type KeyspaceEntry,
} from './keyspace.ts'
import { checkedEntry, corruptionIn, orCorruption, type NamedDatabase } from './corruption.ts'
import { dropUnfinishedEdit, unfinishedEdit } from './level-manifest.ts'
import { LevelReader } from './level-reader.ts'
import type { SnapshotReader, SnapshotSink } from './snapshot.ts'
import { znodesIn } from './snapshot-part.ts'
import { ChunkUnpacker, type PackedEntries } from './snapshot-transfer.ts'
import { TableSizes } from './table-sizes.ts'
import {
  openFilesReader,
  openReaderOf,
  type PartReader,
  type ReaderThreads,
} from './thread-reader.ts'

/**
 * Loads everything into the sink. Returns `null` if no checkpoint was ever written. Throws `CorruptionError`
 * if a record is not as it was written, or if the whole does not match its summary.
 */
export async function loadSnapshot<T>(
  database: Database,
  sink: SnapshotSink<T>,
  readerThreads?: ReaderThreads,
): Promise<T | null> {
  await database.assertTablesWhole()
  if (!(await hasCheckpoint(database))) return null
  return loadAll(database, await openReaderOf(database, readerThreads, false), sink)
}

/**
 * Reads a large snapshot from the files of its closed database, in another thread, while this one reads the log. Only
 * the log says which snapshot is in use. So this changes nothing, and `loadFromFiles` can ignore it.
 */
export class ReadingAhead {
  readonly directory: string
  readonly #reader: Promise<PartReader | null>

  constructor(directory: string, threads: ReaderThreads) {
    this.directory = directory
    this.#reader = this.#begin(threads).catch(() => null)
  }

  async #begin(threads: ReaderThreads): Promise<PartReader | null> {
    // `loadFromFiles` cuts off an unfinished edit, and then the snapshot has other tables.
    const isReady =
      (await isLarge(this.directory, threads)) && !(await unfinishedEdit(this.directory))
    return isReady ? openFilesReader(this.directory, threads) : null
  }

  /** Returns the reader, or `null` if there is none. The caller closes it. */
  reader(): Promise<PartReader | null> {
    return this.#reader
  }

  /** Ends the thread. Idempotent. */
  async close(): Promise<void> {
    await (await this.#reader)?.close()
  }
}

async function isLarge(directory: string, { fromBytes }: ReaderThreads): Promise<boolean> {
  const sizes = new TableSizes(directory, directory)
  await sizes.assertNoneShorter()
  return sizes.totalBytes >= fromBytes
}

/**
 * Loads a large snapshot from the files of its closed database, in another thread. Returns `null` if that is not
 * possible, for whatever reason. `confirmed` must agree before the result is used. Closes `ahead`.
 */
export async function loadFromFiles<T>(
  directory: string,
  createSink: () => SnapshotSink<T>,
  readerThreads: ReaderThreads | undefined,
  ahead?: ReadingAhead,
): Promise<EarlyReplica<T> | null> {
  if (readerThreads === undefined) return null
  try {
    let reader: PartReader | null = null
    if (ahead?.directory === directory) reader = await ahead.reader()
    else await ahead?.close()
    if (reader === null) {
      if (!(await isLarge(directory, readerThreads))) return null
      // First, so that the reader checks the tables that LevelDB will use.
      await dropUnfinishedEdit(directory)
      reader = await openFilesReader(directory, readerThreads)
    }
    const { summary } = reader
    return { summary, replica: await loadParts(reader, createSink()) }
  } catch (error) {
    // LevelDB reads the same files, and finds out whether they are corrupt.
    readerThreads.onFilesUnused?.(messageOf(error))
    return null
  }
}

/** Loads everything from a reader, and closes it. */
async function loadParts<T>(reader: PartReader, sink: SnapshotSink<T>): Promise<T> {
  try {
    for (let isLast = false; !isLast;) {
      const part = await reader.readPart()
      sink.add(part.others)
      // A few milliseconds of work. Then other events get their turn.
      sink.addHashed(znodesIn(part))
      isLast = part.last
      await setImmediate()
    }
    return sink.finish(reader.summary)
  } finally {
    await reader.close()
  }
}

/** What `loadFromFiles` has read. */
export interface EarlyReplica<T> {
  readonly summary: SnapshotSummary
  readonly replica: T
}

/**
 * Returns true if LevelDB has the snapshot with this summary, too. It can have another one: it drops some changes that
 * a crash or a bad disk left incomplete. Summary and records are written in one batch, so the summary is enough.
 *
 * Returns false where Jest gives the peer globals of its own, because the thread's objects have other prototypes. That
 * is necessary: msgpackr would write the passwords in them as maps, and the next start could not read these.
 */
export async function confirmed(database: Database, summary: SnapshotSummary): Promise<boolean> {
  await database.assertTablesWhole()
  if (!(await hasCheckpoint(database))) return false
  const reader = await LevelReader.open(database)
  await reader.close()
  return isDeepStrictEqual(reader.summary, summary)
}

/** Does the same with the chunks of a database. */
async function loadAll<T>(
  database: NamedDatabase,
  reader: SnapshotReader,
  sink: SnapshotSink<T>,
): Promise<T> {
  try {
    const unpacker = new ChunkUnpacker()
    while (!unpacker.isComplete) {
      const { bytes } = await reader.read()
      // A few milliseconds of work. Then other events get their turn.
      orCorruption(database, () => sink.add(recordsIn(unpacker.takePacked(bytes))))
      await setImmediate()
    }
    return orCorruption(database, () => sink.finish(reader.summary))
  } finally {
    await reader.close()
  }
}

/**
 * Reads one znode, at the last checkpoint. Returns `undefined` if the snapshot does not have it. Throws `CorruptionError` if it
 * is not as it was written, but does not look at the others.
 */
export async function readZnodeIn(
  database: Database,
  path: string,
): Promise<ZnodeRecord | undefined> {
  if (!(await hasCheckpoint(database))) return undefined
  const key = znodeKey(path)
  const view = database.view()
  try {
    const value = await view.get(key)
    const entry = value && checkedEntry(database, key, value)
    const record = entry?.type === 'record' ? entry.record : undefined
    return record?.type === 'znode' ? record.znode : undefined
  } finally {
    await view.close()
  }
}

/** Returns false if nothing was ever written. Throws unless the format is known and there is a summary. */
async function hasCheckpoint(database: Database): Promise<boolean> {
  const view = database.view()
  try {
    const format = await view.get(formatKey)
    if (format === undefined) throw corruptionIn(database, 'it has no format entry')
    assertFormat(database, checkedEntry(database, formatKey, format))
    if ((await view.get(firstTransferredKey)) !== undefined) return true
    const records = view.entries(firstTransferredKey, 1)
    const { done } = await records.next()
    await records.return()
    if (done !== true) throw corruptionIn(database, 'it has records but no summary')
    return false
  } finally {
    await view.close()
  }
}

function assertFormat(database: Database, entry: KeyspaceEntry): void {
  if (entry.type !== 'format' || entry.version === snapshotFormatVersion) return
  throw new CoordinationError(
    'DIR_FORMAT',
    `the snapshot in ${database.directory} has format ${entry.version}, this version of Conclave reads ${snapshotFormatVersion}: run the version that wrote it`,
  )
}

/**
 * Yields the records in entries that the reader has checked. The summary is none. All znodes have the same record, and
 * share the memory of the entries, because V8 would have to collect a million objects.
 */
function* recordsIn(entries: PackedEntries): Generator<SnapshotRecord> {
  const record = { type: 'znode', znode: emptyZnode() } as const
  const { znode } = record
  while (entries.next()) {
    const { bytes, keyAt, valueAt, valueEnd } = entries
    if (bytes[keyAt] === znodePrefix) {
      znode.path = pathIn(bytes, keyAt + 1, valueAt)
      readLentZnode(znode, bytes, valueAt, valueEnd)
      yield record
    } else {
      const entry = readCheckedEntry(entries.key, entries.value)
      if (entry.type === 'record') yield entry.record
    }
  }
}
