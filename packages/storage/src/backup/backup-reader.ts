/**
 * Reads and verifies a backup file (for the format, see backup-file.ts). Each part is checked against its checksum
 * before it is used, and errors give the offset of the corruption. The caller must read to the end before it relies on
 * the data: only the final SHA-256 covers the whole file.
 */
import { crc32 } from 'node:zlib'
import { CoordinationError, isZxid, messageOf, type ZnodeRecord } from '@conclave/core/internal'
import type { DatabaseEntry } from '../snapshot/database.ts'
import { checkEntry, isRecordKey, readCheckedEntry, znodePrefix } from '../snapshot/keyspace.ts'
import { chunkBytes, ChunkUnpacker } from '../snapshot/snapshot-transfer.ts'
import {
  backupMagic,
  backupVersion,
  numberBytes,
  sha256Bytes,
  type BackupHeader,
} from './backup-file.ts'
import { ByteSource } from './byte-source.ts'

/** An upper bound for the header, even with the longest member list. */
const maxHeaderBytes = 1024 * 1024
/** An upper bound for a snapshot chunk, including its header and CRC. */
const maxBlockBytes = chunkBytes + 64

/** Asks for the znodes with one name, so that a reader that streams the file decodes no others. */
export interface ZnodeSearch {
  readonly name: string
  /** Called once the whole file is verified. `entries` passes its error on. */
  readonly onFound: (znodes: readonly ZnodeRecord[]) => void
}

export class BackupReader {
  readonly header: BackupHeader
  readonly #source: ByteSource
  readonly #search: ZnodeSearch | undefined
  #sha256: Buffer | null = null

  /** Internal: use `open`. */
  constructor(source: ByteSource, header: BackupHeader, search?: ZnodeSearch) {
    this.#search = search
    this.#source = source
    this.header = header
  }

  /** Reads the header. Rejects with `BAD_BACKUP` if the stream is not a backup, or has another format version. */
  static async open(
    stream: AsyncIterable<Uint8Array>,
    search?: ZnodeSearch,
  ): Promise<BackupReader> {
    const source = new ByteSource(stream)
    try {
      return new BackupReader(source, await readHeader(source), search)
    } catch (error) {
      await source.close()
      throw error
    }
  }

