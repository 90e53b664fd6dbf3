/** Divides the memory beyond a tree's capacity: small values outlast large ones, and jobs outlast both (ADR 0060). */
import type { MemoryBudget } from '@conclave/core/internal'
import type { ContainerMemory } from '@conclave/runtime'
import { guaranteedBytesOf, headroomOf } from '../../platform/memory-capacity.ts'

export class MemoryReserves {
  /** The size of the tree when it became full. A snapshot from the leader can take it far beyond the capacity at once. */
  #filledBytes: number | undefined
  /** The size of the tree when small values ran out of room too. */
  #exhaustedBytes: number | undefined

  /** Call this with each measurement. `maxBytes` is the capacity. */
  budgetOf(
    memory: ContainerMemory,
    treeBytes: number,
    maxBytes: number,
  ): Omit<MemoryBudget, 'maxZnodes'> {
    const { limitBytes, usedBytes } = memory
    // Maps with `evict` stop an eighth earlier, which leaves room for the data that cannot be evicted.
    const evictingBytes = Math.min(
      Math.max((maxBytes * 7) / 8, guaranteedBytesOf(limitBytes)),
      maxBytes,
    )
    const isFull = treeBytes >= maxBytes
    this.#filledBytes = isFull ? (this.#filledBytes ?? treeBytes) : undefined
    const filledBytes = Math.max(this.#filledBytes ?? 0, maxBytes)
    const smallValueBytes = endOfRoom(filledBytes, smallValueRoomOf(memory))
    const isExhausted = isFull && treeBytes >= smallValueBytes
    this.#exhaustedBytes = isExhausted ? (this.#exhaustedBytes ?? treeBytes) : undefined
    const half = headroomOf(limitBytes) / 2
    const jobBytes = Math.max(
      // However far the tree is beyond the capacity, jobs continue while half of the headroom is free.
      endOfRoom(treeBytes, limitBytes - usedBytes - half),
      endOfRoom(this.#exhaustedBytes ?? treeBytes, jobRoomOf(memory)),
    )
    const reserveBytes = Math.max(half, jobBytes - maxBytes)
    return { evictingBytes, maxBytes, smallValueBytes, reserveBytes }
  }
}

/** Returns 0 if there is no room, so that not even a tree that has shrunk may grow. */
function endOfRoom(startBytes: number, roomBytes: number): number {
  return roomBytes > 0 ? startBytes + roomBytes : 0
}

/**
 * Returns how much small values may add to a full tree: at most a quarter of the headroom, and a third of what is free
 * beyond another quarter. The result falls as they take memory, so a flood of them stops well before the limit.
 */
function smallValueRoomOf({ limitBytes, usedBytes }: ContainerMemory): number {
  const quarter = headroomOf(limitBytes) / 4
  return Math.min(Math.max(limitBytes - usedBytes - quarter, 0) / 3, quarter)
}

/** Returns how much jobs may add after small values have stopped. What stays free is for a compaction of the heap. */
function jobRoomOf({ limitBytes, usedBytes }: ContainerMemory): number {
  return (limitBytes - usedBytes - headroomOf(limitBytes) / 6) / 3
}
