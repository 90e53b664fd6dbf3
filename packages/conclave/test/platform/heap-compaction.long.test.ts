/** When a heap is compacted, and that this frees its holes. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { compactHeap, CompactionSchedule, heapLayout } from '../../src/platform/heap-compaction.ts'

const mib = 2 ** 20

/** Shows a new schedule a heap of 36 MiB, and returns a function that asks it again. Sizes are in MiB. */
function newSchedule() {
  const schedule = new CompactionSchedule()
  const claim = ({ used = 32, size = 44, holes = 8, free = 25, atMs = 0 }) =>
    schedule.claim(
      { usedBytes: used * mib, sizeBytes: size * mib, holeBytes: holes * mib },
      { limitBytes: 512 * mib, usedBytes: (512 - free) * mib },
      atMs,
    )
  expect(claim({ size: 36 })).toBe(false)
  return claim
}

test.each([
  ['its holes are small', { holes: 3 }],
  ['it has hardly grown', { size: 38 }],
  ['the pause would be too long', { used: 200 }],
  ['enough memory is free', { free: 40 }],
  ['the compaction itself might not fit', { free: 8 }],
])('a heap is not compacted while %s', (_, state) => {
  const claim = newSchedule()
  expect(claim(state)).toBe(false)
  expect(claim({})).toBe(true)
})

test('the next compaction needs both a minute and a larger heap', () => {
  const claim = newSchedule()
  expect(claim({ size: 44 })).toBe(true)
  expect(claim({ size: 45, atMs: 59_000 })).toBe(false)
  expect(claim({ size: 44, atMs: 600_000 })).toBe(false)
  expect(claim({ size: 45, atMs: 601_000 })).toBe(true)
})

test('large arrays count as used, although they are outside the old space', async () => {
  const array = Array.from({ length: 2 * mib }, () => 0.5)
  await compactHeap()
  const { usedBytes, sizeBytes, holeBytes } = heapLayout()
  expect(usedBytes - (sizeBytes - holeBytes)).toBeGreaterThanOrEqual(8 * array.length)
})

test('a compaction frees the holes between objects that stay', async () => {
  const objects = Array.from({ length: 400_000 }, (_, at): unknown => [at, at, at])
  await compactHeap()
  const before = heapLayout()
  for (let at = 0; at < objects.length; at += 2) objects[at] = undefined
  await compactHeap()
  expect(before.sizeBytes - heapLayout().sizeBytes).toBeGreaterThan(4 * mib)
  expect(objects[1]).toEqual([1, 1, 1])
})

test('a runtime without an inspector causes no error', async () => {
  const load = vi.spyOn(process, 'getBuiltinModule').mockImplementation(() => {
    throw new Error('Inspector is not available')
  })
  onTestFinished(() => load.mockRestore())
  await expect(compactHeap()).resolves.toBeUndefined()
  expect(load).toHaveBeenCalled()
})