  /** The SHA-256 of the whole file. Known once `entries` has ended. */
  get sha256(): Buffer {
    if (this.#sha256 === null) throw new Error('the backup was not read to its end')
    return this.#sha256
  }

  /** The size of what was read so far. */
  get bytes(): number {
    return this.#source.offset
  }

  /** Yields all entries, the summary first. Throws `BAD_BACKUP` at the first corruption. */
  async *entries(): AsyncGenerator<readonly DatabaseEntry[], void, undefined> {
    const unpacker = new ChunkUnpacker()
    const suffix = this.#search && Buffer.from(`/${this.#search.name}`)
    const found: ZnodeRecord[] = []
    let recordCount = 0
    try {
      for (let number = 1; ; number += 1) {
        const offset = this.#source.offset
        const block = await this.#nextBlock(offset, number)
        if (block === null) break
        const entries = orCorruption(`block ${number}`, offset, () => {
          const unpacked = unpacker.take(block)
          for (const [key, value] of unpacked) checkEntry(key, value)
          if (suffix !== undefined) found.push(...znodesEndingIn(suffix, unpacked))
          return unpacked
        })
        for (const [key] of entries) if (isRecordKey(key)) recordCount += 1
        yield entries
      }
      if (!unpacker.isComplete)
        throw corruption('the end', this.#source.offset, 'blocks are missing')
      await this.#readEnd()
      const { znodeCount, sessionCount } = this.header
      if (recordCount !== znodeCount + sessionCount) {
        const expected = `${znodeCount} znodes and ${sessionCount} sessions`
        throw corruption('the end', this.#source.offset, `${recordCount} records, not ${expected}`)
      }
      this.#search?.onFound(found)
    } finally {
      await this.#source.close()
    }
  }

  /** Reads and checks everything. Throws `BAD_BACKUP` at the first corruption. */
  async check(): Promise<void> {
    const entries = this.entries()
    while ((await entries.next()).done !== true);
  }

  /** Closes the stream. Only needed if `entries` was never iterated. */
  close(): Promise<void> {
    return this.#source.close()
  }

  /** Returns the next block; `null` at the end of all blocks. */
  async #nextBlock(offset: number, number: number): Promise<Buffer | null> {
    const name = `block ${number}`
    const length = (await takeAll(this.#source, numberBytes, name)).readUInt32BE()
    if (length === 0) return null
    if (length > maxBlockBytes)
      throw corruption(name, offset, `it has the impossible size ${length}`)
    return takeAll(this.#source, length, name)
  }

  async #readEnd(): Promise<void> {
    const { offset } = this.#source
    const expected = this.#source.digest()
    const found = await takeAll(this.#source, sha256Bytes, 'the end')
    if (!found.equals(expected)) {
      throw corruption('the end', offset, 'the SHA-256 of the whole file differs')
    }
    const rest = await this.#source.take(1)
    if (rest.length > 0) throw corruption('the end', offset + sha256Bytes, 'more bytes follow')
    this.#sha256 = this.#source.digest()
  }
}

function* znodesEndingIn(
  suffix: Buffer,
  entries: readonly DatabaseEntry[],
): Generator<ZnodeRecord> {
  for (const [key, value] of entries) {
    const from = key.length - suffix.length
    if (key[0] !== znodePrefix || suffix.some((byte, at) => key[from + at] !== byte)) continue
    const entry = readCheckedEntry(key, value)
    if (entry.type === 'record' && entry.record.type === 'znode') yield entry.record.znode
  }
}

async function readHeader(source: ByteSource): Promise<BackupHeader> {
  const magic = await source.take(backupMagic.length)
  if (!magic.equals(backupMagic)) throw notBackup(magic)
  const length = await takeAll(source, numberBytes, 'the header')
  const jsonBytes = length.readUInt32BE()
  if (jsonBytes > maxHeaderBytes) {
    throw corruption('the header', backupMagic.length, `it has the impossible size ${jsonBytes}`)
  }
  const json = await takeAll(source, jsonBytes, 'the header')
  const crc = await takeAll(source, numberBytes, 'the header')
  if (crc.readUInt32BE() !== crc32(Buffer.concat([magic, length, json]))) {
    throw corruption('the header', backupMagic.length, 'it does not match its CRC')
  }
  return orCorruption('the header', backupMagic.length, () => parseHeader(json.toString()))
}

function parseHeader(text: string): BackupHeader {
  const header = JSON.parse(text) as BackupHeader
  if (header.version !== backupVersion) {
    throw new CoordinationError(
      'BAD_BACKUP',
      `the backup has version ${String(header.version)}, this version of Conclave reads ${backupVersion}: use the version that wrote it, or a newer one`,
    )
  }
  if (!isZxid(header.zxid)) throw new Error('it names no zxid')
  return header
}

/** Returns exactly `count` bytes. Throws `BAD_BACKUP` if the stream ends before. */
async function takeAll(source: ByteSource, count: number, part: string): Promise<Buffer> {
  const bytes = await source.take(count)
  if (bytes.length === count) return bytes
  throw new CoordinationError(
    'BAD_BACKUP',
    `the backup was cut short: it ends after ${source.offset} bytes, within ${part}. Copy it again, or use another backup`,
  )
}

function notBackup(found: Buffer): CoordinationError {
  const isGzip = found[0] === 0x1f && found[1] === 0x8b
  const advice = isGzip ? 'it is compressed: unpack it first' : 'pass a file from peer.backup()'
  const begins = found.length === 0 ? 'it is empty' : `it begins with ${shown(found)}`
  return new CoordinationError('BAD_BACKUP', `this is no backup of Conclave, ${begins}: ${advice}`)
}

function shown(bytes: Buffer): string {
  return JSON.stringify(bytes.toString('latin1').replace(/[^ -~]/g, '.'))
}

function corruption(
  part: string,
  offset: number,
  what: string,
  cause?: unknown,
): CoordinationError {
  return new CoordinationError(
    'BAD_BACKUP',
    `the backup is corrupt in ${part}, after byte ${offset}: ${what}. Copy it again, or use another backup`,
    { cause },
  )
}

function orCorruption<R>(part: string, offset: number, read: () => R): R {
  try {
    return read()
  } catch (error) {
    if (error instanceof CoordinationError) throw error
    throw corruption(part, offset, messageOf(error), error)
  }
}
