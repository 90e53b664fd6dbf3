/**
 * Keeps a burst of calls from filling a small container. Each queued write has a copy of its value, and sending it takes
 * more memory again. So once the data has filled the replicas' memory, a backlog may grow only while the container has
 * memory for both. Before that, the estimate would refuse bursts that fit (ADR 0060).
 */
import { processMemory } from '@conclave/runtime'

/** A backlog of this size is always allowed: an application that fills its own memory keeps its Conclave. */
const minRoomBytes = 8 * 1024 * 1024
/** Sending a backlog leaves dead buffers, and V8 lets 32 MB of them lie in each of two threads. */
const garbageBytes = 64 * 1024 * 1024
/** Measuring reads files, so it is repeated only when the backlog has changed by this much. */
const stepBytes = 1024 * 1024

/** `minCount` calls are always allowed, and memory is measured after each `stepCount` more. Each may still grow by `growthBytes`. */
type CallCosts = Readonly<Record<'minCount' | 'stepCount' | 'growthBytes', number>>

/** A pending write takes about 2 KB besides its value. */
const pendingWrites = { minCount: 10_000, stepCount: 500, growthBytes: 0 }

export class BacklogRoom {
  /** True from the first write that the leader has refused for lack of memory. Deletes do not shrink a process. */
  wasMemoryFull = false
  readonly #findContainer: typeof processMemory
  readonly #calls: CallCosts
  #measured = { atBytes: 0, roomBytes: Infinity }
  #counted = { atCount: 0, hasRoom: true }

  constructor(findContainer = processMemory, calls: CallCosts = pendingWrites) {
    this.#calls = calls
    this.#findContainer = findContainer
  }

  /** Returns false if a backlog of `count` calls may not grow, however small their values are. */
  hasRoomAfter(count: number): boolean {
    const { minCount, stepCount, growthBytes } = this.#calls
    if (count < minCount) {
      this.#counted.atCount = 0
      return true
    }
    if (Math.abs(count - this.#counted.atCount) >= stepCount)
      this.#counted = { atCount: count, hasRoom: this.#spareBytes() > count * growthBytes }
    return this.#counted.hasRoom
  }

  /** Returns the size that a backlog of `bytes` may have. */
  measure(bytes: number): number {
    if (bytes <= minRoomBytes || !this.wasMemoryFull) {
      this.#measured.atBytes = 0
      return Infinity
    }
    if (Math.abs(bytes - this.#measured.atBytes) >= stepBytes)
      this.#measured = { atBytes: bytes, roomBytes: Math.max(this.#spareBytes(), minRoomBytes) }
    return this.#measured.roomBytes
  }

  #spareBytes(): number {
    const { limitBytes = Infinity, usedBytes = 0 } = this.#findContainer()?.() ?? {}
    return limitBytes - usedBytes - garbageBytes
  }
}
