/**
 * A map and a set for long-lived collections whose entries are added and deleted with each request.
 *
 * V8 rebuilds the hash table of a `Map` or `Set` after some deletions. The old table keeps its entries, and points to
 * the new one. Once a table is in the old generation, this chain retains every later entry until a major GC: each minor
 * GC copies them all, and the heap grows to several times the live size. These classes break the chain by periodically
 * moving their entries to a new `Map` or `Set`. See docs/decisions/0034-a-free-lock-is-one-write.md.
 *
 * Entries may be deleted during an iteration. After an addition, a running iterator may miss later changes.
 */

/** Low enough that the tables of a busy collection never reach the old generation. */
const deletionsPerMove = 64

/** Returns true if it is time to move. A move copies every entry, so large collections move less often. */
function isDue(deletionCount: number, size: number): boolean {
  return deletionCount > deletionsPerMove + 4 * size
}

export class TransientMap<Key, Value> {
  #map = new Map<Key, Value>()
  #deletionCount = 0

  get size(): number {
    return this.#map.size
  }

  has(key: Key): boolean {
    return this.#map.has(key)
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key)
  }

  set(key: Key, value: Value): void {
    if (isDue(this.#deletionCount, this.#map.size)) {
      this.#map = new Map(this.#map)
      this.#deletionCount = 0
    }
    this.#map.set(key, value)
  }

  delete(key: Key): boolean {
    this.#deletionCount += 1
    return this.#map.delete(key)
  }

  clear(): void {
    this.#map.clear()
  }

  keys(): IterableIterator<Key> {
    return this.#map.keys()
  }

  values(): IterableIterator<Value> {
    return this.#map.values()
  }

  [Symbol.iterator](): IterableIterator<[Key, Value]> {
    return this.#map.entries()
  }
}

export type ReadonlyTransientSet<Value> = Omit<TransientSet<Value>, 'add' | 'delete' | 'clear'>

export class TransientSet<Value> {
  #set = new Set<Value>()
  #deletionCount = 0

  get size(): number {
    return this.#set.size
  }

  has(value: Value): boolean {
    return this.#set.has(value)
  }

  add(value: Value): void {
    if (isDue(this.#deletionCount, this.#set.size)) {
      this.#set = new Set(this.#set)
      this.#deletionCount = 0
    }
    this.#set.add(value)
  }

  delete(value: Value): boolean {
    this.#deletionCount += 1
    return this.#set.delete(value)
  }

  clear(): void {
    this.#set.clear()
  }

  [Symbol.iterator](): IterableIterator<Value> {
    return this.#set.values()
  }
}
