/** The pool that stores the data of znodes, and reuses its memory (D7). */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { borrow, copy, DataPool, type DataHolder } from '../../src/tree/data-pool.ts'

const kib = 1_024

function newHolder(): DataHolder {
  return { place: null, dataAt: 0, slot: 0, dataLength: 0 }
}

/** Returns bytes that differ by their seed, and from one piece to the next. */
function bytesOf(length: number, seed: number): Uint8Array {
  return new Uint8Array(length).map((_, at) => seed + at + (at >> 8) + (at >> 13))
}

function isSame(one: Uint8Array | null, other: Uint8Array | null): boolean {
  return one === null || other === null ? one === other : Buffer.compare(one, other) === 0
}

const edges = [0, 1, 16, 17, 64, 65, 512, 513, 8_191, 8_192, 8_193, 16_384, 16_385, 70_000]
const length = fc.oneof(fc.constantFrom(...edges), fc.nat(40), fc.nat(20_000))
const step = fc.record({ key: fc.nat(11), length: fc.option(length), isFreed: fc.boolean() })

describe('the data pool', () => {
  test('D7: every value and every earlier copy survives any order of writes and frees', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 80, size: 'max' }), (steps) => {
        const pool = new DataPool()
        const holders = Array.from({ length: 12 }, newHolder)
        const values: (Uint8Array | null)[] = holders.map(() => null)
        const copies: [Uint8Array | null, Uint8Array | null][] = []
        for (const [seed, { key, length, isFreed }] of steps.entries()) {
          const holder = holders[key] as DataHolder
          const value = isFreed || length === null ? null : bytesOf(length, seed)
          if (isFreed) pool.free(holder)
          else pool.write(holder, value)
          values[key] = value
          copies.push([copy(holder), value])
          expect(holders.every((one, at) => isSame(borrow(one), values[at] ?? null))).toBe(true)
        }
        expect(copies.every(([copied, value]) => isSame(copied, value))).toBe(true)
      }),
    )
  })

  test('a view that is kept shows overwritten bytes once its value is freed', () => {
    const pool = new DataPool()
    const holder = newHolder()
    pool.write(holder, Uint8Array.of(1, 2, 3))
    const view = borrow(holder)

    pool.free(holder)

    expect(view).toEqual(Uint8Array.of(0xdb, 0xdb, 0xdb))
  })

  test.each([100, kib + 9, 5_000, 9_000, 400_000])(
    'values of %i bytes need at most 15% more, also after most are freed',
    (bytes) => {
      const pool = new DataPool()
      const holders = Array.from({ length: Math.ceil((8 * kib * kib) / bytes) }, newHolder)
      const value = bytesOf(bytes, 1)
      for (const holder of holders) pool.write(holder, value)
      expect(pool.bytes).toBeLessThan(1.15 * holders.length * bytes)

      for (const [at, holder] of holders.entries()) if (at % 10 > 0) pool.free(holder)

      expect(pool.bytes).toBeLessThan(1.15 * Math.ceil(holders.length / 10) * bytes + 192 * kib)
    },
  )

  test('the slabs of one size serve another', () => {
    const pool = new DataPool()
    const small = Array.from({ length: 1_000 }, newHolder)
    for (const holder of small) pool.write(holder, bytesOf(500, 1))
    const slabs = new Set(small.map(({ place }) => place))
    for (const holder of small) pool.free(holder)

    const large = Array.from({ length: 50 }, newHolder)
    for (const holder of large) pool.write(holder, bytesOf(8_000, 2))

    expect(large.every(({ place }) => slabs.has(place))).toBe(true)
  })

  test('a value that exceeds the buffer for joining pieces is borrowed whole', () => {
    const holder = newHolder()
    const value = bytesOf(3 * kib * kib, 3)

    new DataPool().write(holder, value)

    expect(isSame(borrow(holder), value)).toBe(true)
  })
})
