import type { Zxid } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { WrittenLists, type Listed } from '../src/endpoint/written-lists.ts'
import { JuteReader } from '../src/jute/reader.ts'
import { JuteWriter } from '../src/jute/writer.ts'

/** A znode with `count` children, which counts how often their names are asked for. */
function listed(path: string, count: number, pzxid: number) {
  const asked = { count: 0 }
  const znode: Listed = {
    path,
    pzxid: pzxid as Zxid,
    numChildren: count,
    get childNames() {
      asked.count += 1
      return Array.from({ length: count }, (_, index) => `${String(pzxid)}-${String(index)}`)
    },
  }
  return { znode, asked }
}

function readBack(lists: WrittenLists, znode: Listed): readonly (string | null)[] | null {
  const writer = new JuteWriter()
  writer.begin()
  lists.write(writer, znode)
  writer.end()
  const reader = new JuteReader()
  reader.reset(writer.take().subarray(4))
  return reader.strings()
}

describe('written lists of children', () => {
  test('a list is written once, until a child is created or deleted', () => {
    const lists = new WrittenLists()
    const { znode, asked } = listed('/group', 20, 7)
    const names = readBack(lists, znode)
    expect(names).toHaveLength(20)
    expect(readBack(lists, znode)).toEqual(names)
    expect(asked.count).toBe(1)

    const changed = listed('/group', 21, 8)
    expect(readBack(lists, changed.znode)).toEqual(changed.znode.childNames)
  })

  test('the lists that were written first are evicted for others', () => {
    const lists = new WrittenLists(1_000)
    const first = listed('/a', 50, 1)
    const second = listed('/b', 50, 2)
    readBack(lists, first.znode)
    readBack(lists, second.znode)
    const third = listed('/c', 50, 3)
    readBack(lists, third.znode)
    expect(lists.bytes).toBeLessThanOrEqual(1_000)
    readBack(lists, third.znode)
    expect(third.asked.count).toBe(1)
    readBack(lists, first.znode)
    expect(first.asked.count).toBe(2)
  })

  test('a list that is larger than the capacity is not kept', () => {
    const lists = new WrittenLists(100)
    const { znode } = listed('/large', 1_000, 1)
    expect(readBack(lists, znode)).toHaveLength(1_000)
    expect(lists.bytes).toBe(0)
  })
})
