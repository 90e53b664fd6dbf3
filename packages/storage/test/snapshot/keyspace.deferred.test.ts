import assert from 'node:assert/strict'
import type { SnapshotRecord } from '@conclave/core/internal'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  formatChange,
  readEntry,
  recordChange,
  summaryChange,
} from '../../src/snapshot/keyspace.ts'
import { ZnodeEntryPacker } from '../../src/snapshot/common-znode.ts'
import { TupleError } from '../../src/codec/tuple.ts'
import {
  anyAcl,
  anyConfiguration,
  anyCount,
  anyData,
  anyPath,
  anyReap,
  anySession,
  anyZxid,
} from '../arbitraries.ts'
import { session, znode } from '../suite/replica.ts'

const plain = { noNullPrototype: true }

const anyRecord: fc.Arbitrary<SnapshotRecord> = fc.oneof(
  fc
    .record(
      {
        path: anyPath,
        data: anyData,
        czxid: anyZxid,
        mzxid: anyZxid,
        pzxid: anyZxid,
        ctime: fc.maxSafeInteger(),
        mtime: fc.maxSafeInteger(),
        version: fc.integer(),
        createCount: fc.integer(),
        aversion: fc.integer(),
        acl: anyAcl,
        ephemeralOwner: anySession,
        reap: anyReap,
      },
      plain,
    )
    .map((one) => ({ type: 'znode' as const, znode: one })),
  fc
    .record(
      {
        id: anySession,
        timeoutMs: anyCount,
        password: fc.uint8Array({ minLength: 16, maxLength: 16 }),
        host: fc.nat(255),
        hostedSince: anyZxid,
        lastRequestId: anyCount,
      },
      plain,
    )
    .map((one) => ({ type: 'session' as const, session: one })),
)

describe('keyspace', () => {
  test('every record is read as it was written', async () => {
    await fc.assert(
      fc.property(anyRecord, (record) => {
        const { key, value } = recordChange(record)
        expect(readEntry(key, value as Uint8Array)).toStrictEqual({ type: 'record', record })
      }),
    )
  })

  test('a common znode is packed to the same bytes without an array', async () => {
    const packer = new ZnodeEntryPacker()
    const anyName = fc.string({ unit: 'grapheme-ascii' })
    await fc.assert(
      fc.property(anyRecord, anyName, (any, name) => {
        fc.pre(any.type === 'znode')
        const record = { ...any, znode: { ...any.znode, path: `/${name}`, acl: null } }
        const fast = packer.pack(record)
        assert(fast !== null)
        expect({ key: Buffer.from(fast.key), value: Buffer.from(fast.value ?? []) }).toEqual({
          key: Buffer.from(recordChange(record).key),
          value: Buffer.from(recordChange(record).value ?? []),
        })
      }),
      { numRuns: 300 },
    )
  })

  test('znodes of every size are packed to the same bytes', () => {
    const packer = new ZnodeEntryPacker()
    for (const length of [0, 255, 256, 4_096, 65_535, 65_536, 5 * 2 ** 20, 1]) {
      const record = {
        type: 'znode',
        znode: { ...znode('/a'), data: new Uint8Array(length) },
      } as const
      const { key, value } = recordChange(record)
      const fast = packer.pack(record)
      expect(Buffer.compare(fast?.key ?? Buffer.of(), key), String(length)).toBe(0)
      expect(Buffer.compare(fast?.value ?? Buffer.of(), value ?? Buffer.of())).toBe(0)
    }
  })

  test('every summary is read as it was written', async () => {
    const anySummary = fc.record(
      {
        end: fc.record({ last: anyZxid, crc: fc.nat() }, plain),
        digest: fc.string(),
        znodeCount: anyCount,
        sessionCount: anyCount,
        configuration: fc.option(anyConfiguration),
      },
      plain,
    )
    await fc.assert(
      fc.property(anySummary, (summary) => {
        const { key, value } = summaryChange(summary)
        expect(readEntry(key, value as Uint8Array)).toStrictEqual({ type: 'summary', summary })
      }),
    )
  })

  test('a removal has the key of the record that it removes', () => {
    const pairs: [SnapshotRecord, SnapshotRecord][] = [
      [
        { type: 'znode', znode: znode('/a') },
        { type: 'znode-gone', path: '/a' },
      ],
      [
        { type: 'session', session: session(7) },
        { type: 'session-gone', id: session(7).id },
      ],
    ]
    for (const [there, gone] of pairs) {
      expect(recordChange(gone)).toEqual({ key: recordChange(there).key, value: null })
    }
  })

  test('a parent sorts before its children, and a subtree is contiguous', () => {
    const keyOf = (path: string): Buffer =>
      Buffer.from(recordChange({ type: 'znode-gone', path }).key)
    const paths = ['/a/b', '/a', '/', '/a!', '/a/b/c', '/a0', '/ab', '/ä', '/a/ä', '/a/😀', '/b']

    const sorted = paths.toSorted((a, b) => Buffer.compare(keyOf(a), keyOf(b)))

    for (const path of paths) {
      const parent = path.slice(0, Math.max(1, path.lastIndexOf('/')))
      if (path !== '/' && paths.includes(parent)) {
        expect(sorted.indexOf(parent)).toBeLessThan(sorted.indexOf(path))
      }
    }
    const inside = sorted.flatMap((path, index) => (path.startsWith('/a/') ? [index] : []))
    expect((inside.at(-1) as number) - (inside[0] as number)).toBe(inside.length - 1)
  })

  test('keys sort as format, summary, sessions, znodes', () => {
    const summary = {
      end: { last: 0 as never, crc: 0 },
      digest: '',
      znodeCount: 0,
      sessionCount: 0,
      configuration: null,
    }
    const changes = [
      formatChange(),
      summaryChange(summary),
      recordChange({ type: 'session', session: session(2 ** 53 - 1) }),
      recordChange({ type: 'znode', znode: znode('/') }),
    ]
    const keys = changes.map(({ key }) => Buffer.from(key))

    expect(keys.toSorted((a, b) => Buffer.compare(a, b))).toEqual(keys)
  })

  test('a flipped bit in key or value is detected', () => {
    const { key, value } = recordChange({ type: 'znode', znode: znode('/a/b') })
    const whole = Buffer.concat([key, value as Uint8Array])
    for (let bit = 0; bit < whole.length * 8; bit += 1) {
      const bad = Buffer.from(whole)
      bad[bit >> 3] = (bad[bit >> 3] as number) ^ (1 << (bit & 7))
      const read = () => readEntry(bad.subarray(0, key.length), bad.subarray(key.length))
      expect(read).toThrow(TupleError)
    }
  })

  test('a value under the key of another record is detected', () => {
    const one = recordChange({ type: 'znode', znode: znode('/a') })
    const other = recordChange({ type: 'znode', znode: znode('/b') })

    expect(() => readEntry(one.key, other.value as Uint8Array)).toThrow(TupleError)
  })
})
