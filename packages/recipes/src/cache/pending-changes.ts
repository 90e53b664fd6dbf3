/**
 * What one loop over a cache has not seen yet. It keeps paths and no queue of changes, so it never has more entries than
 * the cache and the loop have znodes.
 */
import type { ReadResult, Stat } from '@conclave/core'

/** A difference between a cache and what the loop has seen of it. */
export type CacheChange =
  | {
      /** `created`: the loop has not seen this path, or has seen its deletion. `changed`: it has other data or stat now. */
      readonly type: 'created' | 'changed'
      /** The whole path of the znode. */
      readonly path: string
      /** Its present data. */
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
  /** The state of each znode that the loop has seen last. */
  readonly #seen = new Map<string, Stat>()
  readonly #paths = new Set<string>()
  /** Kept between calls: a new iterator would step over all deleted entries again. */
  #next = this.#paths.values()

  constructor(znodes: () => ReadonlyMap<string, ReadResult>) {
    this.#znodes = znodes
  }

  /** Notes that a znode has changed. Without a path, any can have. */
  note(path?: string): void {
    if (path === undefined) {
      this.#paths.clear()
      for (const one of [...this.#seen.keys()].reverse()) {
        if (!this.#znodes().has(one)) this.#paths.add(one)
      }
      for (const one of this.#znodes().keys()) this.#paths.add(one)
    } else if (this.#seen.has(path) || this.#znodes().has(path)) this.#paths.add(path)
    else this.#paths.delete(path)
    // An iterator that is not used keeps every table that the set has outgrown.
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
