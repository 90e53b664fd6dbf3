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
/** The size of the tables that are compacted in one call. That call cannot be cancelled, and checkpoints can wait for it. */
const rangeBytes = 16 * 1024 * 1024

export class LevelCompactor {
  readonly #level: Compacting
  readonly #tables: TableSizes
  #liveBytes = Infinity
  /** What the last compaction has left beyond the estimate, such as long ACLs, or tables that a reader still used. */
  #remainderBytes = 0
  #running: Promise<void> | undefined
  #isClosed = false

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

  /** Waits for the range that is being compacted, and leaves out the others. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#running
  }

  get #isDue(): boolean {
    const maxBytes = 2 * this.#liveBytes + slackBytes + this.#remainderBytes
    return !this.#isClosed && this.#tables.totalBytes > maxBytes
  }

  async #compactWhileDue(): Promise<void> {
    while (this.#isDue) {
      const liveBytes = this.#liveBytes
      let start: Uint8Array = Uint8Array.of(0)
      for (const end of rangeEndsOf(this.#level.getProperty('leveldb.sstables'))) {
        await this.#level.compactRange(start, end)
        if (this.#isClosed) return
        await this.#tables.assertNoneShorter()
        start = end
      }
      this.#remainderBytes = Math.max(this.#tables.totalBytes - liveBytes, 0)
    }
  }
}

/**
 * Divides all keys into ranges of about `rangeBytes`, and returns their ends. `listing` has a line for each table, which
 * begins ` NUMBER:BYTES['FIRST KEY' @ `. A misread key would only move a boundary.
 */
export function rangeEndsOf(listing: string): Uint8Array[] {
  const tables = [...listing.matchAll(/^ \d+:(\d+)\['(.*?)' @ /gm)]
    .map(([, bytes, key = '']) => ({ bytes: Number(bytes), first: unescaped(key) }))
    .sort((one, other) => Buffer.compare(one.first, other.first))
  const ends: Uint8Array[] = []
  let sum = 0
  for (const { bytes, first } of tables) {
    if (sum >= rangeBytes) {
      ends.push(first)
      sum = 0
    }
    sum += bytes
  }
  return [...ends, Uint8Array.of(0xff)]
}

function unescaped(key: string): Buffer {
  const byteOf = (_: string, hex: string): string => String.fromCharCode(parseInt(hex, 16))
  return Buffer.from(key.replaceAll(/\\x([\da-f]{2})/g, byteOf), 'latin1')
}
