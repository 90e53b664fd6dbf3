/** The bytes of a backup: a reader accepts exactly what was written, and names the place of any corruption. */
import { crc32, gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { packBackup } from '../../src/backup/backup-file.ts'
import { BackupReader } from '../../src/backup/backup-reader.ts'
import { MemorySnapshot } from '../../src/memory/memory-snapshot.ts'
import { MapReplica, MapSink, session, znode } from '../suite/replica.ts'

const origin = { ensembleId: 4711, peerId: 2, takenMs: 1_700_000_000_000 }

/** Returns a backup of some blocks, or of one with fewer znodes. */
async function backup(znodeCount = 100, dataBytes = 10_000): Promise<Buffer> {
  const replica = new MapReplica()
  for (let index = 0; index < znodeCount; index += 1) {
    replica.put({ ...znode(`/znode-${index}`), data: new Uint8Array(dataBytes).fill(index) })
  }
  replica.putSession(session(5))
  const snapshot = new MemorySnapshot(() => new MapSink()).open()
  await snapshot.write(replica.freeze())
  const pieces: Uint8Array[] = []
  for await (const piece of packBackup(await snapshot.openReader(), origin)) pieces.push(piece)
  return Buffer.concat(pieces)
}

/** Yields the bytes in pieces that fit to no part of the file. */
async function* streamOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += 99_991) yield bytes.subarray(at, at + 99_991)
}

async function check(bytes: Uint8Array): Promise<string> {
  try {
    const reader = await BackupReader.open(streamOf(bytes))
    await reader.check()
    return 'sound'
  } catch (error) {
    const { code, message } = error as Error & { readonly code?: string }
    return `${String(code)}: ${message}`
  }
}

describe('a backup', () => {
  test('says what it contains', async () => {
    const bytes = await backup()
    const reader = await BackupReader.open(streamOf(bytes))
    await reader.check()

    expect(reader.header).toMatchObject({ ...origin, version: 1, znodeCount: 100, sessionCount: 1 })
    expect(reader.bytes).toBe(bytes.length)
  })

  test('is refused when any of its bytes is changed, and when it ends after any of them', async () => {
    const bytes = await backup(3, 10)
    const accepted: string[] = []
    const refuse = async (what: string, changed: Uint8Array): Promise<void> => {
      if (!(await check(changed)).startsWith('BAD_BACKUP: ')) accepted.push(what)
    }
    for (let at = 0; at < bytes.length; at += 1) {
      await refuse(`cut at ${at}`, bytes.subarray(0, at))
      for (const change of [0x01, 0x80, 0xff]) {
        const changed = Buffer.from(bytes)
        changed[at] = (changed[at] as number) ^ change
        await refuse(`${change} at ${at}`, changed)
      }
    }

    expect(await check(bytes)).toBe('sound')
    expect(accepted).toEqual([])
  })

  test.each([0, 2, 10])('of version %s is refused with what to do', async (version) => {
    const bytes = await backup(3, 10)
    const end = bytes.indexOf('\n', 20) + 1
    const json = bytes.toString('latin1', 20, end).replace('"version":1', `"version":${version}`)
    const length = Buffer.alloc(4)
    length.writeUInt32BE(json.length)
    const header = Buffer.concat([bytes.subarray(0, 16), length, Buffer.from(json)])
    const crc = Buffer.alloc(4)
    crc.writeUInt32BE(crc32(header))

    expect(await check(Buffer.concat([header, crc, bytes.subarray(end + 4)]))).toBe(
      `BAD_BACKUP: the backup has version ${version}, this version of Conclave reads 1: use the version that wrote it, or a newer one`,
    )
  })

  test('is refused with one changed bit, wherever it is', async () => {
    const bytes = await backup()
    const accepted: number[] = []
    const step = 7_919
    const places = [...Array(300).keys(), ...Array(40).keys()].map((at, index) =>
      index < 300 ? at : bytes.length - 1 - at,
    )
    for (let at = 300; at < bytes.length; at += step) places.push(at)
    for (const at of places) {
      const changed = Buffer.from(bytes)
      changed[at] = (changed[at] as number) ^ 4
      if (!(await check(changed)).startsWith('BAD_BACKUP: ')) accepted.push(at)
    }

    expect(accepted).toEqual([])
  })

  test('is refused when it was cut short, wherever that was', async () => {
    const bytes = await backup()
    const accepted: number[] = []
    for (const length of [0, 5, 16, 18, 100, 1_000, 262_000, bytes.length - 33, bytes.length - 1]) {
      const found = await check(bytes.subarray(0, length))
      if (!/^BAD_BACKUP: .*(it ends after \d+ bytes|it is empty|begins with)/.test(found)) {
        accepted.push(length)
      }
    }

    expect(accepted).toEqual([])
  })

  test('names the place of the corruption', async () => {
    const bytes = await backup()
    const first = bytes.indexOf('\n', 20) + 5
    const changed = Buffer.from(bytes)
    changed[first + 300_000] = (changed[first + 300_000] as number) ^ 1

    expect(await check(changed)).toMatch(
      /^BAD_BACKUP: the backup is corrupt in block 2, after byte \d+: a chunk does not match its CRC\./,
    )
    expect(await check(Buffer.concat([bytes, Buffer.from('x')]))).toMatch(/more bytes follow/)
    expect(await check(gzipSync(bytes))).toMatch(/it is compressed: unpack it first$/)
    expect(await check(Buffer.from('PK and so on, no backup at all'))).toMatch(
      /no backup of Conclave/,
    )
  })

  test('lacks no block, and has none twice', async () => {
    const bytes = await backup()
    const start = bytes.indexOf('\n', 20) + 5
    const end = start + 4 + bytes.readUInt32BE(start)
    const block = bytes.subarray(start, end)
    const without = Buffer.concat([bytes.subarray(0, start), bytes.subarray(end)])
    const twice = Buffer.concat([bytes.subarray(0, end), block, bytes.subarray(end)])

    expect(await check(without)).toMatch(/in block 1, .*: expected chunk 0, not 1/)
    expect(await check(twice)).toMatch(/in block 2, .*: expected chunk 1, not 0/)
  })
})
