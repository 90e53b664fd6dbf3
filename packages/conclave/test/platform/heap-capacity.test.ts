import { describe, expect, test } from 'vitest'
import {
  adviceOnFullHeap,
  HeapCapacity,
  heapLimitBytes,
  heapUse,
} from '../../src/platform/heap-capacity.ts'
import { oldGenerationBytes } from '../../src/platform/heap-limit.ts'

const mib = 1024 * 1024
const limitBytes = 100 * mib
const use = (usedMib: number) => ({ usedBytes: usedMib * mib, limitBytes })
/** 320 bytes each. */
const znodesIn = (count: number): number => Math.floor((count * mib) / 320)

describe('the capacity in a heap', () => {
  test('is three quarters of it, however much garbage it contains', () => {
    const capacity = new HeapCapacity()

    expect(capacity.measure(use(20), 1_000)).toBe(znodesIn(75))
    expect(capacity.measure(use(95), 2_000)).toBe(znodesIn(75))
  })

  test('is what a collection leaves, plus the znodes that existed then', () => {
    const capacity = new HeapCapacity()
    capacity.measure(use(80), 50_000)

    expect(capacity.measure(use(45), 60_000)).toBe(60_000 + znodesIn(30))
    // Garbage again: nothing new is known.
    expect(capacity.measure(use(70), 70_000)).toBe(60_000 + znodesIn(30))
    expect(capacity.measure(use(74), 90_000)).toBe(60_000 + znodesIn(30))
  })

  test('is there while a quarter is unused, however many small znodes were loaded', () => {
    expect(new HeapCapacity().measure(use(65), 500_000)).toBe(500_000 + znodesIn(10))
  })

  test('suffices for a small tree, even if the application fills the heap', () => {
    const capacity = new HeapCapacity()
    capacity.measure(use(99), 10)

    expect(capacity.measure(use(98), 10)).toBe(znodesIn(5))
  })
})

test('the heap of this thread is measured without its young generation', () => {
  const { usedBytes, limitBytes: limit } = heapUse()

  expect(usedBytes).toBeGreaterThan(mib)
  expect(usedBytes).toBeLessThan(limit)
  expect(limit).toBe(heapLimitBytes())
})

test.each([
  ['a large machine', 4_288, '', undefined, 4_096],
  ['a small machine', 280, '', undefined, 210],
  ['a thread', 280, '', 24, 256],
  ['a small old generation', 240, '--max-old-space-size=48', 192, 48],
  ['the last flag', 112, '--max-old-space-size=32 --max_old_space_size=64', 48, 64],
  ['a large young generation', 4_480, '--max-semi-space-size=128', 48, 4_096],
  ['a size that V8 rounds up', 4_480, '--max-semi-space-size=100', 48, 4_096],
  ['a flag that came too late', 112, '--max-old-space-size=8192', 48, 64],
])('the limit of the old generation is known: %s', (_, heapMib, flags, threadYoungMib, oldMib) => {
  const facts = { heapBytes: heapMib * mib, flags, threadYoungMib }

  expect(oldGenerationBytes(facts)).toBe(oldMib * mib)
})

test('a thread that ended because of its full heap needs a larger one; other errors are no such case', () => {
  const full = Object.assign(new Error('Worker terminated'), { code: 'ERR_WORKER_OUT_OF_MEMORY' })

  expect(adviceOnFullHeap(full)).toMatch(/the \d+ MiB of its heap.*larger --max-old-space-size/)
  expect(adviceOnFullHeap(new Error('another'))).toBeUndefined()
})
