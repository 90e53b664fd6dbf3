/**
 * Compacts this thread's heap, as a last resort before the kernel kills the container (ADR 0060). V8's own collections
 * leave holes that it does not reuse, so a leader's heap grows by megabytes a minute even while its tree does not.
 */
import { getHeapSpaceStatistics } from 'node:v8'
import { startImmediate } from '@conclave/runtime'

const mib = 1024 * 1024

/** Smaller holes are not worth the pause. */
const minHoleBytes = 4 * mib
/** The thread pauses for 5 to 10 ms for each MiB, and a leader that is silent for a second is replaced. */
const maxUsedBytes = 48 * mib
const minIntervalMs = 60_000

/** The space of the heap that has the long-lived objects. */
export interface OldSpace {
  readonly usedBytes: number
  /** Includes the holes. */
  readonly sizeBytes: number
}

export function oldSpace(): OldSpace {
  const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'old_space')
  return { usedBytes: space?.space_used_size ?? 0, sizeBytes: space?.space_size ?? 0 }
}

export class CompactionSchedule {
  #last = { atMs: -Infinity, sizeBytes: 0 }

  /** Returns true if the caller should compact now. A heap that only returns to its former size is left alone. */
  claim({ usedBytes, sizeBytes }: OldSpace, nowMs: number): boolean {
    if (usedBytes > maxUsedBytes || sizeBytes - usedBytes < minHoleBytes) return false
    if (nowMs - this.#last.atMs < minIntervalMs || sizeBytes <= this.#last.sizeBytes) return false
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
