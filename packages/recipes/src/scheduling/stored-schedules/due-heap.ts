/** A min-heap of stored schedules by due time, indexed by path so that entries can be updated and removed. */
import { Heap, inItems, type Positioned } from '../../support/heap.ts'

/** A schedule, and when it is due. */
export interface DueSchedule {
  readonly path: string
  readonly dueMs: number
}

interface Entry extends DueSchedule, Positioned {
  dueMs: number
  /** Breaks ties, so that `oldest` and `first` agree on the order. */
  readonly serial: number
}

function isBefore(a: Entry, b: Entry): boolean {
  return a.dueMs === b.dueMs ? a.serial < b.serial : a.dueMs < b.dueMs
}

/** At most one entry for each schedule. */
export class DueHeap {
  readonly #heap = new Heap<Entry>(isBefore, inItems)
  readonly #byPath = new Map<string, Entry>()
  #addedCount = 0

  /** The schedule that is due first. */
  get first(): DueSchedule | undefined {
    return this.#heap.first
  }

  /** Returns up to `count` schedules in order. Stops after the first schedule that is due later than `upToMs`. */
  oldest(count: number, upToMs: number): DueSchedule[] {
    const found: Entry[] = []
    for (const entry of this.#heap.inOrder()) {
      if (found.push(entry) === count || entry.dueMs > upToMs) break
    }
    return found
  }

  /** Adds a schedule, or changes when it is due. */
  set(path: string, dueMs: number): void {
    const entry = this.#byPath.getOrInsertComputed(path, () => {
      return { path, dueMs, position: -1, serial: (this.#addedCount += 1) }
    })
    entry.dueMs = dueMs
    this.#heap.set(entry)
  }

  /** Removes a schedule, if it is there. */
  delete(path: string): void {
    const entry = this.#byPath.get(path)
    if (entry !== undefined) this.#heap.delete(entry)
    this.#byPath.delete(path)
  }
}
