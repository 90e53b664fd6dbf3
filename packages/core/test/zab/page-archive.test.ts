/** The applied pages that stay in memory for a learner that is a little behind. */
import { expect, test } from 'vitest'
import { PageArchive } from '../../src/zab/page-archive.ts'
import type { Zxid } from '../../src/zxid.ts'

function push(archive: PageArchive, from: number, upTo: number): void {
  for (let at = from; at <= upTo; at += 1) {
    const [last, previousLast] = [at, at - 1] as [Zxid, Zxid]
    const bytes = Uint8Array.of(at % 256)
    archive.push({
      first: last,
      last,
      crc: 0,
      previousLast,
      previousCrc: 0,
      reconfigures: false,
      bytes,
    })
  }
}

test('the archive keeps 2,048 small pages', () => {
  const archive = new PageArchive()
  push(archive, 1, 3_000)

  expect(archive.pagesAfter(951 as Zxid)).toBeUndefined()
  expect(archive.pagesAfter(952 as Zxid)).toHaveLength(2_048)
})

test('a page is dropped by the second aging after it', () => {
  const archive = new PageArchive()
  push(archive, 1, 10)
  archive.age()
  push(archive, 11, 12)
  archive.age()
  expect(archive.pagesAfter(10 as Zxid)?.map(({ bytes }) => bytes[0])).toEqual([11, 12])
  expect(archive.bytes).toBe(2)

  archive.age()
  expect(archive.bytes).toBe(0)
})
