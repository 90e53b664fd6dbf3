/** The SnapshotReader port: sends a snapshot as it was at one moment, while checkpoints continue. */
import { assert, type SnapshotSummary } from '@conclave/core/internal'
import type { Database, DatabaseEntry, DatabaseView } from './database.ts'
import { checkEntry, firstTransferredKey } from './keyspace.ts'
import { checkedEntry, orCorruption } from './corruption.ts'
import type { SnapshotReader } from './snapshot.ts'
import { ChunkPacker } from './snapshot-transfer.ts'

/** Number of records that are read before other events get their turn: about one chunk of small ones. */
const handful = 1_000

/** Reads one snapshot. Every record is checked, so that corruption is not sent to others. */
export class LevelReader implements SnapshotReader {
  readonly summary: SnapshotSummary
  readonly #database: Database
  readonly #view: DatabaseView
  readonly #entries: AsyncGenerator<readonly DatabaseEntry[], void>
  readonly #packer = new ChunkPacker()
  #isEnd = false
  #isReading = false

  /** For `open`. */
  constructor(database: Database, view: DatabaseView, summary: SnapshotSummary) {
    this.summary = summary
    this.#database = database
    this.#view = view
    this.#entries = view.entries(firstTransferredKey, handful)
  }

  /**
   * Rejects if no checkpoint was ever written. Then the log has all pages, and learners need no snapshot.
   */
  static async open(database: Database): Promise<LevelReader> {
    const view = database.view()
    try {
      const value = await view.get(firstTransferredKey)
      assert(value !== undefined, 'a snapshot is sent only after its first checkpoint')
      const entry = checkedEntry(database, firstTransferredKey, value)
      assert(entry.type === 'summary', 'the summary is sent first')
      return new LevelReader(database, view, entry.summary)
    } catch (error) {
      await view.close()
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
    const { value: entries, done } = await this.#entries.next()
    if (done === true) {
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
    await this.#view.close()
  }
}
