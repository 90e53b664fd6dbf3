/** When a chain of small runs gets a new snapshot. */
import { expect, test } from 'vitest'
import { maxRunCountOf, paceOf } from '../../src/formation/archive/support/timing.ts'

test.each([1e4, 24e6, 240e6, 2.4e9])(
  'in a database, snapshots of %d bytes add at most 1 KiB to each run',
  (dataBytes) => {
    const runCount = maxRunCountOf(dataBytes, paceOf({ isDatabase: true }))

    expect(dataBytes / runCount).toBeLessThanOrEqual(1024)
    expect(runCount).toBeGreaterThanOrEqual(2_000)
  },
)

test('in a bucket, a restore needs at most 1,000 requests for them', () => {
  const counts = [1e4, 4_096_000, 240e6].map((bytes) =>
    maxRunCountOf(bytes, paceOf({ isDatabase: false })),
  )

  expect(counts).toEqual([100, 500, 1_000])
})
