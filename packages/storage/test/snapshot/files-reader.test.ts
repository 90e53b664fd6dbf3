import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { makeZxid } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { Database } from '../../src/snapshot/database.ts'
import { FilesReader } from '../../src/snapshot/files-reader.ts'
import { confirmed } from '../../src/snapshot/level-loading.ts'
import { versionOf } from '../../src/snapshot/level-manifest.ts'
import { LevelSnapshot } from '../../src/snapshot/level-snapshot.ts'
import { CorruptionError } from '../../src/snapshot/snapshot.ts'
import type { ReaderThreads } from '../../src/snapshot/thread-reader.ts'
import { session, znode } from '../suite/replica.ts'
import { testedThreads } from './reader-threads.ts'
import { createSink, fileIn, open, recordsInFiles, recordsOf, written } from './written-snapshot.ts'

const openedWithThreads = (directory: string, reasons: string[] = []) => {
  const onFilesUnused = (reason: string): void => void reasons.push(reason)
  const readerThreads = { ...testedThreads(), onFilesUnused }
  return LevelSnapshot.open({ directory, name: '1', createSink, readerThreads })
}

describe('a snapshot that is read from its files', () => {
  test('equals what LevelDB returns: changed, deleted and new records of several tables and the log', async () => {
    const { directory, replica } = await written(3_000)
    const long = 'x'.repeat(300)
    for (let round = 1; round <= 6; round += 1) {
      // Each time it is opened, LevelDB turns its log into a table.
      const snapshot = await open(directory)
      for (let index = round; index < 3_000; index += 7 * round) {
        replica.put(znode(`/znode-${index}`, `${round}${long.repeat(index % 5)}`))
        replica.drop(`/znode-${index + 1}`)
        replica.put(znode(`/${long}/${round}-${index}`, index % 2 === 0 ? null : long))
      }
      replica.end = { last: makeZxid(1, 7 + round), crc: round }
      await snapshot.write(replica.freeze())
      await snapshot.close()

      const fromFiles = await FilesReader.open(join(directory, '1'))
      expect(fromFiles.summary).toStrictEqual(replica.summary)
      const found = await recordsInFiles(fromFiles)
      const again = await open(directory)
      expect(found).toBe(await recordsOf(await again.openReader()))
      await again.close()
    }
    expect((await versionOf(join(directory, '1'))).tables.size).toBeGreaterThan(1)
  })

  test('is read by one thread, also if the ensemble has a configuration', async () => {
    const { directory, replica } = await written()
    const snapshot = await open(directory)
    const members = [{ id: 1, role: 'voter', address: { host: 'a', port: 1 } }] as const
    replica.configuration = { ensembleId: 5, version: 2, members }
    await snapshot.write(replica.freeze())
    await snapshot.close()

    let threadCount = 0
    const threads = testedThreads(() => (threadCount += 1))
    const again = await LevelSnapshot.open({
      directory,
      name: '1',
      createSink,
      readerThreads: threads,
    })
    expect((await again.load())?.summary).toStrictEqual(replica.summary)
    await again.close()
    expect(threadCount).toBe(1)
  })

  test('is left to LevelDB if its logs are too large to be sorted in memory', async () => {
    const { directory } = await written()

    const opening = FilesReader.open(join(directory, '1'), 1_000)
    await expect(opening).rejects.toThrow(/^the logs in .* have \d+ bytes, more than 1000$/)
  })

  test('D2: is not used if LevelDB has another one', async () => {
    const { directory, replica } = await written()
    const snapshot = await open(directory)
    for (const end of [8, 9]) {
      for (let index = 0; index < 1_000; index += 1) replica.put(znode(`/${end}-${index}`))
      replica.end = { last: makeZxid(1, end), crc: end }
      await snapshot.write(replica.freeze())
    }
    await snapshot.close()
    // LevelDB skips the first of these changes, and keeps the second one. Its files end before both.
    const log = fileIn(join(directory, '1'), '.log')
    const bytes = readFileSync(log)
    bytes[bytes.indexOf('/8-500') + 3] = 0
    writeFileSync(log, bytes)
    const reader = await FilesReader.open(join(directory, '1'))
    expect(reader.summary.end.crc).toBe(77)
    await reader.close()

    const reasons: string[] = []
    const changed = await openedWithThreads(directory, reasons)
    await expect(changed.load()).rejects.toThrow(CorruptionError)
    await changed.close()
    expect(reasons).toEqual(['LevelDB reads another summary than its files have'])
  })

  test('is loaded by LevelDB if its files cannot be read, and the reason is reported', async () => {
    const { directory, replica } = await written()
    const reasons: string[] = []
    const threads: ReaderThreads = {
      ...testedThreads(),
      start: () => Promise.reject(new Error('no memory')),
      onFilesUnused: (reason) => reasons.push(reason),
    }

    const snapshot = await LevelSnapshot.open({
      directory,
      name: '1',
      createSink,
      readerThreads: threads,
    })

    expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
    expect(reasons).toEqual(['no memory'])
    await snapshot.close()
  })

  test('is not used if its objects have other prototypes than the peer’s, as under Jest', async () => {
    const { directory, replica } = await written()
    const { summary } = replica
    const parse = runInNewContext('JSON.parse') as (text: string) => typeof summary
    const database = await Database.open(join(directory, '1'), false)

    expect(await confirmed(database, structuredClone(summary))).toBe(true)
    expect(await confirmed(database, parse(JSON.stringify(summary)))).toBe(false)
    await database.close()
  })

  test('has at most 2,048 records in a part, sessions too, so that the peer’s turns stay short', async () => {
    const { directory, replica } = await written()
    const snapshot = await open(directory)
    for (let id = 1; id <= 5_000; id += 1) replica.putSession(session(id))
    await snapshot.write(replica.freeze())
    await snapshot.close()

    const reader = await FilesReader.open(join(directory, '1'))
    const sizes: number[] = []
    for (let isLast = false; !isLast;) {
      const { others, znodes, last } = await reader.read()
      sizes.push(others.length + znodes.count)
      isLast = last
    }
    await reader.close()
    expect(sizes).toEqual([2_048, 2_048, 924])
  })

  test('is corruption if a table is not as it was written', async () => {
    const { directory } = await written()
    await (await open(directory)).close()
    const table = fileIn(join(directory, '1'), '.ldb')
    const bytes = readFileSync(table)
    bytes[bytes.indexOf('/znode-11') + 30] = 0x7f
    writeFileSync(table, bytes)

    const reasons: string[] = []
    const opening = openedWithThreads(directory, reasons)
    await expect(opening).rejects.toThrow(CorruptionError)
    expect(reasons).toEqual([expect.stringContaining('000')])
  })
})
