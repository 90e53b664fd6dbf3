/** Loads a snapshot from LevelDB, and verifies that it is complete and intact (D2). Can also read a single znode. */
import {
  CoordinationError,
  type PageEnd,
  type SnapshotRecord,
  type ZnodeRecord,
} from '@conclave/core/internal'
import { nextTurn } from '@conclave/runtime'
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
import { CorruptionError, type SnapshotReader, type SnapshotSink } from './snapshot.ts'
import { ChunkUnpacker, type PackedEntries } from './snapshot-transfer.ts'
import { openReaderOf, type ReaderThreads } from './thread-reader.ts'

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
  return loadAll(database, await openReaderOf(database, readerThreads, 'load'), sink)
}

/** Loads the chunks of a reader, and closes it. */
async function loadAll<T>(
  database: NamedDatabase,
  reader: SnapshotReader,
  sink: SnapshotSink<T>,
): Promise<T> {
  try {
    const unpacker = new ChunkUnpacker()
    while (!unpacker.isComplete) {
      const { bytes } = await reader.read()
      // Each chunk takes a few milliseconds. Yield to the event loop in between.
      orCorruption(database, () => sink.add(recordsIn(unpacker.takePacked(bytes))))
      await nextTurn()
    }
    return orCorruption(database, () => sink.finish(reader.summary))
  } finally {
    await reader.close()
  }
}

/**
 * Reads one znode as of the last checkpoint, or returns `undefined`. Throws `CorruptionError` if its record is corrupt.
 * Other znodes are not verified.
 */
export async function readZnodeIn(
  database: Database,
  path: string,
): Promise<ZnodeRecord | undefined> {
  return (await hasCheckpoint(database)) ? znodeIn(database, path) : undefined
}

/** The same for a database whose format is checked. */
export function znodeIn(database: Database, path: string): ZnodeRecord | undefined {
  const key = znodeKey(path)
  const value = database.getSync(key)
  const entry = value && checkedEntry(database, key, value)
  const record = entry?.type === 'record' ? entry.record : undefined
  return record?.type === 'znode' ? record.znode : undefined
}

/** Returns the position in the summary, or `undefined` if that is missing or corrupt. Verifies no other record. */
export function endIn(database: Database): PageEnd | undefined {
  try {
    const value = database.getSync(firstTransferredKey)
    const entry = value && checkedEntry(database, firstTransferredKey, value)
    return entry?.type === 'summary' ? entry.summary.end : undefined
  } catch (error) {
    if (error instanceof CorruptionError) return undefined
    throw error
  }
}

/**
 * Returns false if nothing was ever written. Throws if the format is unknown, or if there are records without a
 * summary. Each checkpoint writes that summary at `firstTransferredKey`.
 */
async function hasCheckpoint(database: Database): Promise<boolean> {
  const format = database.getSync(formatKey)
  if (format === undefined) throw corruptionIn(database, 'it has no format entry')
  assertFormat(database, checkedEntry(database, formatKey, format))
  if (database.getSync(firstTransferredKey) !== undefined) return true
  for await (const entries of database.entries(firstTransferredKey, 1)) {
    // The first checkpoint may just have been written.
    if (entries.some(([key]) => Buffer.compare(key, firstTransferredKey) === 0)) return true
    throw corruptionIn(database, 'it has records but no summary')
  }
  return false
}

function assertFormat(database: Database, entry: KeyspaceEntry): void {
  if (entry.type !== 'format' || entry.version === snapshotFormatVersion) return
  throw new CoordinationError(
    'DIR_FORMAT',
    `the snapshot in ${database.directory} has format ${entry.version}, this version of Conclave reads ${snapshotFormatVersion}: run the version that wrote it`,
  )
}

/**
 * Yields the znode and session records of entries whose CRCs are verified. To spare the garbage collector millions of
 * objects, all znodes reuse one record, whose data is a view into the entries.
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
