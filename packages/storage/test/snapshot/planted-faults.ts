/** Changes a closed database as older releases and LevelDB did. */
import type { SnapshotRecord } from '@conclave/core/internal'
import { Level } from 'level'
import { syncFiles } from '../../src/files/files.ts'
import { recordChange, znodeKey } from '../../src/snapshot/keyspace.ts'
import { versionOf } from '../../src/snapshot/level-manifest.ts'
import { splitKeysIn } from '../../src/snapshot/split-keys.ts'
import { znode } from '../suite/replica.ts'

export type RawLevel = Level<Uint8Array, Uint8Array> & {
  compactRange(start: Uint8Array, end: Uint8Array): Promise<void>
}

const tableBytes = 1024 * 1024
/** With this value before it, the tombstone of `splitPath` fills the first table. */
export const padding = { key: Uint8Array.of(0, 1), value: new Uint8Array(tableBytes - 20_000) }
export const splitPath = `/ ${'x'.repeat(40_000)}`

export async function withRawLevel<R>(
  database: string,
  use: (level: RawLevel) => Promise<R>,
): Promise<R> {
  const encodings = { keyEncoding: 'view', valueEncoding: 'view' }
  const options = { ...encodings, compression: false, maxFileSize: tableBytes }
  const level = new Level<Uint8Array, Uint8Array>(database, options)
  await level.open()
  return use(level as RawLevel).finally(() => level.close())
}

export const compactAll = (level: RawLevel): Promise<void> =>
  level.compactRange(Uint8Array.of(0), Uint8Array.of(255))

/** Writes records that the summary does not count. */
export function plantRecords(database: string, ...records: SnapshotRecord[]): Promise<void> {
  return withRawLevel(database, async (level) => {
    for (const { key, value } of records.map(recordChange))
      await (value === null ? level.del(key) : level.put(key, value))
  })
}

/** Leaves the content as it is, but with the tombstone and the value of `splitPath` in two tables. */
export async function plantSplitKey(database: string): Promise<void> {
  await plantRecords(database, { type: 'znode', znode: znode(splitPath, '') })
  await withRawLevel(database, async (level) => {
    await level.put(padding.key, padding.value)
    level.snapshot()
    await level.del(padding.key)
    await level.del(znodeKey(splitPath))
    await compactAll(level)
  })
  await syncFiles(database)
}

export async function countSplitKeys(database: string): Promise<number> {
  const keys = []
  for await (const { key } of splitKeysIn(database, await versionOf(database))) keys.push(key)
  return keys.length
}
