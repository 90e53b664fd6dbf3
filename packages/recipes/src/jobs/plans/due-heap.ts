/** The plans of one member in the order in which they are due: a binary heap whose entries can be changed by path. */

interface Entry {
  readonly path: string
  dueMs: number
  index: number
}

/** At most one entry for each plan. */
export class DueHeap {
  readonly #entries: Entry[] = []
  readonly #byPath = new Map<string, Entry>()

  /** The plan that is due first. */
  get first(): { readonly path: string; readonly dueMs: number } | undefined {
    return this.#entries[0]
  }

  /** Adds a plan, or changes when it is due. */
  set(path: string, dueMs: number): void {
    let entry = this.#byPath.get(path)
    if (entry === undefined) {
      entry = { path, dueMs, index: this.#entries.length }
      this.#entries.push(entry)
      this.#byPath.set(path, entry)
    }
    entry.dueMs = dueMs
    this.#settle(entry)
  }

  /** Removes a plan, if it is there. */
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
      const child = left && right && right.dueMs < left.dueMs ? right : left
      if (parent !== undefined && parent.dueMs > entry.dueMs) this.#swap(entry, parent)
      else if (child !== undefined && child.dueMs < entry.dueMs) this.#swap(entry, child)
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
