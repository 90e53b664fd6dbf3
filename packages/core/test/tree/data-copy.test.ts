/** Copies of znode data are independent of the original, and keep little memory alive. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { copyOfData } from '../../src/tree/data-copy.ts'

describe('copies of data', () => {
  test('they equal the original, and later copies or changes do not affect them', async () => {
    await fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 400 }), { maxLength: 60 }), (values) => {
        const copies = values.map((value) => copyOfData(value))
        const expected = values.map((value) => [...value])
        for (const value of values) value.fill(0)

        expect(copies.map((copy) => [...copy])).toEqual(expected)
      }),
    )
  })

  test('a view copies only its own part of a larger buffer', () => {
    const memory = Uint8Array.from({ length: 10_000 }, (_, index) => index)

    const copy = copyOfData(memory.subarray(300, 500))

    expect([...copy]).toEqual([...memory.slice(300, 500)])
    expect(copy.buffer).not.toBe(memory.buffer)
  })

  test('each keeps at most one slab, or its own length, in memory', () => {
    for (const length of [0, 1, 64, 65, 100, 256, 257, 1_024, 100_000]) {
      const copy = copyOfData(new Uint8Array(length))

      expect(copy.buffer.byteLength).toBeLessThanOrEqual(Math.max(1_024, length))
    }
  })
})
