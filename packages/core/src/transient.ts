/**
 * A map and a set that live long, while their entries come and go with each request.
 *
 * V8 rebuilds the table of a `Map` or `Set` after some deletions. The old table keeps its entries, and points to the new
 * one. Once one table is in the old generation, that chain holds every later entry until a full collection: each young
 * collection copies them all, and the heap grows to several times what is in use. These two break the chain by moving to a
 * new collection now and then. See docs/decisions/0034-a-free-lock-is-one-write.md.
 *
 * Entries may be deleted during an iteration. After an addition, a running iterator may miss later changes.
 */

/** Few enough that the tables of a busy collection die young. */
const deletionsPerMove = 64

/** A move copies each entry, so a large collection moves less often. */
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
