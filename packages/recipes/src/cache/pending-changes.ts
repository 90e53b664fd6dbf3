/**
 * Tracks the changes that one `Cache.changes()` iterator has not delivered yet. It keeps a set of dirty paths instead
 * of an event queue, so its size is bounded by the znodes that the cache has or the consumer has seen.
 */
import type { ReadResult, Stat } from '@conclave/core'

/** A difference between the cache and the state that the consumer has seen. */
export type CacheChange =
  | {
      /**
       * `created`: the path is new to the consumer, or was last seen deleted. `changed`: its data or stat has changed.
       */
      readonly type: 'created' | 'changed'
      /** The whole path of the znode. */
      readonly path: string
      /** Its current data. */
      readonly data: Uint8Array
      /** Its metadata, from the same moment. */
      readonly stat: ReadResult['stat']
    }
  | {
      /** The znode is gone. */
      readonly type: 'deleted'
      /** The whole path of the znode. */
      readonly path: string
      /** Never set: a deleted znode has no data. */
      readonly data?: undefined
      /** Never set: a deleted znode has no metadata. */
      readonly stat?: undefined
    }

export class PendingChanges {
  readonly #znodes: () => ReadonlyMap<string, ReadResult>
  /** The last delivered state of each znode. */
  readonly #seen = new Map<string, Stat>()
  readonly #paths = new Set<string>()
  /** Kept between calls: a new iterator would step over all deleted entries again. */
  #next = this.#paths.values()

  constructor(znodes: () => ReadonlyMap<string, ReadResult>) {
    this.#znodes = znodes
  }

  /** Marks a path as dirty. Without a path, marks all. */
  note(path?: string): void {
    if (path === undefined) {
      this.#paths.clear()
      // Deletions come first, in reverse order of delivery, so that children usually precede their parents.
      for (const one of [...this.#seen.keys()].reverse()) {
        if (!this.#znodes().has(one)) this.#paths.add(one)
      }
      for (const one of this.#znodes().keys()) this.#paths.add(one)
    } else if (this.#seen.has(path) || this.#znodes().has(path)) this.#paths.add(path)
    else this.#paths.delete(path)
    // Replace the iterator: in V8, an idle iterator pins every hash table that its set has outgrown.
    this.#next = this.#paths.values()
  }

  /** Returns the next difference, or `undefined` if there is none. */
  take(): { readonly item: CacheChange } | undefined {
    for (const path of this.#next) {
      this.#paths.delete(path)
      const item = this.#differenceAt(path)
      if (item !== undefined) return { item }
    }
    return undefined
  }

  #differenceAt(path: string): CacheChange | undefined {
    const znode = this.#znodes().get(path)
    const seen = this.#seen.get(path)
    if (znode === undefined) return this.#seen.delete(path) ? { type: 'deleted', path } : undefined
    const { data, stat } = znode
    const isSame =
      seen?.mzxid === stat.mzxid && seen.czxid === stat.czxid && seen.version === stat.version
    if (isSame) return undefined
    this.#seen.set(path, stat)
    return { type: seen === undefined ? 'created' : 'changed', path, data, stat }
  }
}
