/**
 * Compacts this thread's heap, as a last resort before the kernel kills the container (ADR 0060). V8's own collections
 * leave holes that it does not reuse, so a leader's heap grows by megabytes a minute even while its tree does not.
 */
import { getHeapSpaceStatistics } from 'node:v8'
import { startImmediate, type ContainerMemory } from '@conclave/runtime'
import { heapUse } from './heap-capacity.ts'
import { headroomOf } from './memory-capacity.ts'

const mib = 1024 * 1024

/** Smaller holes are not worth the pause. */
const minHoleBytes = 4 * mib
/** A heap that has stopped growing gets nobody killed, whatever holes it has. */
const minGrowthBytes = 4 * mib
/** The thread pauses for 5 to 10 ms for each MiB, and a leader that is silent for a second is replaced. */
const maxUsedBytes = 48 * mib
/** A compaction takes up to this much before it frees anything. */
const minFreeBytes = 12 * mib
const minIntervalMs = 60_000

export interface HeapLayout {
  /** All long-lived objects. A compaction does not move the large ones, but takes time for them too. */
  readonly usedBytes: number
  /** The size of the old space, including its holes. */
  readonly sizeBytes: number
  readonly holeBytes: number
}

export function heapLayout(): HeapLayout {
  const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'old_space')
  const sizeBytes = space?.space_size ?? 0
  const holeBytes = sizeBytes - (space?.space_used_size ?? 0)
  return { usedBytes: heapUse().usedBytes, sizeBytes, holeBytes }
}

export class CompactionSchedule {
  #smallestBytes = Infinity
  #last = { atMs: -Infinity, sizeBytes: 0 }

  /**
   * Returns true if the caller should compact now. Call this while memory is short: only growth between the calls counts.
   * A heap that only returns to its size before the last compaction is left alone.
   */
  claim(heap: HeapLayout, memory: ContainerMemory, nowMs: number): boolean {
    const { usedBytes, sizeBytes, holeBytes } = heap
    this.#smallestBytes = Math.min(this.#smallestBytes, sizeBytes)
    const freeBytes = memory.limitBytes - memory.usedBytes
    const hasGrown =
      sizeBytes >= this.#smallestBytes + minGrowthBytes && sizeBytes > this.#last.sizeBytes
    const isNeeded =
      hasGrown && holeBytes >= minHoleBytes && freeBytes < headroomOf(memory.limitBytes) / 3
    const isAffordable = usedBytes <= maxUsedBytes && freeBytes >= minFreeBytes
    if (!isNeeded || !isAffordable || nowMs - this.#last.atMs < minIntervalMs) return false
    this.#last = { atMs: nowMs, sizeBytes }
    return true
  }
}

/** Uses an inspector session within the thread, which opens no port and sets no flag of the process. Never rejects. */
export async function compactHeap(): Promise<void> {
  // Deno would ask for a permission.
  if ('Deno' in globalThis) return
  try {
    const session = new (process.getBuiltinModule('node:inspector/promises').Session)()
    session.connect()
    // V8 holds a lock while it answers, so the session must end in a later turn.
    await session
      .post('HeapProfiler.collectGarbage')
      .finally(() => startImmediate(() => session.disconnect()))
  } catch {
    // This runtime has no inspector, or forbids it. The peer has warned that memory is low.
  }
}
