/** When a heap is compacted, and that this frees its holes. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { compactHeap, CompactionSchedule, oldSpace } from '../../src/platform/heap-compaction.ts'

const mib = 2 ** 20
const spaceOf = (used: number, size: number) => ({ usedBytes: used * mib, sizeBytes: size * mib })

test.each([
  ['large holes', 28, 44, true],
  ['small holes', 28, 31, false],
  ['too much to pause for', 200, 300, false],
])('a heap with %s uses %i of %i MiB; compacted: %s', (_, used, size, isDue) => {
  expect(new CompactionSchedule().claim(spaceOf(used, size), 0)).toBe(isDue)
})

test('the next compaction needs both a minute and a larger heap', () => {
  const schedule = new CompactionSchedule()
  expect(schedule.claim(spaceOf(28, 44), 0)).toBe(true)
  expect(schedule.claim(spaceOf(28, 45), 59_000)).toBe(false)
  expect(schedule.claim(spaceOf(28, 44), 600_000)).toBe(false)
  expect(schedule.claim(spaceOf(28, 45), 601_000)).toBe(true)
})

test('a compaction frees the holes between objects that stay', async () => {
  const objects = Array.from({ length: 400_000 }, (_, at): unknown => [at, at, at])
  await compactHeap()
  const before = oldSpace()
  for (let at = 0; at < objects.length; at += 2) objects[at] = undefined
  await compactHeap()
  expect(before.sizeBytes - oldSpace().sizeBytes).toBeGreaterThan(4 * mib)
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
