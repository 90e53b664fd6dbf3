/** Implements `SnapshotReader`: reads a point-in-time view of the LevelDB snapshot in chunks, while writes continue. */
import { assert, type SnapshotSummary } from '@conclave/core/internal'
import type { Database, DatabaseEntry, Entries } from './database.ts'
import { checkEntry, firstTransferredKey } from './keyspace.ts'
import { checkedEntry, corruptionIn, orCorruption } from './corruption.ts'
import type { SnapshotReader } from './snapshot.ts'
import { ChunkPacker } from './snapshot-transfer.ts'

/** Number of records read per turn of the event loop: about one chunk of small records. */
const batchSize = 1_000

/** Reads one snapshot. Every record is checked, so that corruption is not sent to others. */
export class LevelReader implements SnapshotReader {
  readonly summary: SnapshotSummary
  readonly #database: Database
  readonly #entries: Entries
  /** The entries that `open` has read to get the summary. */
  #first: readonly DatabaseEntry[] | undefined
  readonly #packer = new ChunkPacker()
  #isEnd = false
  #isReading = false

  /** Internal: use `open`. */
  constructor(database: Database, entries: Entries, first: readonly DatabaseEntry[]) {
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
  }

  /**
   * Opens a reader. Rejects before the first checkpoint: the log is still complete then, so no peer needs a snapshot.
   */
  static async open(database: Database): Promise<LevelReader> {
    // This throws if reading the summary fails. The iterator would skip it.
    database.getSync(firstTransferredKey)
    const entries = database.entries(firstTransferredKey, batchSize)
    try {
      return new LevelReader(database, entries, (await entries.next()).value ?? [])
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
      this.#isEnd = true
      return
    }
    for (const [key, value] of entries) {
      orCorruption(this.#database, () => checkEntry(key, value))
      this.#packer.add([key, value])
    }
  }

  async close(): Promise<void> {
    await this.#entries.return()
  }
}
