/**
 * Estimates how large a tree fits into the memory of a container, from measurements (ADR 0060). Sizes of a tree are
 * footprints: its paths and data, and 300 bytes for each znode.
 *
 * A process seldom returns memory, but reuses it. So after deletes the measurement stays high, and the tree may grow
 * back to a size that it has had.
 */
import type { ContainerMemory } from '@conclave/runtime'

const mib = 1024 * 1024

/** The memory that one more byte of the tree takes, with some margin. */
const costPerByte = 1.25
/**
 * The tree may always have this part of the limit. If the application fills the rest, the tree is not the cause, and
 * the application still needs its Conclave.
 */
const guaranteedPart = 1 / 16
/** A small tree needs no more headroom than this for each byte, so that it still grows beside a large application. */
const headroomPerByte = 1.5
/** A tree that has grown by this much more than the peak of the use reuses memory. */
const minReusedBytes = 4 * mib

/**
 * Returns the memory that growth must leave free: 80 MiB of 256. A load can change at any time, and then adds up to 64 MB
 * of dead buffers, and its pending writes.
 */
export function headroomOf(limitBytes: number): number {
  return Math.min((limitBytes * 5) / 16, 96 * mib)
}

export function guaranteedBytesOf(limitBytes: number): number {
  return guaranteedPart * limitBytes
}

/** Returns true if the tree is no small part of the container, and growth will soon be refused or a recovery may not fit. */
export function isMemoryLow(
  { limitBytes, usedBytes }: ContainerMemory,
  treeBytes: number,
): boolean {
  if (treeBytes < guaranteedBytesOf(limitBytes) / 2) return false
  const neededBytes = Math.max(50 * mib + treeBytes / 4, headroomOf(limitBytes) + limitBytes / 10)
  return usedBytes + neededBytes > limitBytes
}

export class MemoryCapacity {
  /** The largest tree for which the process has the memory already. Growth beyond the capacity does not count. */
  #heldBytes = 0
  /** The highest that `#heldBytes` has been. */
  #mostHeldBytes = 0
  /** The smallest tree since `#heldBytes` was last judged, plus the growth that new peaks account for. */
  #judgedBytes = 0
  #capacityBytes = Infinity
  /** The highest use since half of the headroom was used up; 0 while that is free. */
  #peakBytes = 0

  /** Returns the size up to which the tree may grow. */
  measure({ limitBytes, usedBytes }: ContainerMemory, treeBytes: number): number {
    const headroom = headroomOf(limitBytes)
    this.#heldBytes = Math.max(this.#heldBytes, Math.min(treeBytes, this.#capacityBytes))
    this.#mostHeldBytes = Math.max(this.#mostHeldBytes, this.#heldBytes)
    this.#judgedBytes = Math.min(this.#judgedBytes, treeBytes)
    if (usedBytes < limitBytes - headroom / 2) {
      this.#peakBytes = 0
      // A step that the peak has cut short must not keep the next one from beginning.
      this.#judgedBytes = 0
    } else if (usedBytes > this.#peakBytes + mib) {
      // The use still rises, so something else may have taken the memory that the tree once had. Lowering the
      // capacity to the present size would make maps that evict, which stay below it, shrink with every new peak.
      this.#judgedBytes = Math.min(this.#judgedBytes + usedBytes - this.#peakBytes, treeBytes)
      this.#peakBytes = usedBytes
      this.#heldBytes = Math.min(
        this.#heldBytes,
        treeBytes + Math.max(limitBytes - usedBytes, 0) / 2,
      )
    }
    const leastFree = Math.min(limitBytes - this.#peakBytes, headroom / 2)
    if (treeBytes >= this.#judgedBytes + minReusedBytes) {
      // The peak was garbage, as the reads of a `clear()` leave it, and the tree still has its memory.
      this.#judgedBytes = treeBytes
      // Near the limit, garbage has room only in what the deletes have freed, so the tree leaves a part of that.
      const sparedBytes = leastFree < headroom / 4 ? headroom / 2 : 0
      const reusedBytes = Math.min(treeBytes + leastFree / 2, this.#mostHeldBytes - sparedBytes)
      this.#heldBytes = Math.max(this.#heldBytes, reusedBytes)
    }
    const room = limitBytes - headroom - usedBytes
    const grown = room > 0 ? treeBytes + room / costPerByte : 0
    const small =
      (limitBytes - usedBytes + costPerByte * treeBytes) / (costPerByte + headroomPerByte)
    this.#capacityBytes = Math.floor(
      Math.max(grown, small, this.#heldBytes, guaranteedBytesOf(limitBytes)),
    )
    return this.#capacityBytes
  }
}
