/** A database reuses its native batch, through methods that `level` defines for implementers. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Level } from 'level'
import { expect, onTestFinished, test } from 'vitest'
import { Database } from '../../src/snapshot/database.ts'
import { LevelBatches } from '../../src/snapshot/level-batches.ts'

async function newDirectory(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'conclave-batches-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  return directory
}

const bytes = (text: string): Uint8Array => Buffer.from(text)

test('a batch has nothing of the written or discarded batches before it', async () => {
  const database = await Database.open(join(await newDirectory(), '1'), true)
  const discarded = database.batch()
  discarded.put(bytes('discarded'), bytes('1'))
  await discarded.discard()
  const first = database.batch()
  first.put(bytes('kept'), bytes('2'))
  first.put(bytes('deleted'), bytes('3'))
  await first.write(true)
  const second = database.batch()
  second.delete(bytes('deleted'))
  // A late call must not clear the batch that now uses the same memory.
  await first.discard()
  await second.write(false)

  const keys: string[] = []
  for await (const entries of database.entries(bytes('a'), 10)) {
    keys.push(...entries.map(([key]) => Buffer.from(key).toString()))
  }
  await database.close()

  expect(keys).toEqual(['kept'])
})

test('a batch of a closed database is refused', async () => {
  const database = await Database.open(join(await newDirectory(), '1'), true)
  const batch = database.batch()
  await database.close()
  batch.put(bytes('a'), bytes('1'))

  await expect(batch.write(true)).rejects.toThrow('the database is not open')
})

test('a batch is reused, unless it is far larger than needed', async () => {
  const level = new Level<Uint8Array, Uint8Array>(await newDirectory())
  await level.open()
  const batches = new LevelBatches(level)
  const first = batches.take()

  const reuses: boolean[] = []
  let batch = first
  for (const size of [1_000, 20_000_000, 20_000_000, 1_000]) {
    await batches.release(batch, size)
    batch = batches.take()
    reuses.push(batch === first)
  }
  await level.close()

  expect(reuses).toEqual([true, true, true, false])
})
