/** What the tree has handed out does not change when the tree reuses its memory (D7). */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ByteQueue } from '../../src/byte-queue.ts'
import {
  HeldValues,
  makeZxid,
  noSession,
  Offloading,
  RecentChanges,
  zeroZxid,
} from '../../src/internal.ts'
import { readingOf } from '../../src/state/read.ts'
import { TreeScan } from '../../src/tree/scan.ts'
import { Tree } from '../../src/tree/tree.ts'
import type { TreeTxn } from '../../src/tree/tree-txn.ts'

const step = fc.record({
  path: fc.constantFrom('/a', '/b', '/c', '/d'),
  length: fc.constantFrom(3, 5, 300, 9_000, 40_000),
  deletes: fc.boolean(),
})

function textOf(data: Uint8Array | null | undefined): string | undefined {
  return data ? Buffer.from(data).toString('latin1') : undefined
}

/** A tree with its recent changes, and the value that each txn has written. */
class Written {
  readonly tree = Tree.empty()
  readonly recent: RecentChanges
  readonly values = new Map<string, string>()
  readonly byZxid = new Map<number, string | undefined>()
  zxid = zeroZxid

  constructor(maxRecentChanges = 100) {
    this.recent = new RecentChanges({ maxRecentChanges, maxRecentBytes: 200_000 }, zeroZxid)
  }

  apply({ path, length, deletes }: { path: string; length: number; deletes: boolean }): void {
    const count = this.byZxid.size + 1
    const data = Buffer.alloc(length, `${count},`)
    const txn = this.#txnOf(path, data, deletes)
    this.zxid = makeZxid(1, count)
    const znode = this.tree.apply(txn, this.zxid, 0)
    this.recent.note(txn.type === 'delete' ? 'deleted' : 'changed', znode, this.zxid)
    this.tree.endPage()
    if (txn.type === 'delete') this.values.delete(path)
    else this.values.set(path, data.toString('latin1'))
    this.byZxid.set(this.zxid, this.values.get(path))
    data.fill(0)
  }

  #txnOf(path: string, data: Uint8Array, deletes: boolean): TreeTxn {
    const znode = this.tree.get(path)
    if (znode !== undefined) {
      return deletes
        ? { type: 'delete', path }
        : { type: 'set', path, data, version: znode.version + 1 }
    }
    const parentCreateCount = (this.tree.get('/')?.createCount ?? 0) + 1
    const plain = { ephemeralOwner: noSession, reap: 0, acl: null }
    return { type: 'create', path, data, parentCreateCount, ...plain }
  }
}

const steps = fc.array(step, { maxLength: 30, size: 'max' })

test('D7: reads, scans and checkpoints keep their data while later txns replace it', async () => {
  await fc.assert(
    fc.property(steps, steps, (before, after) => {
      const written = new Written()
      const { tree } = written
      for (const one of before) written.apply(one)
      const expected = new Map(written.values)
      const reads = [...tree.znodes()].map((znode) => ({ path: znode.path, ...readingOf(znode) }))
      const scan = new TreeScan(tree, '/', 'subtree', written.zxid, Infinity)
      const [znodes, values] = [[...tree.znodes()], new HeldValues(tree.scans)]
      for (const znode of znodes) values.add(znode)
      tree.dirty.freeze()

      for (const one of after) written.apply(one)

      const scanned = []
      for (let next = scan.next(); next !== null; next = scan.next()) scanned.push(next)
      const saved = tree.dirty.take(Infinity).flatMap((one) => ('znode' in one ? [one.znode] : []))
      tree.discard()
      const held = znodes.map((znode) => ({ path: znode.path, data: values.take(znode) }))
      expect(tree.scans.size).toBe(0)
      for (const found of [reads, scanned, saved, held]) {
        const own = found.filter(({ path }) => path.length === 2)
        expect(new Map(own.map(({ path, data }) => [path, textOf(data)]))).toEqual(expected)
      }
    }),
  )
})

