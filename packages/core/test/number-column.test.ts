/** The columns of the log's indexes. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { NumberColumn } from '../src/number-column.ts'

test('a column behaves like an array, across its blocks', async () => {
  const step = fc.tuple(fc.constantFrom('push', 'keep', 'drop'), fc.nat(1_500))
  const property = fc.property(fc.array(step), (steps) => {
    const [column, model] = [new NumberColumn(Float64Array), [] as number[]]
    let next = 2 ** 40
    for (const [kind, wanted] of steps) {
      const count = kind === 'push' ? wanted : Math.min(wanted, model.length)
      if (kind === 'keep') column.keepFirst((model.length = count))
      else if (kind === 'drop') column.dropFirst(model.splice(0, count).length)
      else for (let left = count; left > 0; left -= 1) column.push(model[model.push(++next) - 1]!)
    }
    expect(Array.from({ length: column.size }, (_, at) => column.at(at))).toEqual(model)
    expect(column.countUpTo(next - 700)).toBe(model.filter((one) => one <= next - 700).length)
  })
  await fc.assert(property, { numRuns: 30 })
})
