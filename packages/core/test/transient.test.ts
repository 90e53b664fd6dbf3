/** The transient collections behave like a `Map` and a `Set`, even when they move. */
import { expect, test } from 'vitest'
import { TransientMap, TransientSet } from '../src/transient.ts'

test('entries keep their values and their order while thousands come and go', () => {
  const [map, set] = [new TransientMap<number, string>(), new TransientSet<number>()]
  const expected = new Map<number, string>()
  for (let key = 0; key < 2_000; key += 1) {
    map.set(key, `v${key}`)
    set.add(key)
    expected.set(key, `v${key}`)
    // Every hundredth stays.
    const gone = key % 100 === 20 ? -1 : key - 20
    const wasThere = expected.delete(gone)
    expect([map.delete(gone), set.delete(gone)]).toEqual([wasThere, wasThere])
  }

  expect([...map]).toEqual([...expected])
  expect([...set]).toEqual([...expected.keys()])
  expect([map.get(100), map.has(101), set.has(100)]).toEqual(['v100', false, true])
})

test('an iteration skips entries that are deleted during it', () => {
  const set = new TransientSet<number>()
  for (let value = 0; value < 1_000; value += 1) set.add(value)
  const seen: number[] = []
  for (const value of set) {
    seen.push(value)
    set.delete(value)
    set.delete(value + 1)
  }

  expect(seen).toEqual(Array.from({ length: 500 }, (_, half) => 2 * half))
  expect(set.size).toBe(0)
})
