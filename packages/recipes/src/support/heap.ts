/** A binary min-heap whose items can be moved and removed. */
import { TransientMap } from '@conclave/core/internal'

/** Where a heap notes the position of each item. */
interface Positions<Item> {
  get(item: Item): number | undefined
  set(item: Item, position: number): void
  delete(item: Item): unknown
}

/** An item that is in at most one heap with `inItems` at a time. */
export interface Positioned {
  /** -1 while it is in none. */
  position: number
}

/** Keeps the positions in the items, which is several times as fast as a map, and costs a heap no memory. */
export const inItems: Positions<Positioned> = {
  get: ({ position }) => (position < 0 ? undefined : position),
  set: (item, position) => (item.position = position),
  delete: (item) => (item.position = -1),
}

export class Heap<Item> {
  readonly #isBefore: (a: Item, b: Item) => boolean
  readonly #items: Item[] = []
  readonly #positions: Positions<Item>

  constructor(
    isBefore: (a: Item, b: Item) => boolean,
    positions: Positions<Item> = new TransientMap<Item, number>(),
  ) {
    this.#isBefore = isBefore
    this.#positions = positions
  }

  get first(): Item | undefined {
    return this.#items[0]
  }

  /** Yields the items from the first on, without removing them. Do not change the heap meanwhile. */
  *inOrder(): Generator<Item> {
    const items = this.#items
    // The positions below the yielded items, the next one last.
    const frontier = items.length > 0 ? [0] : []
    for (let at = frontier.pop(); at !== undefined; at = frontier.pop()) {
      yield items[at] as Item
      for (const below of [2 * at + 1, 2 * at + 2].filter((one) => one < items.length)) {
        const isLater = (one: number): boolean =>
          this.#isBefore(items[below] as Item, items[one] as Item)
        frontier.splice(frontier.findLastIndex(isLater) + 1, 0, below)
      }
    }
  }

  /** Adds the item, or moves it to its place after what it is ordered by has changed. */
  set(item: Item): void {
    this.#settle(item, this.#positions.get(item) ?? this.#items.push(item) - 1)
  }

  /** Removes the item, if it is there. */
  delete(item: Item): void {
    const position = this.#positions.get(item)
    if (position === undefined) return
    this.#positions.delete(item)
    const last = this.#items.pop() as Item
    if (last !== item) this.#settle(last, position)
  }

  /** Calls `set` or `delete`. */
  toggle(item: Item, isIn: boolean): void {
    if (isIn) this.set(item)
    else this.delete(item)
  }

  /** Moves an item up or down, from a position whose content does not count. */
  #settle(item: Item, from: number): void {
    const items = this.#items
    let at = from
    for (;;) {
      const [above, left] = [(at - 1) >> 1, 2 * at + 1]
      const isRight =
        left + 1 < items.length && this.#isBefore(items[left + 1] as Item, items[left] as Item)
      const below = isRight ? left + 1 : left
      let next: number
      if (at > 0 && this.#isBefore(item, items[above] as Item)) next = above
      else if (below < items.length && this.#isBefore(items[below] as Item, item)) next = below
      else break
      this.#put(items[next] as Item, at)
      at = next
    }
    this.#put(item, at)
  }

  #put(item: Item, at: number): void {
    this.#items[at] = item
    this.#positions.set(item, at)
  }
}
