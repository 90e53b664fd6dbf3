/** A znode returns exactly the fields that were written to it. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { DataPool } from '../../src/tree/data-pool.ts'
import { noSession } from '../../src/ids.ts'
import { neverReaped } from '../../src/tree/reapables.ts'
import type { ZnodeRecord } from '../../src/tree/snapshot.ts'
import { recordOf, statOf, Znode } from '../../src/tree/znode.ts'
import { makeZxid } from '../../src/zxid.ts'

const plain: ZnodeRecord = {
  path: '/a',
  data: null,
  czxid: makeZxid(1, 1),
  mzxid: makeZxid(1, 1),
  pzxid: makeZxid(1, 1),
  ctime: 1,
  mtime: 1,
  version: 0,
  createCount: 0,
  aversion: 0,
  ephemeralOwner: noSession,
  reap: neverReaped,
  acl: null,
}

const anyWide = fc.oneof(fc.maxSafeNat(), fc.nat(), fc.constantFrom(2 ** 31, 2 ** 32 - 1, 2 ** 32))
const anyTime = fc.oneof(fc.maxSafeInteger(), fc.integer())
/** Data with its own buffer, or as a part of a larger one. */
const anyData = fc.option(
  fc.tuple(fc.nat(300), fc.nat(40)).map(([length, start]) => {
    const buffer = Uint8Array.from({ length: start + length + 7 }, (_, at) => at & 0xff)
    return start === 0 ? buffer.slice(0, length) : buffer.subarray(start, start + length)
  }),
)
const anyRecord = fc.record({
  path: fc.constant('/a'),
  data: anyData,
  czxid: anyWide,
  mzxid: anyWide,
  pzxid: anyWide,
  ctime: anyTime,
  mtime: anyTime,
  version: fc.integer(),
  createCount: fc.integer(),
  aversion: fc.integer(),
  ephemeralOwner: anyWide,
  reap: fc.constant(neverReaped),
  acl: fc.constant(null),
}) as fc.Arbitrary<ZnodeRecord>

describe('znode', () => {
  test('numbers of any size and data of any length are returned unchanged', async () => {
    await fc.assert(
      fc.property(anyRecord, (record) => {
        const znode = Znode.of(record)

        expect(recordOf(znode)).toEqual(record)
        expect(statOf(znode).dataLength).toBe(record.data?.length ?? 0)
      }),
    )
  })

  test('written fields replace the old ones', async () => {
    await fc.assert(
      fc.property(anyRecord, anyRecord, (before, after) => {
        const pool = new DataPool()
        const znode = Znode.of(before, undefined, pool)

        pool.write(znode, after.data)
        znode.mzxid = after.mzxid
        znode.pzxid = after.pzxid
        znode.mtime = after.mtime

        const { data, mzxid, pzxid, mtime } = after
        expect(recordOf(znode)).toEqual({ ...before, data, mzxid, pzxid, mtime })
        expect(znode.dataLength).toBe(data?.length ?? 0)
      }),
    )
  })

  test('the names of its children are the last elements of their paths', () => {
    const znodeAt = (path: string): Znode => Znode.of({ ...plain, path })
    const parent = znodeAt('/')
    expect(parent.childNames).toEqual([])

    const [a, b, c, d] = [znodeAt('/a'), znodeAt('/b'), znodeAt('/c'), znodeAt('/d')]
    for (const child of [b, a, c, d]) parent.addChild(child)
    expect(parent.childNames).toEqual(['b', 'a', 'c', 'd'])

    for (const child of [b, c, d]) parent.removeChild(child)
    expect(parent.childNames).toEqual(['a'])
    expect(parent.numChildren).toBe(1)
  })
})
