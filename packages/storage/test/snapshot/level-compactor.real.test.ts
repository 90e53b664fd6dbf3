import { randomBytes } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { Level } from 'level'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Database } from '../../src/snapshot/database.ts'
import { LevelBatches } from '../../src/snapshot/level-batches.ts'
import { rangeEndsOf, tablesIn } from '../../src/snapshot/level-compactor.ts'
import { znode } from '../suite/replica.ts'
import { allOf, open, written } from './written-snapshot.ts'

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

test('the tables that a reader has kept leave the disk after it, and are not copied for it', async () => {
  const { snapshot, change, tableMib } = await openQueue()
  for (let count = 0; count < 50; count += 1) await change(4, 0)
  const reader = await snapshot.openReader()

  await change(0, 200)
  // Each write waits for a range.
  for (let count = 0; count < 20; count += 1) await change(0, 0)

  expect(tableMib()).toBeLessThan(60)
  expect((await allOf(reader)).length).toBeGreaterThan(50 * mib)
  await change(0, 0)
  await expect.poll(tableMib).toBeLessThan(1)
  await snapshot.close()
})

test('a write waits for the range that is being compacted', async () => {
  const { directory, snapshot, change } = await openQueue()
  for (let count = 0; count < 20; count += 1) await change(4, 0)
  await snapshot.close()
  const database = await Database.open(join(directory, '1'), false)
  onTestFinished(() => void vi.restoreAllMocks())
  const write = vi.spyOn(LevelBatches.prototype, 'write')
  let endRange!: () => void
  vi.spyOn(
    Level.prototype as unknown as { compactRange(): Promise<void> },
    'compactRange',
  ).mockReturnValueOnce(new Promise((resolve) => (endRange = resolve)))
  await database.assertTablesWhole()
  database.maybeCompact(0)

  const writing = database.batch().write(false)
  await database.assertTablesWhole()

  expect(write).not.toHaveBeenCalled()
  endRange()
  await writing
  expect(write).toHaveBeenCalledOnce()
  await database.close()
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

  const ends = rangeEndsOf(tablesIn(listing)).map((end) => Buffer.from(end).toString('hex'))

  expect(ends).toEqual(['032f62c3a9', 'ff'])
})
