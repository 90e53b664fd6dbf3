/** The limits that the driver derives from its measurements of memory and disk. limits.ts has the fixed ones. */
import type { Limits } from './limits.ts'

/** How much of the log stays on disk. */
export type LogRetention = Pick<
  Limits,
  'maxRetainedBytes' | 'checkpointLogBytes' | 'maxPinnedBytes'
>

/** What the memory of a peer allows. Sizes are footprints: see `footprintOf`. */
export interface MemoryBudget {
  /** The number of znodes that fit into the heap. */
  readonly maxZnodes: number
  /** From this size on, a transaction that can evict instead is refused. */
  readonly evictingBytes: number
  /** From this size on, the growth of bulk data is refused. */
  readonly maxBytes: number
  /** Up to this size, the measured memory allows values of at most `maxSmallValueBytes`. */
  readonly smallValueBytes: number
  /** The room above `maxBytes`. leader/growth-limit.ts says which writes may use it. */
  readonly reserveBytes: number
}

/** How much memory a peer has. Both are `Infinity` without a limit. */
export interface MemorySize {
  readonly limitBytes: number
  /** The footprint of the largest tree that fits. */
  readonly capacityBytes: number
}

export const unlimitedMemory: MemoryBudget = {
  maxZnodes: Infinity,
  evictingBytes: Infinity,
  maxBytes: Infinity,
  smallValueBytes: 0,
  reserveBytes: 0,
}

/** The largest data of a znode that counts as small: enough for a web session, or a message. */
export const maxSmallValueBytes = 16 * 1024

const znodeBytes = 300

/** Returns the memory that a tree needs: its paths and data, and 300 bytes for each znode. */
export function footprintOf(znodeCount: number, treeBytes: number): number {
  return treeBytes + znodeBytes * znodeCount
}
