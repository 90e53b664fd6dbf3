/** Walks heaps in their order, without a copy. */
import type { Heap } from './heap.ts'

/** Yields what `next` returns. Each item stays out of its heap until the loop ends. */
export function* visit<Item>(
  next: () => Item | undefined,
  heapOf: (item: Item) => Heap<Item>,
): Generator<Item> {
  const taken: Item[] = []
  try {
    for (let item = next(); item !== undefined; item = next()) {
      yield item
      heapOf(item).delete(item)
      taken.push(item)
    }
  } finally {
    for (const item of taken) heapOf(item).set(item)
  }
}
