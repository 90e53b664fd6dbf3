/** How many keys a batch reads. */
import { removeExpired } from '@conclave/core/internal'
import { expect, test } from 'vitest'
import { maxChunkSize } from '../../src/table/cursor.ts'
import { nextBatchOf } from '../../src/table/next-batch.ts'

test.each([
  [100, 256],
  [100_000, 3],
])(
  'in a table of mostly small values, a batch of %i bytes for each key has %i keys',
  (bytes, keyCount) => {
    const adds = { storedKey: '', bytes, capacity: { maxKeys: Infinity, maxBytes: Infinity } }
    const waiting = Array.from({ length: 300 }, (_, at) => ({
      item: { path: `/${at}`, change: { ...removeExpired, adds } },
      call: undefined,
    }))

    expect(nextBatchOf(waiting, maxChunkSize, undefined).size).toBe(keyCount)
  },
)