test('D7, W6: a recent change keeps its data while later txns replace it', async () => {
  await fc.assert(
    fc.property(steps, fc.integer({ min: 1, max: 12 }), (all, maxChanges) => {
      const written = new Written(maxChanges)
      for (const one of all) {
        written.apply(one)
        const events = written.recent.after(written.recent.horizon, '/', 'subtree', []) ?? []

        expect(events.at(-1)?.zxid).toBe(written.zxid)
        expect(events.every(({ zxid, data }) => textOf(data) === written.byZxid.get(zxid))).toBe(
          true,
        )
      }
    }),
  )
})

test('D7: a discarded tree gives its memory to the next one, and is never read again', () => {
  const [old, next] = [new Written(), new Written()]
  old.apply({ path: '/a', length: 300, deletes: false })
  const { place, data } = old.tree.get('/a') ?? {}

  old.tree.discard()
  for (const path of ['/a', '/b', '/c'])
    next.apply({ path, length: 100 * path.charCodeAt(1), deletes: false })

  expect(() => old.tree.get('/a')).toThrow('D7: a discarded tree is not read')
  expect(textOf(data)).toBe(old.values.get('/a'))
  const slabs = [...next.tree.znodes()].flatMap((znode) =>
    Array.isArray(znode.place) ? znode.place.map((piece) => piece.place) : [],
  )
  expect(slabs.includes(place as Uint8Array)).toBe(true)
})

test('D8: a tree has the same values while they are offloaded, changed and reloaded', async () => {
  const action = fc.oneof(step, fc.constantFrom('checkpoint', 'offload', 'reload'))
  await fc.assert(
    fc.property(steps, fc.array(action, { maxLength: 40, size: 'max' }), (before, actions) => {
      const written = new Written()
      const { tree, recent } = written
      const disk = new Map<string, Uint8Array | null>()
      const offloading = new Offloading(tree, (path) => disk.get(path) ?? null)
      let offloadedBytes = 0
      for (const one of [...before, 'checkpoint' as const, ...actions]) {
        if (one === 'offload') offloading.freeUpTo((offloadedBytes += 20_000))
        else if (one === 'reload') offloading.reload(1)
        else if (one === 'checkpoint') {
          // Completes one checkpoint, and begins the next.
          for (const record of tree.dirty.take(Infinity)) {
            if (record.type === 'znode') disk.set(record.znode.path, record.znode.data)
            else if (record.type === 'znode-gone') disk.delete(record.path)
          }
          tree.dirty.freeze()
        } else written.apply(one)
        for (const [path, text] of written.values) expect(textOf(tree.get(path)?.data)).toBe(text)
      }

      offloading.reload(Infinity)
      disk.clear()

      for (const [path, text] of written.values) expect(textOf(tree.get(path)?.data)).toBe(text)
      for (const { zxid, data } of recent.after(recent.horizon, '/', 'subtree', []) ?? [])
        expect(textOf(data)).toBe(written.byZxid.get(zxid))
    }),
  )
})

test('the size of the changed data counts each znode once, and starts anew with a checkpoint', () => {
  const written = new Written()
  const { dirty } = written.tree
  const set = (path: string, length: number): void =>
    written.apply({ path, length, deletes: false })
  set('/a', 100)
  dirty.freeze()

  set('/a', 300)
  set('/a', 200)
  set('/b', 5_000)
  expect(dirty.bytes).toBe(5_200)
  written.apply({ path: '/b', length: 1, deletes: true })
  expect(dirty.bytes).toBe(200)
})

test('D7: a queue of bytes returns what was pushed, while it reuses its blocks', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(150_000), fc.nat(2)), { maxLength: 20 }), (pushes) => {
      const queue = new ByteQueue()
      const kept: { position: number; bytes: Buffer }[] = []
      for (const [seed, [length, dropCount]] of pushes.entries()) {
        const bytes = Buffer.alloc(length, `${seed} in a period`)
        kept.push({ position: queue.push(bytes), bytes })
        kept.splice(0, dropCount)
        queue.dropBefore(kept[0]?.position ?? queue.end)

        expect(
          kept.every((one) => one.bytes.equals(queue.copy(one.position, one.bytes.length))),
        ).toBe(true)
      }
    }),
  )
})
