import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { CorruptionError } from '../../src/snapshot/snapshot.ts'
import { znode } from '../suite/replica.ts'
import { allOf, fileIn, open, written } from './written-snapshot.ts'

const count = 4_000
/** A key that fills a block, so that a table can end after any tombstone. */
const pathOf = (at: number): string =>
  `/${createHash('sha1').update(String(at)).digest('hex').repeat(125)}`

test('D2: a reader keeps the records that are deleted meanwhile, and they stay deleted', async () => {
  const { directory, replica } = await written(0)
  const snapshot = await open(directory)
  const changeFrom = async (first: number, change: (path: string) => void): Promise<void> => {
    for (let at = first; at < first + count; at += 1) {
      change(pathOf(at))
      if (at % 200 === 199) await snapshot.write(replica.freeze())
    }
  }
  await changeFrom(0, (path) => replica.put(znode(path)))
  const before = await allOf(await snapshot.openReader())
  const reader = await snapshot.openReader()

  await changeFrom(0, (path) => replica.drop(path))
  const meanwhile = await allOf(reader)
  // LevelDB compacts the tables again, one at a time.
  await changeFrom(count, (path) => replica.put(znode(path)))

  expect(meanwhile.equals(before)).toBe(true)
  expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
  await snapshot.close()
})

test.each([0, 0xff])(
  'a summary that is overwritten with %i is corruption, although later blocks are readable',
  async (fill) => {
    const { directory } = await written(5_000)
    const snapshot = await open(directory)

    writeFileSync(fileIn(join(directory, '1'), '.ldb'), Buffer.alloc(8_192, fill), { flag: 'r+' })

    await expect(snapshot.openReader()).rejects.toThrow(CorruptionError)
    await snapshot.close()
  },
)
