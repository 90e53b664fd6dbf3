/** A streaming record reader for Apache ZooKeeper's snapshots and logs. Only a window of the file is in memory. */
import { MalformedError } from '../jute/malformed-error.ts'
import { JuteReader } from '../jute/reader.ts'

/** The bytes of a file. */
export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

/**
 * Stays below 64 MiB, the largest value that a Conclave backup can hold. ZooKeeper's own limit, `jute.maxbuffer`, is 1
 * MiB by default.
 */
export const maxRecordBytes = 60 * 1024 * 1024

const formatVersion = 2
const adlerModulus = 65_521
/** The sums stay below 2^31 for this many bytes. */
const adlerRun = 3_800

/** Continues an Adler-32 checksum, which begins with 1. */
export function adler32(bytes: Uint8Array, checksum = 1): number {
  let low = checksum & 0xffff
  let high = checksum >>> 16
  for (let at = 0; at < bytes.length;) {
    for (const end = Math.min(at + adlerRun, bytes.length); at < end; at += 1) {
      low += bytes[at] as number
      high += low
    }
    low %= adlerModulus
    high %= adlerModulus
  }
  return high * 0x1_00_00 + low
}

export function malformed(message: string): MalformedError {
  return new MalformedError('RECORD', message)
}

export class RecordInput {
  readonly #chunks: AsyncIterator<Uint8Array> | Iterator<Uint8Array>
  readonly #reader = new JuteReader()
  #window: Buffer = Buffer.alloc(0)
  #at = 0
  /** The length and the checksum of what lies before the window. */
  #before = { bytes: 0, checksum: 1 }

  constructor(chunks: Chunks) {
    this.#chunks =
      Symbol.asyncIterator in chunks ? chunks[Symbol.asyncIterator]() : chunks[Symbol.iterator]()
  }

  /** Where the next record begins. */
  get offset(): number {
    return this.#before.bytes + this.#at
  }

  /** The checksum of all bytes before the next record. */
  get checksum(): number {
    return adler32(this.#window.subarray(0, this.#at), this.#before.checksum)
  }

  /**
   * Reads the next record. Returns `undefined` if the file ends within it. `parse` is retried when it runs out of
   * bytes, so it must have no side effects.
   */
  async read<T>(parse: (reader: JuteReader) => T): Promise<T | undefined> {
    for (;;) {
      this.#reader.reset(this.#window, this.#at)
      try {
        const record = parse(this.#reader)
        this.#at = this.#window.length - this.#reader.remaining
        return record
      } catch (error) {
        if (!(error instanceof MalformedError) || error.reason !== 'TRUNCATED') throw error
      }
      if (this.#window.length - this.#at > maxRecordBytes) {
        throw malformed(`a record has more than ${String(maxRecordBytes)} bytes`)
      }
      if (!(await this.#extend())) return undefined
    }
  }

  /** Reads the header. Returns false if the file ends within it, or if it was never written. */
  async begin(magic: 'ZKSN' | 'ZKLG'): Promise<boolean> {
    const header = await this.read((reader) => [reader.int(), reader.int(), reader.long()] as const)
    if (header === undefined || (header[0] === 0 && (await this.restIsZero()))) return false
    if (header[0] !== Buffer.from(magic).readInt32BE()) {
      throw malformed(`it does not begin with "${magic}"`)
    }
    if (header[1] === formatVersion) return true
    throw malformed(`it has format ${String(header[1])}, but ZooKeeper 3.5 to 3.9 write format 2`)
  }

  /** Returns the unread bytes. After `read` has found the end of the file, these are all that are left. */
  get unread(): Buffer {
    return this.#window.subarray(this.#at)
  }

  /** Returns true if the rest of the file is all zeros. Consumes the input. */
  async restIsZero(): Promise<boolean> {
    do {
      const { unread } = this
      if (!unread.equals(Buffer.alloc(unread.length))) return false
      // No checksum covers the zero padding.
      this.#before.bytes += this.#window.length
      this.#window = Buffer.alloc(0)
      this.#at = 0
    } while (await this.#extend())
    return true
  }

  async close(): Promise<void> {
    await this.#chunks.return?.()
  }

  /** Reads more input, at least doubling the unread bytes, so that a long record is not reparsed for each chunk. */
  async #extend(): Promise<boolean> {
    const parts: Uint8Array[] = [this.unread]
    for (let missing = this.unread.length; missing >= 0;) {
      const next = await this.#chunks.next()
      if (next.done === true) break
      parts.push(next.value)
      missing -= next.value.length
    }
    if (parts.length === 1) return false
    this.#before = { bytes: this.offset, checksum: this.checksum }
    this.#window = Buffer.concat(parts)
    this.#at = 0
    return true
  }
}
