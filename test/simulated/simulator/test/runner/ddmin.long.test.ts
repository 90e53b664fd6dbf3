import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { ddmin } from '../../src/runner/ddmin.ts'

/** A list of different numbers, and a part of it that is needed. */
const needles = fc
  .uniqueArray(fc.nat(), { maxLength: 200 })
  .chain((items) => fc.tuple(fc.constant(items), fc.subarray(items)))

const holdsAll = (needed: readonly number[]) => (part: readonly number[]) =>
  needed.every((one) => part.includes(one))

describe('ddmin', () => {
  test('returns exactly the needed items, in their order', async () => {
    await fc.assert(
      fc.property(needles, ([items, needed]) => {
        expect(ddmin(items, holdsAll(needed))).toEqual(needed)
      }),
    )
  })

  test('no single item of the result can be left out, for any predicate', async () => {
    const rule = fc.func(fc.boolean())
    await fc.assert(
      fc.property(fc.uniqueArray(fc.nat(), { maxLength: 40 }), rule, (items, judge) => {
        const fails = (part: readonly number[]): boolean =>
          part.length === items.length || judge(part)

        const kept = ddmin(items, fails)

        expect(kept.length === 0 || fails(kept)).toBe(true)
        for (const one of kept) {
          expect(fails(kept.filter((other) => other !== one))).toBe(false)
        }
      }),
    )
  })

  test('finds one item with a logarithmic number of calls', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 5_000 }), fc.nat(), (length, at) => {
        const items = Array.from({ length }, (_, index) => index)
        let asked = 0
        ddmin(items, (part) => {
          asked += 1
          return part.includes(at % length)
        })

        expect(asked).toBeLessThanOrEqual(4 * Math.ceil(Math.log2(length)) + 6)
      }),
    )
  })

  test('ends if the predicate is always false', () => {
    expect(ddmin([1, 2, 3, 4, 5], () => false)).toEqual([1, 2, 3, 4, 5])
  })
})
