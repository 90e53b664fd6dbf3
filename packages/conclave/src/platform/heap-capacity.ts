/**
 * Calculates for how many znodes this thread's heap has capacity. V8 ends the thread when its heap
 * is full, and with an inline peer the whole process, so a leader must refuse new znodes before that.
 *
 * Only what a garbage collection leaves counts: used memory is mostly garbage, and refusing because of it
 * would stop locks and elections for no reason. Between two collections, the growth of the tree is estimated.
 */
import { resourceLimits } from 'node:worker_threads'
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8'
import { isError } from '@conclave/core/internal'
import { heapFlags, oldGenerationBytes } from './heap-limit.ts'

const mib = 1024 * 1024

/** The heap that one znode needs at most, with a path of up to 150 characters. With a short one it needs 180 bytes. */
const znodeBytes = 320

/**
 * The part of the heap that may be in use. V8 aborts before a heap is full: at 80%, if it spends
 * most of the time on garbage.
 */
const usablePart = 0.75

/**
 * A tree that needs less than this part of the heap may always grow. If the application fills the rest, the
 * tree is not the reason, and without locks and elections the application would not work either.
 */
const freePart = 0.05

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
    nodeVersion: process.versions.node,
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
   * Returns for how many znodes there is capacity in total. Call this often, to notice each
   * collection.
   */
  measure({ usedBytes, limitBytes }: HeapUse, znodeCount: number): number {
    if (usedBytes < this.#lastUsedBytes) {
      this.#keptBytes = usedBytes
      this.#keptZnodes = znodeCount
    }
    this.#lastUsedBytes = usedBytes
    const usableBytes = usablePart * limitBytes
    const room = this.#keptZnodes + (usableBytes - this.#keptBytes) / znodeBytes
    // Znodes can be smaller than estimated. Memory that was never used is free capacity in any case.
    const unused = znodeCount + (usableBytes - usedBytes) / znodeBytes
    const least = (freePart * limitBytes) / znodeBytes
    return Math.floor(Math.max(room, unused, least))
  }
}
