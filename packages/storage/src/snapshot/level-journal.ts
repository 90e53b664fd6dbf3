/**
 * Reads and writes the journals of a closed LevelDB: the `.log` files with the batches that are in no table yet. LevelDB
 * moves them into tables when it opens the database, before it compacts anything.
 *
 *   batch    u64 sequence number of its first change   u32 number of changes   changes
 *   change   u8 1 for a put, 0 for a delete   varint length   key   and for a put: varint length   value
 */
import { appendFile, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pooledFiles } from '../files/files.ts'
import type { KeyspaceChange } from './keyspace.ts'
import { framedRecord, logRecords, Reader, withVarintLength } from './level-bytes.ts'
import { logName, type Version } from './level-manifest.ts'

const batchHeaderBytes = 12

export class Journals {
  /** The file that `append` creates. Its number is the highest, so LevelDB reads it last. */
  readonly #path: string
  readonly #keys = new Set<string>()
  #lastSequence: number
  #appendedBytes = 0

  /** Internal: use `read`. */
  constructor(path: string, lastSequence: number) {
    this.#path = path
    this.#lastSequence = lastSequence
  }

  static async read(directory: string, { log, lastSequence }: Version): Promise<Journals> {
    const names = await pooledFiles.list(directory)
    const highest = Math.max(log, ...names.map((name) => parseInt(name, 10) || 0))
    const journals = new Journals(join(directory, logName(highest + 1)), lastSequence)
    for (const name of names.filter((one) => /^\d+\.log$/.test(one) && parseInt(one, 10) >= log)) {
      const bytes = await readFile(join(directory, name))
      for (const { content } of logRecords(bytes)) journals.#add(content)
    }
    return journals
  }

  /** Returns true if a journal changes this key. */
  has(key: Buffer): boolean {
    return this.#keys.has(key.toString('latin1'))
  }

  /** Writes a change that is newer than all others. It is durable once LevelDB has opened the database. */
  async append({ key, value }: KeyspaceChange): Promise<void> {
    const header = Buffer.alloc(batchHeaderBytes)
    header.writeBigUInt64LE(BigInt((this.#lastSequence += 1)))
    header.writeUInt32LE(1, 8)
    const change =
      value === null
        ? [Buffer.of(0), withVarintLength(key)]
        : [Buffer.of(1), withVarintLength(key), withVarintLength(value)]
    const record = framedRecord(Buffer.concat([header, ...change]), this.#appendedBytes)
    await appendFile(this.#path, record)
    this.#appendedBytes += record.length
  }

  #add(batch: Buffer): void {
    const last = Number(batch.readBigUInt64LE(0)) + batch.readUInt32LE(8) - 1
    this.#lastSequence = Math.max(this.#lastSequence, last)
    const reader = new Reader(batch.subarray(batchHeaderBytes))
    while (!reader.isAtEnd) {
      const isPut = reader.varint() === 1
      this.#keys.add(reader.take(reader.varint()).toString('latin1'))
      if (isPut) reader.skip(reader.varint())
    }
  }
}
