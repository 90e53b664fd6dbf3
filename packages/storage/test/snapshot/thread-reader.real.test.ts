import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { Worker } from 'node:worker_threads'
import { makeZxid, type SnapshotSummary } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { LevelSnapshot } from '../../src/snapshot/level-snapshot.ts'
import { CorruptionError } from '../../src/snapshot/snapshot.ts'
import type { ReaderThreads } from '../../src/snapshot/thread-reader.ts'
import { session, znode } from '../suite/replica.ts'
import { testedThreads } from './reader-threads.ts'
import { createSink, fileIn, written } from './written-snapshot.ts'

const opened = (directory: string, readerThreads: ReaderThreads) =>
  LevelSnapshot.open({ directory, name: '1', createSink, readerThreads })

/**
 * Threads that end after the first answer. They do not use LevelDB, which can abort the process later if a thread that has
 * just begun to read is ended by force.
 */
function endingThreads(workerData: SnapshotSummary): ReaderThreads {
  const program = `
    const { parentPort, workerData: summary } = require('node:worker_threads')
    parentPort.once('message', () => parentPort.postMessage({ type: 'opened', summary }))
  `
  const start = async (): Promise<Worker> =>
    new Worker(program, { eval: true, execArgv: [], workerData })
  return { fromBytes: 0, start }
}

describe('a snapshot that another thread reads', () => {
  test('is the same, and the thread ends', async () => {
    const { directory, replica } = await written(20_000)
    const workers: Worker[] = []
    const snapshot = await opened(
      directory,
      testedThreads((worker) => workers.push(worker)),
    )

    expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
    expect(workers.map(({ threadId }) => threadId)).toEqual([-1])
    await snapshot.close()
  })

  test.each([
    [100, 1],
    [1_000, 0],
  ])('with a minimum of %i znodes, 500 start %i threads', async (fromZnodes, count) => {
    const { directory, replica } = await written(500)
    const workers: Worker[] = []
    const threads = testedThreads((worker) => workers.push(worker))
    const snapshot = await opened(directory, { ...threads, fromZnodes })

    expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
    expect(workers).toHaveLength(count)
    await snapshot.close()
  })

  test('has the changed, deleted and new records of several tables and the log, and the configuration', async () => {
    const { directory, replica } = await written(3_000)
    const members = [{ id: 1, role: 'voter', address: { host: 'a', port: 1 } }] as const
    const long = 'x'.repeat(300)
    for (let round = 1; round <= 4; round += 1) {
      // Each time it is opened, LevelDB turns its log into a table.
      const snapshot = await opened(directory, testedThreads())
      expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
      for (let index = round; index < 3_000; index += 7 * round) {
        replica.put(znode(`/znode-${index}`, `${round}${long.repeat(index % 5)}`))
        replica.drop(`/znode-${index + 1}`)
        replica.put(znode(`/${long}/${round}-${index}`, index % 2 === 0 ? null : long))
      }
      replica.configuration = { ensembleId: 5, version: round, members }
      replica.end = { last: makeZxid(1, 7 + round), crc: round }
      await snapshot.write(replica.freeze())
      await snapshot.close()
    }
  })

  test('has the passwords of sessions that came from another realm, as under Jest', async () => {
    const { directory, replica } = await written()
    const password = runInNewContext('new Uint8Array(16).fill(7)') as Uint8Array
    const first = await opened(directory, testedThreads())
    replica.putSession({ ...session(2), password })
    await first.write(replica.freeze())
    await first.close()

    const again = await opened(directory, testedThreads())
    const loaded = (await again.load())?.sessions.get(session(2).id)
    await again.close()
    expect(loaded?.password).toEqual(new Uint8Array(16).fill(7))
  })

  test('D2: is corrupt if LevelDB skips a checkpoint in its log, and keeps the next one', async () => {
    const { directory, replica } = await written()
    const snapshot = await opened(directory, testedThreads())
    for (const end of [8, 9]) {
      for (let index = 0; index < 1_000; index += 1) replica.put(znode(`/${end}-${index}`))
      replica.end = { last: makeZxid(1, end), crc: end }
      await snapshot.write(replica.freeze())
    }
    await snapshot.close()
    const log = fileIn(join(directory, '1'), '.log')
    const bytes = readFileSync(log)
    bytes[bytes.indexOf('/8-500') + 3] = 0
    writeFileSync(log, bytes)

    const changed = await opened(directory, testedThreads())
    await expect(changed.load()).rejects.toThrow(CorruptionError)
    await changed.close()
  })

  test('is not opened if a table is not as it was written', async () => {
    const { directory } = await written()
    await (await opened(directory, testedThreads())).close()
    const table = fileIn(join(directory, '1'), '.ldb')
    const bytes = readFileSync(table)
    bytes[bytes.indexOf('/znode-11') + 30] = 0x7f
    writeFileSync(table, bytes)

    await expect(opened(directory, testedThreads())).rejects.toThrow(CorruptionError)
  })

  test('can be closed in the middle of a transfer, and opened again at once', async () => {
    const { directory, replica } = await written(20_000)
    const snapshot = await opened(directory, testedThreads())
    const reader = await snapshot.openReader()
    await reader.read()

    await snapshot.close()

    await expect(
      reader
        .read()
        .then(() => reader.read())
        .then(() => reader.read()),
    ).rejects.toThrow('has ended')
    await reader.close()
    const again = await opened(directory, testedThreads())
    expect((await again.load())?.summary).toStrictEqual(replica.summary)
    await again.close()
  })

  test('corruption that it finds is a CorruptionError here', async () => {
    const { directory } = await written()
    // Open it once more, so that everything is in a table.
    await (await opened(directory, testedThreads())).close()
    const table = fileIn(join(directory, '1'), '.ldb')
    const snapshot = await opened(directory, testedThreads())
    const bytes = readFileSync(table)
    bytes[bytes.indexOf('/znode-11') + 30] = 0x7f
    writeFileSync(table, bytes)

    const reader = await snapshot.openReader()
    await expect(reader.read()).rejects.toThrow(CorruptionError)
    await snapshot.close()
  })

  test('is read here if no thread can be started, or if it ends', async () => {
    const { directory, replica } = await written()
    const refused: ReaderThreads = {
      fromBytes: 0,
      start: () => Promise.reject(new Error('no memory')),
    }
    const ended: ReaderThreads = {
      fromBytes: 0,
      start: () => Promise.resolve(new Worker('', { eval: true, execArgv: [] })),
    }
    for (const threads of [refused, ended]) {
      const snapshot = await opened(directory, threads)
      expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
      await snapshot.close()
    }
  })

  test('a thread that ends during a transfer ends the transfer', async () => {
    const { directory, replica } = await written()
    const snapshot = await opened(directory, endingThreads(replica.summary))
    const reader = await snapshot.openReader()

    await expect(reader.read()).rejects.toThrow('the thread that reads the snapshot has ended')
    await reader.close()
    await snapshot.close()
  })
})
