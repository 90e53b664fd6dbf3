/**
 * The digest of a tree, and the znodes whose hash is missing in it.
 *
 * Znodes are hashed when the digest is read, or when many of them wait. So a parent with many new children,
 * or a znode that is set many times, is hashed once.
 */
import { Digest, Hasher } from './digest.ts'
import type { Rows } from './rows.ts'
import type { Znode } from './znode.ts'
import { staleness } from './znode-row.ts'

/** Limits for znodes that wait to be hashed after a page: about a millisecond of work. */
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

  /** The rows of deleted znodes are returned to `rows`. */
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

  /** Adds a znode from a snapshot, which has this data, and hashes it at once. */
  addLoaded(znode: Znode, data: Uint8Array | null): void {
    znode.hash(this.#hasher, data)
    znode.addTo(this.#sum)
  }

  /** Removes the hash of a znode that is about to change. */
  remove(znode: Znode, stale: number): void {
    if (znode.stale === staleness.none) {
      znode.subtractFrom(this.#sum)
      this.#stale.push(znode)
    }
    if (znode.stale < stale) znode.stale = stale
  }

  /** The same if the data is about to change, which will have this length. */
  removeData(znode: Znode, length: number): void {
    const counted = znode.stale === staleness.data ? znode.dataLength : -znode.path.length
    this.remove(znode, staleness.data)
    this.#staleBytes += length - counted
  }

  /** Ends a page. Hashes znodes only if enough of them wait. */
  endPage(): void {
    if (this.#stale.length > maxStale || this.#staleBytes > maxStaleBytes) this.settle()
  }

  /** Hashes all znodes that wait. Nobody needs the deleted ones any more. */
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
