/** Rows keep their numbers until they are released, and their memory is used again. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Rows } from '../../src/tree/rows.ts'

interface Taken {
  readonly block: Int32Array
  readonly at: number
  readonly number: number
}

describe('rows', () => {
  test('each keeps its numbers, whichever others are taken and released', async () => {
    const steps = fc.array(fc.option(fc.nat(), { freq: 2 }), { maxLength: 200 })
    await fc.assert(
      fc.property(steps, fc.integer({ min: 1, max: 5 }), fc.nat(4), (steps, width, rest) => {
        const rows = new Rows(width, 1 + rest)
        const taken: Taken[] = []
        for (const [number, released] of steps.entries()) {
          const [gone] = released === null ? [] : taken.splice(released % (taken.length || 1), 1)
          if (gone !== undefined) {
            rows.release(gone.block, gone.at)
            continue
          }
          const at = rows.take()
          rows.block.fill(number, at, at + width)
          taken.push({ block: rows.block, at, number })
        }

        for (const { block, at, number } of taken) {
          expect([...block.subarray(at, at + width)]).toEqual(new Array(width).fill(number))
        }
      }),
    )
  })

  test('released rows are taken again, and only one block without rows in use is kept', () => {
    const rows = new Rows(2, 4)
    const take = (): Taken => ({ at: rows.take(), block: rows.block, number: 0 })
    const first = Array.from({ length: 40 }, take)
    expect(rows.openCount).toBe(0)

    for (const { block, at } of first.slice(0, 10)) rows.release(block, at)
    expect(rows.openCount).toBe(2)
    const again = Array.from({ length: 2 }, take)
    expect(again.map(({ block }) => first.some((one) => one.block === block))).toEqual([true, true])

    for (const { block, at } of [...first.slice(10), ...again]) rows.release(block, at)
    expect(rows.openCount).toBe(1)
  })
})
