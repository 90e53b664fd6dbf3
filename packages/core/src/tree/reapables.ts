/**
 * Znodes that are deleted automatically: containers that had children and have none now, and znodes
 * with a TTL that have no children and were not set for that long. This index finds those that are
 * due. The leader deletes them with an ordinary txn (leader/reaper.ts).
 *
 * Every replica updates the index with every change, so a new leader need not search the tree.
 * Emptied containers are in a set, childless znodes with a TTL in a heap, ordered by due time.
 */
import type { CreateMode } from './tree-txn.ts'
import type { Znode } from './znode.ts'
import { TransientSet } from '../transient.ts'

/** When a znode is deleted automatically: a TTL in ms, or one of the two values below. */
export type Reap = number
export const neverReaped: Reap = 0
/** For containers: deleted when they have had a child and have none now. */
export const reapedWhenEmptied: Reap = -1

/** The longest TTL, in ms: ZooKeeper's 40 bits, nearly 35 years. */
export const maxTtlMs = 2 ** 40 - 1

/** Returns false for an invalid TTL. */
export function isMode(mode: CreateMode): boolean {
  if (typeof mode === 'string') return true
  return Number.isInteger(mode.ttlMs) && mode.ttlMs > 0 && mode.ttlMs <= maxTtlMs
}

/** Returns when a znode of this mode is deleted automatically. */
export function reapOf(mode: CreateMode): Reap {
  if (typeof mode === 'object') return mode.ttlMs
  return mode === 'container' ? reapedWhenEmptied : neverReaped
}

/** Returns true if a znode is due for deletion at the wall-clock time `wallMs` (D6). */
export function isReapable(znode: Znode, wallMs: number): boolean {
  if (znode.reap === neverReaped || znode.numChildren > 0) return false
  return znode.reap === reapedWhenEmptied ? znode.createCount !== 0 : dueAt(znode) < wallMs
}

/** Returns the last moment at which a znode with a TTL must still exist. */
export function dueAt(znode: Znode): number {
  return znode.mtime + znode.reap
}

export class Reapables {
  /** Emptied containers, in the order in which they became empty. */
  readonly #emptied = new TransientSet<Znode>()
  /**
   * Childless znodes with a TTL, as a binary heap: no znode is due before its parent in the heap.
   */
  readonly #heap: Znode[] = []
  readonly #positions = new Map<Znode, number>()

  /** Number of znodes that will be reaped, now or later, if they do not change. */
  get size(): number {
    return this.#emptied.size + this.#heap.length
  }

  /** The childless znode whose TTL ends first. */
  get nextExpiring(): Znode | undefined {
    return this.#heap[0]
  }

  get hasEmptied(): boolean {
    return this.#emptied.size > 0
  }

  /**
   * Updates the index after a container or a znode with a TTL was created, was set, or got or lost
   * a child.
   */
  note(znode: Znode): void {
    if (znode.reap === reapedWhenEmptied) {
      if (znode.numChildren === 0 && znode.createCount !== 0) this.#emptied.add(znode)
      else this.#emptied.delete(znode)
      return
    }
    if (znode.numChildren > 0) {
      this.forget(znode)
      return
    }
    const position = this.#positions.get(znode)
    if (position === undefined) {
      this.#heap.push(znode)
      this.#siftUp(this.#heap.length - 1)
    } else {
      this.#siftUp(position)
      this.#siftDown(this.#positions.get(znode) ?? position)
    }
  }

  /** Removes a znode that was deleted, or is no longer a candidate for reaping. */
  forget(znode: Znode): void {
    if (this.#emptied.delete(znode)) return
    const position = this.#positions.get(znode)
    if (position === undefined) return
    this.#positions.delete(znode)
    const last = this.#heap.pop() as Znode
    if (last === znode) return
    this.#put(last, position)
    this.#siftUp(position)
    this.#siftDown(this.#positions.get(last) ?? position)
  }

  /**
   * Returns up to `max` znodes that are due at `wallMs`, without scanning the whole index. Alternates between
   * containers and TTL znodes, so that neither kind starves. The parity of `turn` picks the first kind.
   */
  due(wallMs: number, max: number, turn: number): Znode[] {
    const due: Znode[] = []
    const kinds = [this.#emptied[Symbol.iterator](), this.#expired(wallMs)]
    for (let next = turn; due.length < max && kinds.length > 0; next += 1) {
      const kind = next % kinds.length
      const found = (kinds[kind] as Iterator<Znode, unknown>).next()
      if (found.done === true) kinds.splice(kind, 1)
      else due.push(found.value)
    }
    return due
  }

  /** Returns up to `max` znodes whose TTL has expired at `wallMs`. */
  expired(wallMs: number, max: number): Znode[] {
    const due: Znode[] = []
    for (const znode of this.#expired(wallMs)) if (due.push(znode) === max) break
    return due
  }

  /** Yields the znodes whose TTL is over, each before those below it in the heap. */
  *#expired(wallMs: number): Generator<Znode, undefined, undefined> {
    const positions = [0]
    for (let position = positions.pop(); position !== undefined; position = positions.pop()) {
      const znode = this.#heap[position]
      if (znode === undefined || dueAt(znode) >= wallMs) continue
      yield znode
      positions.push(2 * position + 1, 2 * position + 2)
    }
  }

  #siftUp(from: number): void {
    const znode = this.#heap[from] as Znode
    let position = from
    while (position > 0) {
      const above = (position - 1) >> 1
      const parent = this.#heap[above] as Znode
      if (dueAt(parent) <= dueAt(znode)) break
      this.#put(parent, position)
      position = above
    }
    this.#put(znode, position)
  }

  #siftDown(from: number): void {
    const znode = this.#heap[from] as Znode
    let position = from
    for (;;) {
      const child = this.#earlierChild(position)
      if (child === null || dueAt(znode) <= dueAt(this.#heap[child] as Znode)) break
      this.#put(this.#heap[child] as Znode, position)
      position = child
    }
    this.#put(znode, position)
  }

  #earlierChild(position: number): number | null {
    const left = 2 * position + 1
    const [a, b] = [this.#heap[left], this.#heap[left + 1]]
    if (a === undefined) return null
    return b !== undefined && dueAt(b) < dueAt(a) ? left + 1 : left
  }

  #put(znode: Znode, position: number): void {
    this.#heap[position] = znode
    this.#positions.set(znode, position)
  }
}
