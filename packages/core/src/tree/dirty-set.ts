/**
 * Knows which znodes or sessions have changed since the last checkpoint, and how the frozen ones were.
 *
 * Each freeze ends a generation and begins the next. `mark` must be called before an item changes. So
 * a frozen item is either unchanged when it is taken, or its record was kept before its change.
 *
 * Each item knows its own place, because a set of all paths costs a create several searches.
 *
 * Invariant D2: the taken records show the state at the freeze, not later changes.
 */
import { assert } from '../assert.ts'
import type { SnapshotRecord } from './snapshot.ts'

/** An item of a `DirtySet`. Only the set writes these fields. */
export interface Dirtyable {
  /** The last generation in which the item has changed; 0 for none. */
  dirtyGeneration: number
  /** Its place among the changed items of that generation. */
  dirtyPlace: number
}

/** Fewer dropped items than this keep their places. */
const minCompacted = 1_024

export class DirtySet<Item extends Dirtyable> {
  readonly #recordOf: (item: Item) => SnapshotRecord
  #generation = 2
  /** In the order of their first change. An item that is final was replaced by its record, a dropped one by `null`. */
  #changed: (Item | SnapshotRecord | null)[] = []
  #droppedCount = 0
  #frozen: (Item | SnapshotRecord | null)[] = []
  #takenCount = 0

  /** `recordOf` returns the record of an item as it is now. */
  constructor(recordOf: (item: Item) => SnapshotRecord) {
    this.#recordOf = recordOf
  }

  /** Number of records that have changed since the last freeze. */
  get size(): number {
    return this.#changed.length - this.#droppedCount
  }

  /** Rises with each freeze. */
  get generation(): number {
    return this.#generation
  }

  /** Notes that an item is about to change. */
  mark(item: Item): void {
    const { dirtyGeneration: last, dirtyPlace: place } = item
    if (last === this.#generation) return
    const isFrozen = last === this.#generation - 1 && place < this.#frozen.length
    if (isFrozen && place >= this.#takenCount) this.#frozen[place] = this.#recordOf(item)
    item.dirtyGeneration = this.#generation
    item.dirtyPlace = this.#changed.length
    this.#changed.push(item)
  }

  /** Notes that an item is deleted, after `mark`. `gone` tells the checkpoint. */
  remove(item: Item, gone: SnapshotRecord): void {
    this.#changed[item.dirtyPlace] = gone
  }

  /** Forgets a deleted item that was created in this generation: no checkpoint has it, or will need it. */
  drop(item: Item): void {
    this.#changed[item.dirtyPlace] = null
    this.#droppedCount += 1
    if (this.#droppedCount > this.size + minCompacted) this.#compact()
  }

  /** Ends the generation. Its changes can be taken from now on. */
  freeze(): void {
    assert(this.#frozen.length === 0, 'D2: never two checkpoints at once')
    if (this.#droppedCount > 0) this.#compact()
    this.#frozen = this.#changed
    this.#changed = []
    this.#generation += 1
  }

  /**
   * Takes up to `max` frozen records, each as it was at the freeze. A path that was deleted and created
   * again has a record for each, in this order.
   */
  take(max: number): SnapshotRecord[] {
    const frozen = this.#frozen
    const end = Math.min(this.#takenCount + max, frozen.length)
    // Many callers take one record at a time. An empty array that grows has capacity for 17.
    const taken = new Array<SnapshotRecord>(end - this.#takenCount)
    for (let place = this.#takenCount; place < end; place += 1) {
      const one = frozen[place] as Item | SnapshotRecord
      taken[place - this.#takenCount] = 'dirtyPlace' in one ? this.#recordOf(one) : one
      // Allow it to be garbage-collected.
      frozen[place] = null
    }
    this.#takenCount = end
    if (end === frozen.length) {
      this.#frozen = []
      this.#takenCount = 0
    }
    return taken
  }

  #compact(): void {
    const kept: (Item | SnapshotRecord)[] = []
    for (const one of this.#changed) {
      if (one === null) continue
      if ('dirtyPlace' in one) one.dirtyPlace = kept.length
      kept.push(one)
    }
    this.#changed = kept
    this.#droppedCount = 0
  }
}
