import { randomBytes } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { rangeEndsOf } from '../../src/snapshot/level-compactor.ts'
import { znode } from '../suite/replica.ts'
import { open, written } from './written-snapshot.ts'

const mib = 2 ** 20
const data = new Uint8Array(randomBytes(mib / 4))
const pathOf = (at: number): string => `/queue-${String(at).padStart(6, '0')}`

/** Opens a snapshot of a queue. `change` adds and removes values of 256 KiB, in one checkpoint. */
async function openQueue() {
  const { directory, replica } = await written(0)
  const snapshot = await open(directory)
  let [head, tail] = [0, 0]
  const change = (added: number, removed: number): Promise<void> => {
    for (let count = 0; count < added; count += 1) replica.put({ ...znode(pathOf(tail++)), data })
    for (let count = 0; count < removed; count += 1) replica.drop(pathOf(head++))
    const checkpoint = replica.freeze()
    return snapshot.write({
      summary: checkpoint.summary,
      liveBytes: (tail - head) * data.length,
      take: (max) => checkpoint.take(max),
    })
  }
  const folder = join(directory, '1')
  const tables = (): string[] => readdirSync(folder).filter((name) => name.endsWith('.ldb'))
  const sizeOf = (name: string) =>
    statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0
  const tableMib = (): number => tables().reduce((sum, name) => sum + sizeOf(name), 0) / mib
  return { directory, replica, snapshot, change, tableMib }
}

test('the deleted records of a queue leave the disk', async () => {
  const { replica, snapshot, change, tableMib } = await openQueue()
  for (let count = 0; count < 32; count += 1) await change(4, 0)

  for (let count = 0; count < 200; count += 1) await change(4, 4)

  // LevelDB alone keeps all 232 MiB. The threshold is 80, plus what was written during the last pass.
  await expect.poll(tableMib).toBeLessThan(160)
  expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
  await snapshot.close()
})

test('deleting everything frees the disk without another write', async () => {
  const { snapshot, change, tableMib } = await openQueue()
  for (let count = 0; count < 50; count += 1) await change(4, 0)

  await change(0, 200)

  await expect.poll(tableMib).toBeLessThan(1)
  await snapshot.close()
})

test('a snapshot that closes during a compaction opens whole', async () => {
  const { directory, replica, snapshot, change } = await openQueue()
  for (let count = 0; count < 50; count += 1) await change(4, 0)

  await change(0, 190)
  await snapshot.close()

  const reopened = await open(directory)
  expect((await reopened.load())?.summary).toStrictEqual(replica.summary)
  await reopened.close()
})

test('the ranges follow the first keys of the tables of all levels', () => {
  const line = (mebibytes: number, first: string): string =>
    ` 7:${mebibytes * mib}['${first}' @ 5 : 1 .. '\\x03/z' @ 6 : 0]\n`
  const listing = `--- level 0 ---\n${line(1, '\\x03/b\\xc3\\xa9')}--- level 1 ---\n${line(16, '\\x01')}${line(16, '\\x03/c')}`

  const ends = rangeEndsOf(listing).map((end) => Buffer.from(end).toString('hex'))

  expect(ends).toEqual(['032f62c3a9', 'ff'])
})
