/**
 * A cached list of a lock's queue, from which contenders are removed as their deletions are seen. All waiters of a
 * session share it, so that a long queue is not listed again for each hand-over.
 */
import type { Session } from '@conclave/core'
import { nameOf } from '@conclave/core/internal'
import { isBefore, isUnordered, parseName, type Layout } from './layout.ts'
import type { QueuedName } from './queue.ts'

/** One `exists` costs about as much as listing this many children. */
const namesPerRead = 8

export class Listing {
  readonly #layout: Layout
  readonly #names: QueuedName[]
  /** True if the list is sorted by sequence number, which allows a binary search. */
  readonly #isNumbered: boolean

  /** Keeps `names`, which are in the order in which they entered. */
  constructor(layout: Layout, names: QueuedName[]) {
    this.#layout = layout
    this.#names = names
    this.#isNumbered = !names.some(isUnordered)
  }

  get names(): readonly QueuedName[] {
    return this.#names
  }

  /** Returns the contenders before the one at `path`, in their order; `undefined` if that one is not in the list. */
  before(path: string): readonly QueuedName[] | undefined {
    const index = this.#indexOf(path)
    return index < 0 ? undefined : this.#names.slice(0, index)
  }

  /** Notes that a znode is deleted. */
  remove(path: string): void {
    const index = this.#indexOf(path)
    if (index >= 0) this.#names.splice(index, 1)
  }

  /** Returns true if `check` is cheaper than listing the queue again. */
  isWorthChecking(names: readonly QueuedName[]): boolean {
    return names.length * namesPerRead <= this.#names.length
  }

  /** Checks which of these contenders still exist, and removes the others. */
  async check(session: Session, names: readonly QueuedName[]): Promise<void> {
    const stats = await Promise.all(names.map(({ path }) => session.exists(path)))
    for (const [index, { path }] of names.entries()) {
      if (stats[index] === undefined) this.remove(path)
    }
  }

  #indexOf(path: string): number {
    const names = this.#names
    if (!this.#isNumbered) return names.findIndex((one) => one.path === path)
    const wanted = parseName(this.#layout, nameOf(path))
    if (wanted === undefined) return -1
    let low = 0
    for (let high = names.length; low < high;) {
      const middle = (low + high) >>> 1
      if (isBefore(names[middle] as QueuedName, wanted)) low = middle + 1
      else high = middle
    }
    return names[low]?.path === path ? low : -1
  }
}
