/**
 * Knows the sizes of the maps with `evict` that an app has written. A batch tells the leader how
 * much could be evicted, and the leader asks for evictions only if that is a real part of all data (ADR 0060).
 */
import type { Size } from '@conclave/core/internal'

/** About what a peer counts for an entry, besides its name and data. */
export const keyOverheadBytes = 330
const maxMapCount = 4_096

/** Returns about what a peer counts for these entries. */
export function memoryOf({ bytes, keyCount }: Size): number {
  return bytes + keyCount * keyOverheadBytes
}

export class EvictableSizes {
  /** True from the first batch that the leader has asked to evict. Until then, batches save the extra operation. */
  isWanted = false
  /** By the root of each map, the least recently written first. */
  readonly #bytes = new Map<string, number>()

  record(root: string, size: Size): void {
    this.#bytes.delete(root)
    this.#bytes.set(root, Math.max(memoryOf(size), 0))
    if (this.#bytes.size > maxMapCount) this.#bytes.delete(this.#bytes.keys().next().value ?? '')
  }

  /**
   * Returns the memory of a map and of all that are at most twice as large. So a hundred caches, one for each tenant,
   * count together, but a small session store does not count with a large cache.
   */
  bytesWith(root: string): number {
    const upTo = 2 * (this.#bytes.get(root) ?? 0)
    let sum = 0
    for (const bytes of this.#bytes.values()) if (bytes <= upTo) sum += bytes
    return sum
  }
}
