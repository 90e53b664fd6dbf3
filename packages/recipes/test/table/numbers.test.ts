/** The core encodes the numbers of increments and limiters itself. They must be those of msgpackr, which reads all values. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { packLists, packNumber, unpackLists, unpackNumber } from '@conclave/core/internal'
import { packValue, unpackValue } from '../../src/support/encoding/message-pack.ts'

const to = { what: 'a value', maxBytes: Infinity, remedy: '' }
const edges = [5, 7, 8, 15, 16, 31, 32].flatMap((bits) =>
  [-1, 0, 1].flatMap((step) => [2 ** bits + step, step - 2 ** bits]),
)
const number = fc
  .oneof(fc.constantFrom(...edges), fc.integer(), fc.maxSafeInteger(), fc.double({ noNaN: true }))
  .filter((one) => !Object.is(one, -0))

test('numbers and lists of them have the bytes of msgpackr', async () => {
  const lists = fc.array(fc.array(number, { maxLength: 40, size: 'max' }), { maxLength: 4 })
  await fc.assert(
    fc.property(number, lists, (one, some) => {
      expect([packNumber(one), packLists(some)]).toEqual([packValue(one, to), packValue(some, to)])
      expect([unpackNumber(packValue(one, to)), unpackLists(packValue(some, to))]).toEqual([
        one,
        some,
      ])
    }),
    { seed: 1, numRuns: 300 },
  )
})

test('any other bytes are no number and no lists', async () => {
  const bytes = fc.array(fc.oneof(fc.nat(255), fc.constantFrom(0x90, 0x91, 0x92, 0xdc, 0, 1)))
  await fc.assert(
    fc.property(bytes, (list) => {
      const payload = Uint8Array.from(list)
      const found = unpackNumber(payload) ?? unpackLists(payload)
      if (found !== undefined) expect(found).toEqual(unpackValue(payload))
    }),
    { seed: 1, numRuns: 3_000 },
  )
  const others = ['1', 1n, null, true, [1], [['1']], { a: 1 }].map((one) => packValue(one, to))
  expect(others.map((one) => unpackNumber(one) ?? unpackLists(one))).toEqual(
    others.map(() => undefined),
  )
})
