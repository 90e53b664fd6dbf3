import { cpSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { InvariantError, makeZxid } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { createLevelSnapshot } from '../../src/snapshot/level-snapshot.ts'
import { CorruptionError } from '../../src/snapshot/snapshot.ts'
import { MapReplica, znode } from '../suite/replica.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { fileIn, open, written } from './written-snapshot.ts'

describe('level snapshot', () => {
  test.each([
    { of: 'many records', records: 5_000, dataBytes: 1, sliceRecords: 304 },
    { of: 'large records', records: 40, dataBytes: 200 * 1024, sliceRecords: 2 },
  ])('a checkpoint of $of gives other events their turn', async (one) => {
    const directory = join(temporaryDirectory(), 'snapshot')
    await createLevelSnapshot(directory)
    const snapshot = await open(directory)
    const replica = new MapReplica()
    const data = new Uint8Array(one.dataBytes)
    for (let index = 0; index < one.records; index += 1) {
      replica.put({ ...znode(`/znode-${index}`), data })
    }
    const checkpoint = replica.freeze()
    let isWriting = true
    let inThisTurn = 0
    let mostInOneTurn = 0
    const turn = (): void => {
      inThisTurn = 0
      if (isWriting) setImmediate(turn)
    }
    setImmediate(turn)

    await snapshot.write({
      summary: checkpoint.summary,
      take: (max) => {
        const records = checkpoint.take(max)
        inThisTurn += records.length
        mostInOneTurn = Math.max(mostInOneTurn, inThisTurn)
        return records
      },
    })
    isWriting = false

    expect(mostInOneTurn).toBe(one.sliceRecords)
    expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
    await snapshot.close()
  })

  test('a missing snapshot is corruption, not an empty one (ZOOKEEPER-2325)', async () => {
    const { directory } = await written()
    await expect(open(directory, '2')).rejects.toThrow(CorruptionError)
    await expect(open(join(directory, 'none'))).rejects.toThrow(CorruptionError)

    const current = join(directory, '1', 'CURRENT')
    writeFileSync(current, 'rubbish')
    await expect(open(directory)).rejects.toThrow(CorruptionError)
  })

  /** Adds two checkpoints to a snapshot. Both are still in LevelDB's log. */
  async function writtenTwice() {
    const { directory, replica } = await written(60)
    const snapshot = await open(directory)
    const log = fileIn(join(directory, '1'), '.log')
    const first = replica.summary
    const ends = []
    for (const counter of [8, 9]) {
      for (let index = 0; index < 30; index += 1)
        replica.put(znode(`/znode-${index}`, `${counter}`))
      replica.end = { last: makeZxid(1, counter), crc: counter }
      await snapshot.write(replica.freeze())
      ends.push({ summary: replica.summary, at: statSync(log).size })
    }
    await snapshot.close()
    return { directory, log, first, ends }
  }

  test('a checkpoint that lost any sector in a power failure was never written', async () => {
    const { directory, log, ends } = await writtenTwice()
    const [{ summary, at }, last] = ends as [(typeof ends)[0], (typeof ends)[0]]
    const good = readFileSync(log)
    expect(last.at - at).toBeGreaterThan(3 * 512)

    for (let from = Math.ceil(at / 512) * 512; from < last.at; from += 512) {
      const torn = Buffer.from(good)
      torn.fill(0, from, Math.min(from + 512, last.at))
      const copy = join(temporaryDirectory(), 'copy')
      cpSync(directory, copy, { recursive: true })
      writeFileSync(fileIn(join(copy, '1'), '.log'), torn)
      const snapshot = await open(copy)
      expect((await snapshot.load())?.summary).toStrictEqual(summary)
      await snapshot.close()
    }
  })

  test('records that LevelDB drops never lead to a state that was not written', async () => {
    const { directory, log, first, ends } = await writtenTwice()
    const good = readFileSync(log)
    const found = new Map<string, number>()

    for (let at = 0; at < good.length; at += 97) {
      const bad = Buffer.from(good)
      bad[at] = (bad[at] as number) ^ (1 << (at % 8))
      const copy = join(temporaryDirectory(), 'copy')
      cpSync(directory, copy, { recursive: true })
      writeFileSync(fileIn(join(copy, '1'), '.log'), bad)
      const snapshot = await open(copy)
      const loaded = await snapshot.load().catch((error: unknown) => error)
      await snapshot.close()
      if (loaded instanceof CorruptionError) continue
      const { summary } = loaded as MapReplica
      expect([first, ...ends.map((end) => end.summary)]).toContainEqual(summary)
      found.set(summary.digest, (found.get(summary.digest) ?? 0) + 1)
    }

    expect(found.size).toBeGreaterThan(1)
  })

  test('a changed byte that LevelDB returns is corruption, at any place', async () => {
    const { directory, replica } = await written()
    // Open it once more, so that everything is in a table. LevelDB never checks the checksums of tables.
    await (await open(directory)).close()
    const table = fileIn(join(directory, '1'), '.ldb')
    const good = readFileSync(table)
    let damaged = 0

    for (let at = 0; at < good.length; at += 41) {
      const bad = Buffer.from(good)
      bad[at] = (bad[at] as number) ^ 0x20
      writeFileSync(table, bad)
      try {
        const snapshot = await open(directory)
        try {
          // Either the loaded data is what was written, or LevelDB hides all of it, as if there had been
          // no checkpoint. Then the log shows that the snapshot is wrong (store.real.test.ts).
          const loaded = await snapshot.load()
          if (loaded !== null) expect(loaded.summary).toStrictEqual(replica.summary)
        } finally {
          await snapshot.close()
        }
      } catch (error) {
        expect(error).toBeInstanceOf(CorruptionError)
        damaged += 1
      }
      writeFileSync(table, good)
    }

    expect(damaged).toBeGreaterThan(20)
  })

  test('a changed byte in a table is corruption, and does not end the process', async () => {
    const { directory } = await written()
    await (await open(directory)).close()
    const table = fileIn(join(directory, '1'), '.ldb')
    const good = readFileSync(table)

    // LevelDB reads the first byte of a block as a length. A wrong one would end the process.
    for (let at = 0; at < good.length - 48; at += 1) {
      if (at > 64 && at < good.length - 400 && at % 31 !== 0) continue
      const bad = Buffer.from(good)
      bad[at] = (bad[at] as number) ^ (1 << (at % 8))
      writeFileSync(table, bad)
      await expect(open(directory), `at ${at}`).rejects.toThrow(/LevelDB in .*\.ldb/)
    }
    writeFileSync(table, good.subarray(0, good.length - 1))
    await expect(open(directory)).rejects.toThrow(CorruptionError)
  })

  test('a table that MANIFEST does not name is from a crash, and no corruption', async () => {
    const { directory, replica } = await written()
    writeFileSync(join(directory, '1', '000099.ldb'), 'the beginning of a table')

    const snapshot = await open(directory)

    expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
    await snapshot.close()
  })

  test('a table of many blocks passes the check', async () => {
    const { directory, replica } = await written(5_000)
    for (let count = 0; count < 2; count += 1) await (await open(directory)).close()

    const snapshot = await open(directory)

    expect(statSync(fileIn(join(directory, '1'), '.ldb')).size).toBeGreaterThan(300_000)
    expect((await snapshot.load())?.summary).toStrictEqual(replica.summary)
    await snapshot.close()
  })

  test('a snapshot that does not match its summary is corruption', async () => {
    const directory = join(temporaryDirectory(), 'snapshot')
    await createLevelSnapshot(directory)
    const snapshot = await open(directory)
    const replica = new MapReplica()
    replica.put(znode('/a'))
    const checkpoint = replica.freeze()
    const summary = { ...checkpoint.summary, digest: 'another' }

    await snapshot.write({ summary, take: (max) => checkpoint.take(max) })

    await expect(snapshot.load()).rejects.toThrow(CorruptionError)
    await snapshot.close()
  })

  test('no write is accepted after a rejected one', async () => {
    const directory = join(temporaryDirectory(), 'snapshot')
    await createLevelSnapshot(directory)
    const snapshot = await open(directory)
    const replica = new MapReplica()
    const failing = {
      summary: replica.summary,
      take: () => {
        throw new Error('no records today')
      },
    }

    await expect(snapshot.write(failing)).rejects.toThrow('no records today')
    replica.put(znode('/a'))
    await expect(snapshot.write(replica.freeze())).rejects.toThrow(/accepts no more/)
    expect(await snapshot.load()).toBeNull()
    await snapshot.close()
  })

  test('close does not wait for a checkpoint: the snapshot stays as it was', async () => {
    const { directory, replica } = await written()
    const { summary } = replica
    const snapshot = await open(directory)
    for (let index = 0; index < 5_000; index += 1) replica.put(znode(`/new-${index}`))
    replica.end = { last: makeZxid(1, 8), crc: 8 }
    const checkpoint = replica.freeze()
    let taken = 0
    const writing = snapshot.write({
      summary: checkpoint.summary,
      take: (max) => {
        const records = checkpoint.take(max)
        taken += records.length
        return records
      },
    })

    const refused = expect(writing).rejects.toThrow('the snapshot was closed')
    await snapshot.close()

    await refused
    expect(taken).toBeLessThan(1_000)
    const reopened = await open(directory)
    expect((await reopened.load())?.summary).toStrictEqual(summary)
    await reopened.close()
  })

  test('two checkpoints cannot be written at once', async () => {
    const directory = join(temporaryDirectory(), 'snapshot')
    await createLevelSnapshot(directory)
    const snapshot = await open(directory)
    const replica = new MapReplica()
    const first = snapshot.write(replica.freeze())

    await expect(snapshot.write(replica.freeze())).rejects.toThrow(InvariantError)
    await first
    await snapshot.close()
  })

  test('a table that is cut short while the snapshot is open is corruption, and does not end the process', async () => {
    const { directory, replica } = await written()
    // The next open writes a table.
    await (await open(directory)).close()
    const snapshot = await open(directory)
    replica.put(znode('/a'))
    await snapshot.write(replica.freeze())
    const table = fileIn(join(directory, '1'), '.ldb')
    truncateSync(table, 10)

    await expect(snapshot.openReader()).rejects.toThrow(CorruptionError)
    replica.put(znode('/b'))
    await expect(snapshot.write(replica.freeze())).rejects.toThrow(
      `${table} was cut short: it has 10 of at least`,
    )
    await snapshot.close()
  })

  test('corruption is not sent to a learner', async () => {
    const { directory } = await written()
    await (await open(directory)).close()
    const table = fileIn(join(directory, '1'), '.ldb')
    const bytes = readFileSync(table)
    const at = bytes.lastIndexOf('/znode-7')
    bytes[at + 3] = (bytes[at + 3] as number) ^ 1
    const snapshot = await open(directory)
    writeFileSync(table, bytes)

    const reader = await snapshot.openReader()
    await expect(reader.read()).rejects.toThrow(CorruptionError)
    await reader.close()
    await snapshot.close()
  })
})
