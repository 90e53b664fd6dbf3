/** The tree with the changes of txns that are not applied yet. */
import { describe, expect, test } from 'vitest'
import { makeZxid, noSession, SessionTable, Tree, type Zxid } from '../../src/internal.ts'
import { OutstandingChanges } from '../../src/leader/outstanding-changes.ts'
import { PendingSessions } from '../../src/leader/pending-sessions.ts'

const at = (counter: number): Zxid => makeZxid(1, counter)
const path = (index: number): string => `/${String(index)}`

/** Returns a tree with `count` znodes below the root. */
function treeOf(count: number): { readonly tree: Tree; readonly changes: OutstandingChanges } {
  const tree = Tree.empty()
  for (let index = 0; index < count; index += 1) {
    const create = { path: path(index), data: null, ephemeralOwner: noSession, reap: 0 } as const
    tree.apply({ type: 'create', ...create, parentCreateCount: index + 1, acl: null }, at(1), 1)
  }
  return { tree, changes: new OutstandingChanges(tree, new PendingSessions(new SessionTable())) }
}

describe('outstanding changes', () => {
  test("a znode's entry remains correct after its change is applied", () => {
    const { tree, changes } = treeOf(1)
    const znode = changes.get('/0')!
    expect(changes.set(znode, null, at(2))).toBe(1)
    expect(changes.get('/0')).toBe(znode)
    expect(changes.outstandingCount).toBe(1)

    tree.apply({ type: 'set', path: '/0', data: null, version: 1 }, at(2), 2)
    changes.forget(at(2))

    expect(changes.outstandingCount).toBe(0)
    expect(changes.get('/0')).toMatchObject({ version: 1, exists: true })
  })

  test('D4: rollBack restores changed znodes and removes new ones', () => {
    const { tree, changes } = treeOf(1)
    changes.begin()
    changes.set(changes.get('/0')!, new Uint8Array(9), at(2))
    changes.create('/new', changes.get('/')!, { data: null, acl: null, owner: null }, at(2))
    changes.rollBack()

    expect(changes.get('/0')).toMatchObject({ version: 0 })
    expect(changes.get('/new')).toBeUndefined()
    expect(changes.get('/')).toMatchObject({ childCount: 2, createCount: 1 })
    expect(changes.outstandingCount).toBe(0)
    expect(changes).toMatchObject({ znodeCount: tree.size, treeBytes: tree.bytes })
  })

  test('the parent of a path is the same as its entry, whatever happened to the last one', () => {
    const { changes } = treeOf(5_000)
    const parentOf = (path: string): string | undefined => changes.parentOf(path)?.path
    expect(['/x', '/', '/0/x', '/0/'].map(parentOf)).toEqual(['/', '/', '/0', '/0'])
    expect(['/00/x', '/0/x/y'].map(parentOf)).toEqual([undefined, undefined])

    expect(changes.parentOf('/1/x')).toBe(changes.get('/1'))
    changes.delete(changes.get('/1')!, changes.get('/')!, at(2))
    expect(parentOf('/1/x')).toBeUndefined()

    expect(parentOf('/2/x')).toBe('/2')
    for (let index = 0; index < 5_000; index += 1) changes.get(path(index))
    changes.forget(at(2))
    expect(changes.parentOf('/2/x')).toBe(changes.get('/2'))
  })

  test('entries without outstanding changes are limited in number; the others are all kept', () => {
    const { changes } = treeOf(13_000)
    const lookAt = (count: number): void => {
      for (let index = 0; index < count; index += 1) changes.get(path(index))
    }
    for (let index = 0; index < 10_000; index += 1) {
      changes.set(changes.get(path(index))!, null, at(2 + index))
    }

    changes.forget(at(2_001))
    expect(changes.keptCount).toBe(8_000)
    expect(changes.outstandingCount).toBe(8_000)

    lookAt(13_000)
    changes.forget(at(20_000))
    expect(changes.keptCount).toBe(0)
    lookAt(1_000)
    changes.forget(at(20_000))
    expect(changes.keptCount).toBe(1_000)
    lookAt(1_100)
    changes.forget(at(20_000))
    expect(changes.keptCount).toBe(0)
  })
})
