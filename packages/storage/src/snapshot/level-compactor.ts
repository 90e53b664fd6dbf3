/**
 * Returns the space of deleted records to the disk. LevelDB compacts a level only when it is full, and tombstones are too
 * small to fill one. So under rising keys, as of a topic or a queue, they never reach the data that they delete (ADR 0062).
 */
import type { Level } from 'level'
import type { TableSizes } from './table-sizes.ts'

/** The methods of LevelDB's addon that the declarations of `level` lack. */
interface Compacting {
  compactRange(start: Uint8Array, end: Uint8Array): Promise<void>
  getProperty(name: 'leveldb.sstables'): string
}

/** More than LevelDB's first two levels hold, so that a small tree is never compacted here. */
const slackBytes = 16 * 1024 * 1024
/** The size of the tables that are compacted in one call. That call cannot be cancelled, and a checkpoint waits for it. */
const rangeBytes = 16 * 1024 * 1024

const firstKey = Uint8Array.of(0)
const afterLastKey = Uint8Array.of(0xff)

interface Table {
  readonly bytes: number
  readonly first: Buffer
}

export class LevelCompactor {
  readonly #level: Compacting
  readonly #tables: TableSizes
  #liveBytes = Infinity
  /** What the last compaction has left beyond the estimate, such as long ACLs. */
  #remainderBytes = 0
  #running: Promise<void> | undefined
  #lastTurn: Promise<unknown> = Promise.resolve()
  #isStopped = false

  constructor(level: Level<Uint8Array, Uint8Array>, tables: TableSizes) {
    this.#level = level as unknown as Compacting
    this.#tables = tables
  }

  /** Compacts in the background if the tables have more than twice `liveBytes`, the estimated size of the current records. */
  maybeCompact(liveBytes: number): void {
    this.#liveBytes = liveBytes
    this.#running ??= this.#compactWhileDue()
      // The next write reports a truncated table, or a compaction that the disk has refused.
      .catch(() => undefined)
      .finally(() => (this.#running = undefined))
  }

  /**
   * Runs writes and the ranges of a compaction one at a time, in the order of the calls. LevelDB 1.20 crashes the process
   * if the disk refuses a write during a manual compaction.
   */
  inTurn(work: () => Promise<void>): Promise<void> {
    const turn = this.#lastTurn.then(work)
    this.#lastTurn = turn.catch(() => undefined)
    return turn
  }

  /** Begins no further range. */
  stop(): void {
    this.#isStopped = true
  }

  /** Waits for the writes, and for the range that is being compacted. */
  async close(): Promise<void> {
    this.stop()
    await Promise.all([this.#running, this.#lastTurn])
  }

  #isDueAt(tableBytes: number): boolean {
    return !this.#isStopped && tableBytes > 2 * this.#liveBytes + slackBytes + this.#remainderBytes
  }

  async #compactWhileDue(): Promise<void> {
    if (!this.#isDueAt(this.#tables.totalBytes)) return
    // The files include tables that only a reader has kept. Once it is closed, any compaction deletes them.
    await this.#compact(afterLastKey, afterLastKey)
    while (this.#isDueAt(bytesOf(this.#currentTables()))) {
      const liveBytes = this.#liveBytes
      let start: Uint8Array = firstKey
      for (const end of rangeEndsOf(this.#currentTables())) {
        await this.#compact(start, end)
        if (this.#isStopped) return
        await this.#tables.assertNoneShorter()
        start = end
      }
      this.#remainderBytes = Math.max(bytesOf(this.#currentTables()) - liveBytes, 0)
    }
  }

  #compact(start: Uint8Array, end: Uint8Array): Promise<void> {
    return this.inTurn(async () => {
      if (!this.#isStopped) await this.#level.compactRange(start, end)
    })
  }

  #currentTables(): Table[] {
    return tablesIn(this.#level.getProperty('leveldb.sstables'))
  }
}

function bytesOf(tables: readonly Table[]): number {
  return tables.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Divides all keys into ranges of about `rangeBytes`, and returns their ends. */
export function rangeEndsOf(tables: readonly Table[]): Uint8Array[] {
  const ends: Uint8Array[] = []
  let sum = 0
  for (const { bytes, first } of tables) {
    if (sum >= rangeBytes) {
      ends.push(first)
      sum = 0
    }
    sum += bytes
  }
  return [...ends, afterLastKey]
}

/**
 * Returns the tables in the order of their first keys. `listing` has a line for each, which begins
 * ` NUMBER:BYTES['FIRST KEY' @ `. A misread key would only move the boundary of a range.
 */
export function tablesIn(listing: string): Table[] {
  return [...listing.matchAll(/^ \d+:(\d+)\['(.*?)' @ /gm)]
    .map(([, bytes, key = '']) => ({ bytes: Number(bytes), first: unescaped(key) }))
    .sort((one, other) => Buffer.compare(one.first, other.first))
}

function unescaped(key: string): Buffer {
  const byteOf = (_: string, hex: string): string => String.fromCharCode(parseInt(hex, 16))
  return Buffer.from(key.replaceAll(/\\x([\da-f]{2})/g, byteOf), 'latin1')
}
