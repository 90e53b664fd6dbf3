/**
 * Tracks the znodes or sessions that have changed since the last checkpoint (an incremental update of the snapshot).
 *
 * `freeze` ends the current generation of changes, and the checkpoint then reads them with `take` while writes
 * continue. Frozen items are copy-on-write: `mark` must be called before an item changes, and saves the item's record
 * if the checkpoint has not read it yet.
 *
 * Each item stores its own index in the list, because a `Set` of paths would cost several lookups per create.
 *
 * Invariant D2: the taken records show the state at the freeze, not later changes.
 */
import { assert } from '../assert.ts'
import type { SnapshotRecord } from './snapshot.ts'

/** An item of a `DirtySet`. Only the set writes these fields. */
export interface Dirtyable {
  /** The last generation in which the item has changed; 0 for none. */
  dirtyGeneration: number
  /** The item's index in the list of changed items of that generation. */
  dirtyIndex: number
}

/** The list is compacted once dropped entries outnumber live ones by this many. */
const minCompacted = 1_024

export class DirtySet<Item extends Dirtyable> {
  readonly #recordOf: (item: Item, borrows?: boolean) => SnapshotRecord
  /** Starts at 2, so that an item that has never changed (0) is not mistaken for one of the previous generation. */
  #generation = 2
  /** Changed items, in order of first change. `remove` replaces an item with its tombstone, `drop` with `null`. */
  #changed: (Item | SnapshotRecord | null)[] = []
  #droppedCount = 0
  #frozen: (Item | SnapshotRecord | null)[] = []
  #takenCount = 0
  /** The size of the changed items' data. Their owner counts it, and a freeze resets it. */
  bytes = 0
  /** The same for the data of deleted items. */
  deletedBytes = 0

  /** `recordOf` returns the record of an item as it is now. `borrows` is that of `Checkpoint.take`. */
  constructor(recordOf: (item: Item, borrows?: boolean) => SnapshotRecord) {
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

  /** True if the snapshot on disk has the item as it is now. The last checkpoint does not count: it may still be running. */
  isWritten(item: Item): boolean {
    return item.dirtyGeneration < this.#generation - 1
  }

  /** Notes that an item is about to change. */
  mark(item: Item): void {
    const { dirtyGeneration: last, dirtyIndex: index } = item
    if (last === this.#generation) return
    const isFrozen = last === this.#generation - 1 && index < this.#frozen.length
    if (isFrozen && index >= this.#takenCount) this.#frozen[index] = this.#recordOf(item)
    item.dirtyGeneration = this.#generation
    item.dirtyIndex = this.#changed.length
    this.#changed.push(item)
  }

  /** Replaces a deleted item with the tombstone `gone`. Call `mark` first. */
  remove(item: Item, gone: SnapshotRecord): void {
    this.#changed[item.dirtyIndex] = gone
  }

  /** Forgets a deleted item that was created in this generation: no checkpoint has it, or will need it. */
  drop(item: Item): void {
    this.#changed[item.dirtyIndex] = null
    this.#droppedCount += 1
    if (this.#droppedCount > this.size + minCompacted) this.#compact()
  }

  /** Marks all items, for a full checkpoint. Drops the records that a failed checkpoint has not taken. */
  markAll(items: Iterable<Item>): void {
    this.#frozen = []
    this.#takenCount = 0
    for (const item of items) this.mark(item)
  }

  /** Ends the generation. Its changes can be taken from now on. */
  freeze(): void {
    assert(this.#frozen.length === 0, 'D2: never two checkpoints at once')
    if (this.#droppedCount > 0) this.#compact()
    this.#frozen = this.#changed
    this.#changed = []
    this.bytes = 0
    this.deletedBytes = 0
    this.#generation += 1
  }

  /**
   * Takes up to `max` frozen records, each as it was at the freeze. A path that was deleted and created
   * again has a record for each, in this order.
   */
  take(max: number, borrows = false): SnapshotRecord[] {
    const frozen = this.#frozen
    const end = Math.min(this.#takenCount + max, frozen.length)
    // Preallocate: many callers take one record at a time, and V8 would grow an empty array to 17 slots.
    const taken = new Array<SnapshotRecord>(end - this.#takenCount)
    for (let index = this.#takenCount; index < end; index += 1) {
      const one = frozen[index] as Item | SnapshotRecord
      taken[index - this.#takenCount] = 'dirtyIndex' in one ? this.#recordOf(one, borrows) : one
      // Allow it to be garbage-collected.
      frozen[index] = null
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
      if ('dirtyIndex' in one) one.dirtyIndex = kept.length
      kept.push(one)
    }
    this.#changed = kept
    this.#droppedCount = 0
  }
}
