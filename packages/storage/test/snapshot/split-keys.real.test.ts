import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Database } from '../../src/snapshot/database.ts'
import { formatKey, znodeKey } from '../../src/snapshot/keyspace.ts'
import { framedRecord, logRecords } from '../../src/snapshot/level-bytes.ts'
import { rewriteSplitKeys } from '../../src/snapshot/split-keys.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import {
  compactAll,
  countSplitKeys,
  padding,
  plantSplitKey,
  splitPath,
  withRawLevel,
} from './planted-faults.ts'
import { open, written } from './written-snapshot.ts'

const key = znodeKey(splitPath)
const reopen = async (database: string) => (await Database.open(database, false)).close()

/** Returns the split key's value in a copy of the database, once LevelDB has compacted the first table alone. */
function valueAfterCompaction(database: string): Promise<string | undefined> {
  const copy = temporaryDirectory()
  cpSync(database, copy, { recursive: true })
  return withRawLevel(copy, async (level) => {
    await level.put(padding.key, Buffer.from('changed'))
    await level.compactRange(padding.key, padding.key)
    return level.get<Uint8Array, string>(key, { valueEncoding: 'utf8' })
  })
}

test('D2: a deleted record stays deleted, also if an older release splits its key after a rollback', async () => {
  const { directory, replica } = await written()
  const database = join(directory, '1')
  for (let round = 0; round < 2; round += 1) {
    await plantSplitKey(database)
    expect(await valueAfterCompaction(database)).toBeDefined()

    const snapshot = await open(directory)

    expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
    await snapshot.close()
    expect(await countSplitKeys(database)).toBe(0)
    expect(await valueAfterCompaction(database)).toBeUndefined()
  }
})

test.each([undefined, 'new'])(
  'a version that has moved below an older one stays the current one: %s',
  async (newest) => {
    const database = temporaryDirectory()
    await withRawLevel(database, async (level) => {
      await level.put(padding.key, padding.value)
      await level.put(key, Buffer.from('old'))
    })
    await withRawLevel(database, async (level) => {
      level.snapshot()
      await (newest === undefined ? level.del(key) : level.put(key, Buffer.from(newest)))
      await compactAll(level)
      // This table overlaps no other, so it goes to level 2. The first table of level 1 then follows it.
      await level.put(formatKey, Buffer.from('first'))
      await level.compactRange(formatKey, formatKey)
      await level.compactRange(formatKey, padding.key)
      expect(await level.get(key, { valueEncoding: 'utf8' })).toBe('old')
    })

    await reopen(database)

    expect(await valueAfterCompaction(database)).toBe(newest)
  },
)

test('a split key keeps the value that only the journal has', async () => {
  const database = join((await written()).directory, '1')
  await plantSplitKey(database)
  await withRawLevel(database, (level) => level.put(key, Buffer.from('created again')))

  await reopen(database)

  expect(await valueAfterCompaction(database)).toBe('created again')
})

test('LevelDB alone completes a rewrite that a crash has interrupted', async () => {
  const database = join((await written()).directory, '1')
  await plantSplitKey(database)

  await rewriteSplitKeys(database)

  expect(await valueAfterCompaction(database)).toBeUndefined()
})

test('records of a journal are read as they were written, wherever a block ends', () => {
  for (let left = 0; left < 20; left += 1) {
    const contents = [32_761 - left, 5, 70_000, 1].map((size, fill) => Buffer.alloc(size, fill))
    let file = Buffer.alloc(0)
    for (const one of contents) file = Buffer.concat([file, framedRecord(one, file.length)])

    const same = [...logRecords(file)].map(({ content }, at) => content.equals(contents[at]!))

    expect(same).toEqual([true, true, true, true])
  }
})
