/** Implements `SnapshotReader`: reads a point-in-time view of the LevelDB snapshot in chunks, while writes continue. */
import { assert, RecordTally, type SnapshotSummary } from '@conclave/core/internal'
import type { Database, DatabaseEntry, Entries } from './database.ts'
import {
  checkEntry,
  emptyZnode,
  firstTransferredKey,
  pathIn,
  readCheckedEntry,
  readLentZnode,
  znodePrefix,
} from './keyspace.ts'
import { checkedEntry, corruptionIn, orCorruption } from './corruption.ts'
import type { SnapshotReader } from './snapshot.ts'
import { ChunkPacker } from './snapshot-transfer.ts'

/** Number of records read per turn of the event loop: about one chunk of small records. */
const batchSize = 1_000

/**
 * An `export` leaves the peer, as a backup or a transfer, so the reader compares it with the summary. For a `load`, the
 * sink does that.
 */
export type ReadingPurpose = 'load' | 'export'

/** Reads one snapshot, and verifies the checksum of every record. */
export class LevelReader implements SnapshotReader {
  readonly summary: SnapshotSummary
  readonly #database: Database
  readonly #entries: Entries
  /** The entries that `open` has read to get the summary. */
  #first: readonly DatabaseEntry[] | undefined
  readonly #packer = new ChunkPacker()
  readonly #tally: RecordTally | undefined
  readonly #znode = emptyZnode()
  #isEnd = false
  #isReading = false

  /** Internal: use `open`. */
  constructor(
    database: Database,
    entries: Entries,
    first: readonly DatabaseEntry[],
    purpose: ReadingPurpose,
  ) {
    const [key, value] = first[0] ?? []
    assert(
      key !== undefined && value !== undefined,
      'a snapshot is sent only after its first checkpoint',
    )
    const entry = checkedEntry(database, key, value)
    if (entry.type !== 'summary') throw corruptionIn(database, 'it has records but no summary')
    this.summary = entry.summary
    this.#database = database
    this.#entries = entries
    this.#first = first
    this.#tally = purpose === 'export' ? new RecordTally() : undefined
  }

  /**
   * Opens a reader. Rejects before the first checkpoint: the log is still complete then, so no peer needs a snapshot.
   */
  static async open(database: Database, purpose: ReadingPurpose): Promise<LevelReader> {
    // This throws if reading the summary fails. The iterator would skip it.
    database.getSync(firstTransferredKey)
    const entries = database.entries(firstTransferredKey, batchSize)
    try {
      return new LevelReader(database, entries, (await entries.next()).value ?? [], purpose)
    } catch (error) {
      await entries.return()
      throw error
    }
  }

  async read(): Promise<{ readonly bytes: Uint8Array; readonly last: boolean }> {
    assert(!this.#isReading, 'one chunk is read at a time')
    this.#isReading = true
    try {
      while (!this.#isEnd && !this.#packer.isFull) await this.#readAhead()
      return this.#packer.take(this.#isEnd)
    } finally {
      this.#isReading = false
    }
  }

  async #readAhead(): Promise<void> {
    const entries = this.#first ?? (await this.#entries.next()).value
    this.#first = undefined
    if (entries === undefined) {
      orCorruption(this.#database, () => this.#tally?.assertMatches(this.summary))
      this.#isEnd = true
      return
    }
    for (const [key, value] of entries) {
      orCorruption(this.#database, () => this.#check(key, value))
      this.#packer.add([key, value])
    }
  }

  #check(key: Uint8Array, value: Uint8Array): void {
    checkEntry(key, value)
    if (this.#tally === undefined) return
    if (key[0] === znodePrefix) {
      this.#znode.path = pathIn(key, 1, key.length)
      readLentZnode(this.#znode, value, 0, value.length)
      return this.#tally.addZnode(this.#znode)
    }
    const entry = readCheckedEntry(key, value)
    if (entry.type === 'record' && entry.record.type === 'session')
      this.#tally.addSession(entry.record.session)
  }

  async close(): Promise<void> {
    await this.#entries.return()
  }
}
