/**
 * Estimates how many znodes fit into this thread's heap. V8 kills a thread whose heap is full, and with an inline peer
 * the whole process, so a leader must refuse new znodes before that.
 *
 * Only memory that survives a garbage collection counts. Most used memory is garbage, and counting it would stop locks
 * and elections needlessly. Between two collections, the growth of the tree is estimated.
 */
import { resourceLimits } from 'node:worker_threads'
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8'
import { isError } from '@conclave/core/internal'
import { heapFlags, oldGenerationBytes } from './heap-limit.ts'

const mib = 1024 * 1024

/** The maximum heap use of a znode with a path of up to 150 characters. A znode with a short path needs 180 bytes. */
const znodeBytes = 320

/** The usable fraction of the heap. V8 can abort at 80% if it spends most of its time collecting garbage. */
const usablePart = 0.75

/**
 * The tree may always use this fraction of the heap, even if the application fills the rest. The tree is then not the
 * cause, and the application still needs its locks and elections.
 */
const guaranteedPart = 0.05

/** The old generation of a heap. `--max-old-space-size` sets its limit. */
export interface HeapUse {
  readonly usedBytes: number
  readonly limitBytes: number
}

export function heapUse(): HeapUse {
  const old = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith('new_'))
  const usedBytes = old.reduce((sum, space) => sum + space.space_used_size, 0)
  return { usedBytes, limitBytes: heapLimitBytes() }
}

let knownLimitBytes: number | undefined

/** Returns the limit of this thread's old generation. */
export function heapLimitBytes(): number {
  return (knownLimitBytes ??= oldGenerationBytes({
    heapBytes: getHeapStatistics().heap_size_limit,
    flags: heapFlags(),
    threadYoungMib: resourceLimits.maxYoungGenerationSizeMb,
  }))
}

/** Returns what to do if a peer's thread has ended because its heap was full; otherwise `undefined`. */
export function adviceOnFullHeap(cause: unknown): string | undefined {
  const isFull = isError(cause) && 'code' in cause && cause.code === 'ERR_WORKER_OUT_OF_MEMORY'
  if (!isFull) return undefined
  return `its data needs more than the ${heapLimitText()} of its heap: open the peer again in a process with a larger --max-old-space-size`
}

/** Returns the limit that `--max-old-space-size` sets for each thread of this process. */
export function heapLimitText(): string {
  return `${String(Math.floor(heapLimitBytes() / mib))} MiB`
}

export class HeapCapacity {
  #lastUsedBytes = 0
  /** The memory in use after the last collection, and the number of znodes at that time. */
  #keptBytes = 0
  #keptZnodes = 0

  /**
   * Returns the total number of znodes that fit. Call this often: it detects a garbage collection by a drop in
   * `usedBytes`.
   */
  measure({ usedBytes, limitBytes }: HeapUse, znodeCount: number): number {
    if (usedBytes < this.#lastUsedBytes) {
      this.#keptBytes = usedBytes
      this.#keptZnodes = znodeCount
    }
    this.#lastUsedBytes = usedBytes
    const usableBytes = usablePart * limitBytes
    const byLastCollection = this.#keptZnodes + (usableBytes - this.#keptBytes) / znodeBytes
    // Znodes can be smaller than estimated. Memory that was never used is free capacity in any case.
    const byCurrentUse = znodeCount + (usableBytes - usedBytes) / znodeBytes
    const guaranteed = (guaranteedPart * limitBytes) / znodeBytes
    return Math.floor(Math.max(byLastCollection, byCurrentUse, guaranteed))
  }
}
