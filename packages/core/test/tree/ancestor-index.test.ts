/** The index of paths at or above another path. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { AncestorIndex } from '../../src/tree/ancestor-index.ts'

const path = fc
  .array(fc.constantFrom('a', 'b', 'ab', ''), { maxLength: 6 })
  .map((elements) => `/${elements.join('/')}`)

/** True if `above` is `path`, or one of its ancestors. */
function isAtOrAbove(above: string, path: string): boolean {
  return above === '/' || above === path || path.startsWith(`${above}/`)
}

describe('ancestor index', () => {
  test('it finds the same paths as a comparison with each path, after any adds and deletes', async () => {
    const step = fc.tuple(fc.constantFrom('add', 'add', 'delete'), path)
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), fc.array(path), (steps, asked) => {
        const index = new AncestorIndex()
        const model: string[] = []
        for (const [type, one] of steps) {
          if (type === 'add') {
            index.add(one)
            model.push(one)
          } else {
            index.delete(one)
            const at = model.indexOf(one)
            if (at >= 0) model.splice(at, 1)
          }
        }
        expect(index.size).toBe(model.length)
        for (const one of [...asked, ...model]) {
          const expected = [...new Set(model)].filter((above) => isAtOrAbove(above, one))
          expected.sort((left, right) => right.length - left.length)
          expect(index.upwardsFrom(one)).toEqual(expected)
        }
      }),
      { numRuns: 500 },
    )
  })

  test('a path without a leading slash is never found', () => {
    const index = new AncestorIndex()
    index.add('a')
    expect(index.upwardsFrom('a')).toEqual([])
    index.delete('a')
    expect(index.size).toBe(0)
  })

  test('nothing remains of deleted paths', () => {
    const index = new AncestorIndex()
    const paths = ['/a/b/c', '/a/b/d', '/a', '/', '/e/f/g/h', '/e/f']
    for (const one of paths) index.add(one)
    for (const one of paths) index.delete(one)
    expect(index.branchCount).toBe(0)
  })

  test('it has at most two branches per path, even for paths with many levels', () => {
    const index = new AncestorIndex()
    const deep = '/a'.repeat(2_000)
    for (let number = 0; number < 100; number += 1) index.add(`${deep}/${String(number)}`)
    expect(index.branchCount).toBe(101)
  })
})
