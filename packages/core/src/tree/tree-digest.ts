/**
 * Maintains the digest of a tree incrementally. The digest is the sum of the hashes of all znodes; peers compare it to
 * detect divergence.
 *
 * When a znode changes, its old hash is subtracted and the znode becomes stale. Stale znodes are rehashed lazily: when
 * the digest is read, or when too many have accumulated. So a parent with many new children, or a znode that is set
 * many times, is hashed once.
 */
import { Digest, Hasher } from './digest.ts'
import type { Rows } from './rows.ts'
import type { Znode } from './znode.ts'
import { staleness } from './znode-row.ts'

/** Above these limits, stale znodes are hashed at the end of a page. They amount to about 1 ms of work. */
const maxStale = 4_096
const maxStaleBytes = 256 * 1_024

export class TreeDigest {
  readonly #hasher = new Hasher()
  readonly #sum = new Digest()
  readonly #rows: Rows
  /** Znodes whose hash is missing. `settle` adds them. */
  #stale: Znode[] = []
  /** Length of the paths and data that wait to be hashed. May be too high, never too low. */
  #staleBytes = 0

  /** `rows` is the allocator of the znodes' numeric fields. `settle` frees the rows of deleted znodes. */
  constructor(rows: Rows) {
    this.#rows = rows
  }

  /** Number of znodes that wait to be hashed. */
  get staleCount(): number {
    return this.#stale.length
  }

  /** The sum of the hashes of all znodes, up to date. */
  get sum(): Digest {
    this.settle()
    return this.#sum
  }

  /** Adds a new znode. */
  add(znode: Znode): void {
    this.#stale.push(znode)
    this.#staleBytes += znode.path.length + znode.dataLength
  }

  /** Adds a znode that was loaded from a snapshot, and hashes it at once. `data` is the znode's data. */
  addLoaded(znode: Znode, data: Uint8Array | null): void {
    znode.hash(this.#hasher, data)
    znode.addTo(this.#sum)
  }

  /** Removes the hash of a znode that is about to change. `stale` says what changes: one of `staleness`. */
  remove(znode: Znode, stale: number): void {
    if (znode.stale === staleness.none) {
      znode.subtractFrom(this.#sum)
      this.#stale.push(znode)
    }
    if (znode.stale < stale) znode.stale = stale
  }

  /** Like `remove`, for a znode whose data is about to change. `length` is the length of the new data. */
  removeData(znode: Znode, length: number): void {
    // If the old data is already counted in `#staleBytes`, replace its length. Otherwise add the path's length too.
    const counted = znode.stale === staleness.data ? znode.dataLength : -znode.path.length
    this.remove(znode, staleness.data)
    this.#staleBytes += length - counted
  }

  /** Hashes the stale znodes if they exceed a limit. Called after each page of txns. */
  endPage(): void {
    if (this.#stale.length > maxStale || this.#staleBytes > maxStaleBytes) this.settle()
  }

  /** Hashes all stale znodes, and frees the rows of deleted ones. */
  settle(): void {
    if (this.#stale.length === 0) return
    for (const znode of this.#stale) {
      if (znode.stale === staleness.deleted) znode.release(this.#rows)
      else {
        znode.hash(this.#hasher)
        znode.addTo(this.#sum)
      }
    }
    this.#stale = []
    this.#staleBytes = 0
  }
}
