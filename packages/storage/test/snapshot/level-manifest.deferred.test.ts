import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeZxid } from '@conclave/core/internal'
import { beforeEach, describe, expect, test } from 'vitest'
import { crc32c } from '../../src/codec/crc.ts'
import { masked } from '../../src/snapshot/level-bytes.ts'
import { dropUnfinishedEdit, tableName, versionOf } from '../../src/snapshot/level-manifest.ts'
import { createLevelSnapshot, LevelSnapshot } from '../../src/snapshot/level-snapshot.ts'
import { CorruptionError } from '../../src/snapshot/snapshot.ts'
import { MapReplica, znode } from '../suite/replica.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { testedThreads } from './reader-threads.ts'
import { createSink } from './written-snapshot.ts'

let directory: string
let database: string
let replica: MapReplica

const open = () => LevelSnapshot.open({ directory, name: '1', createSink })

/** Writes one checkpoint into a table, and a second one into the log after it. */
beforeEach(async () => {
  directory = join(temporaryDirectory(), 'snapshot')
  database = join(directory, '1')
  await createLevelSnapshot(directory)
  replica = new MapReplica()
  for (let count = 0; count < 2; count += 1) {
    replica.put(znode(`/znode-${count}`))
    replica.end = { last: makeZxid(1, count + 1), crc: 1 }
    const snapshot = await open()
    await snapshot.write(replica.freeze())
    await snapshot.close()
  }
})

const tablesOf = async (): Promise<ReadonlySet<number>> =>
  new Set((await versionOf(database)).tables.keys())

const manifest = (): string =>
  join(database, readFileSync(join(database, 'CURRENT'), 'latin1').trim())

/** Returns LevelDB's record of an edit that adds a table, and may delete one. */
function edit(added: number, deleted?: number): Buffer {
  const key = [9, ...Buffer.from('a'), 1, 1, 0, 0, 0, 0, 0, 0]
  const gone = deleted === undefined ? [] : [6, 0, deleted]
  // The CRC covers the type of the record, too. Type 1 is a complete record.
  const content = Buffer.from([1, ...gone, 7, 0, added, 100, ...key, ...key])
  const header = Buffer.alloc(6)
  header.writeUInt32LE(masked(crc32c(content)))
  header.writeUInt16LE(content.length - 1, 4)
  return Buffer.concat([header, content])
}

describe('an edit of MANIFEST whose table is missing', () => {
  test('is dropped if it is the last one', async () => {
    const tables = await tablesOf()
    expect(tables.size).toBeGreaterThan(0)
    const before = readFileSync(manifest())
    appendFileSync(manifest(), edit(99, Math.max(...tables)))
    expect(await tablesOf()).toContain(99)

    await dropUnfinishedEdit(database)

    expect(readFileSync(manifest())).toStrictEqual(before)
    expect(await tablesOf()).toStrictEqual(tables)
  })

  test('does not prevent the snapshot from opening', async () => {
    appendFileSync(manifest(), edit(99))

    for (let count = 0; count < 2; count += 1) {
      const snapshot = await open()
      expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
      await snapshot.close()
    }
  })

  test('does not hide corruption in a table that it replaces, also from a thread that reads the files', async () => {
    const before = await tablesOf()
    await (await open()).close()
    const [table = 0] = [...(await tablesOf())].filter((one) => !before.has(one))
    // The log has all of its records again, so the merge does not miss it.
    const snapshot = await open()
    for (const { path } of replica.znodes.values()) replica.put(znode(path))
    await snapshot.write(replica.freeze())
    await snapshot.close()
    appendFileSync(manifest(), edit(99, table))
    const path = join(database, tableName(table))
    const bytes = readFileSync(path)
    bytes[bytes.indexOf('/znode-') + 30] = 0x7f
    writeFileSync(path, bytes)

    await expect(
      LevelSnapshot.open({ directory, name: '1', createSink, readerThreads: testedThreads() }),
    ).rejects.toThrow(CorruptionError)
  })

  test('is corruption if another edit follows', async () => {
    const [table = 0] = await tablesOf()
    appendFileSync(manifest(), Buffer.concat([edit(99), edit(table)]))

    await expect(open()).rejects.toThrow(CorruptionError)
  })

  test('is corruption if the beginning of another edit follows', async () => {
    appendFileSync(manifest(), Buffer.concat([edit(99), edit(98).subarray(0, 9)]))

    await expect(open()).rejects.toThrow(CorruptionError)
  })

  test.each(['table', 'log'])(
    'is corruption if a %s of the version before it is missing, too',
    async (kind) => {
      const [table = 0] = await tablesOf()
      appendFileSync(manifest(), edit(99, table))
      const bytes = readFileSync(manifest())
      if (kind === 'table') rmSync(join(database, tableName(table)))
      else {
        for (const name of readdirSync(database)) {
          if (name.endsWith('.log')) rmSync(join(database, name))
        }
      }

      await dropUnfinishedEdit(database)

      expect(readFileSync(manifest())).toStrictEqual(bytes)
      await expect(open()).rejects.toThrow(CorruptionError)
    },
  )
})
