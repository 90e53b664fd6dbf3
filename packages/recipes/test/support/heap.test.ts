import { expect, test } from 'vitest'
import { Heap } from '../../src/support/heap.ts'
import { seededEntropy } from '../seeded-entropy.ts'

test('a heap has its least item first, after any additions, moves and removals', () => {
  const entropy = seededEntropy(1)
  const below = (bound: number): number => Math.floor(entropy.fraction() * bound)
  const items = Array.from({ length: 50 }, () => ({ rank: 0 }))
  const heap = new Heap<{ rank: number }>((a, b) => a.rank < b.rank)
  const present = new Set<{ rank: number }>()
  for (let step = 0; step < 5_000; step += 1) {
    const item = below(4) === 0 ? (heap.first ?? items[0]!) : items[below(items.length)]!
    const isIn = below(3) > 0
    item.rank = below(100)
    heap.toggle(item, isIn)
    present[isIn ? 'add' : 'delete'](item)
    expect(heap.first?.rank ?? Infinity).toBe(Math.min(...Array.from(present, ({ rank }) => rank)))
  }
})
