/** A min-heap of stored schedules by due time, indexed by path so that entries can be updated and removed. */

/** A schedule, and when it is due. */
export interface DueSchedule {
  readonly path: string
  readonly dueMs: number
}

interface Entry extends DueSchedule {
  dueMs: number
  index: number
  /** Breaks ties, so that `oldest` and `first` agree on the order. */
  readonly serial: number
}

function isBefore(a: Entry, b: Entry): boolean {
  return a.dueMs === b.dueMs ? a.serial < b.serial : a.dueMs < b.dueMs
}

/** At most one entry for each schedule. */
export class DueHeap {
  readonly #entries: Entry[] = []
  readonly #byPath = new Map<string, Entry>()
  #addedCount = 0

  /** The schedule that is due first. */
  get first(): DueSchedule | undefined {
    return this.#entries[0]
  }

  /** Returns up to `count` schedules in order. Stops after the first schedule that is due later than `upToMs`. */
  oldest(count: number, upToMs: number): DueSchedule[] {
    const found: Entry[] = []
    // The children of the found entries, the oldest last.
    const frontier = this.#entries.slice(0, 1)
    for (let entry = frontier.pop(); entry !== undefined; entry = frontier.pop()) {
      if (found.push(entry) === count || entry.dueMs > upToMs) break
      for (const child of this.#entries.slice(2 * entry.index + 1, 2 * entry.index + 3)) {
        frontier.splice(frontier.findLastIndex((one) => isBefore(child, one)) + 1, 0, child)
      }
    }
    return found
  }

  /** Adds a schedule, or changes when it is due. */
  set(path: string, dueMs: number): void {
    let entry = this.#byPath.get(path)
    if (entry === undefined) {
      entry = { path, dueMs, index: this.#entries.length, serial: (this.#addedCount += 1) }
      this.#entries.push(entry)
      this.#byPath.set(path, entry)
    }
    entry.dueMs = dueMs
    this.#settle(entry)
  }

  /** Removes a schedule, if it is there. */
  delete(path: string): void {
    const entry = this.#byPath.get(path)
    const last = this.#entries.at(-1)
    if (entry === undefined || last === undefined) return
    this.#swap(entry, last)
    this.#entries.pop()
    this.#byPath.delete(path)
    if (last !== entry) this.#settle(last)
  }

  /** Moves an entry up or down to its place. */
  #settle(entry: Entry): void {
    const entries = this.#entries
    for (;;) {
      const parent = entry.index === 0 ? undefined : entries[(entry.index - 1) >> 1]
      const left = entries[2 * entry.index + 1]
      const right = entries[2 * entry.index + 2]
      const child = left && right && isBefore(right, left) ? right : left
      if (parent !== undefined && isBefore(entry, parent)) this.#swap(entry, parent)
      else if (child !== undefined && isBefore(child, entry)) this.#swap(entry, child)
      else return
    }
  }

  #swap(a: Entry, b: Entry): void {
    const { index } = a
    a.index = b.index
    b.index = index
    this.#entries[a.index] = a
    this.#entries[b.index] = b
  }
}
