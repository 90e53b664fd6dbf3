import type { MessagePackReader } from '@conclave/runtime'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { packTuple, TupleError, tupleReader } from '../../src/codec/tuple.ts'

const anyInteger = fc.oneof(
  fc.maxSafeInteger(),
  fc.integer(),
  fc.integer({ min: -70_000, max: 70_000 }),
  fc.integer({ min: -300, max: 300 }),
)
const anyLength = fc.oneof(fc.nat(300), fc.constantFrom(65_535, 65_536))
const anyData = fc.option(
  anyLength.map((length) => Uint8Array.from({ length }, (_, at) => at & 0xff)),
)

/** Returns a reader at the beginning of the tuple, with other bytes around it. */
function readerOf(tuple: readonly unknown[], length = tuple.length): MessagePackReader {
  const packed = packTuple(tuple, 3, 2)
  const reader = tupleReader()
  reader.begin(packed, 3, packed.length - 2, length)
  return reader
}

describe('tuple reader', () => {
  test('integers of every size are read as they were packed', async () => {
    await fc.assert(
      fc.property(fc.array(anyInteger, { maxLength: 15 }), (integers) => {
        const reader = readerOf(integers)

        expect(integers.map(() => reader.integer())).toEqual(integers)
      }),
    )
  })

  test('data is read as it was packed, into its own memory', async () => {
    await fc.assert(
      fc.property(anyData, anyInteger, (data, integer) => {
        const packed = packTuple([data, integer])
        const reader = tupleReader()
        reader.begin(packed, 0, packed.length, 2)
        const read = reader.data()
        expect(reader.integer()).toBe(integer)
        packed.fill(0xff)

        expect(read === null ? null : Buffer.from(read).equals(data ?? Buffer.alloc(0))).toBe(
          data === null ? null : true,
        )
      }),
      { numRuns: 50 },
    )
  })

  test('endsWithNull is true only before a final null, and at is the offset of the next field', () => {
    const one = readerOf([5, null])
    expect(one.endsWithNull).toBe(false)
    one.integer()
    expect(one.endsWithNull).toBe(true)

    const other = readerOf([5, [null]])
    other.integer()
    expect(other.endsWithNull).toBe(false)
    expect(other.at).toBe(3 + 2)
  })

  test('values of other types are rejected in place of integers and data', () => {
    for (const wrong of ['text', 1.5, 2 ** 60, Infinity, true, null, new Uint8Array(1), [1]]) {
      expect(() => readerOf([wrong]).integer()).toThrow(TupleError)
    }
    for (const wrong of ['text', 7, 1.5, true, [1]]) {
      expect(() => readerOf([wrong]).data()).toThrow(TupleError)
    }
  })

  test('a tuple that has another length or is cut short is rejected', () => {
    expect(() => readerOf([1, 2], 3)).toThrow(TupleError)
    const packed = packTuple([new Uint8Array(300), 2 ** 40, 70_000, -70_000, 300])
    for (let end = 0; end < packed.length; end += 1) {
      const read = (): void => {
        const reader = tupleReader()
        reader.begin(packed, 0, end, 5)
        reader.data()
        for (let field = 1; field < 5; field += 1) reader.integer()
      }
      expect(read).toThrow(TupleError)
    }
  })
})
