/** A binary min-heap whose items can be moved and removed. */
import { TransientMap } from '@conclave/core/internal'

export class Heap<Item> {
  readonly #isBefore: (a: Item, b: Item) => boolean
  readonly #items: Item[] = []
  readonly #positions = new TransientMap<Item, number>()

  constructor(isBefore: (a: Item, b: Item) => boolean) {
    this.#isBefore = isBefore
  }

  get first(): Item | undefined {
    return this.#items[0]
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
