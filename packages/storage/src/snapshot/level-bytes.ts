/** The elements of LevelDB's files: varints, keys, masked CRCs, and the record format of its logs and MANIFEST. */
import { crc32c } from '../codec/crc.ts'

/** A cursor over bytes. `varint` throws a `RangeError` at their end. */
export class Reader {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length
  }

  varint(): number {
    let value = 0
    for (let factor = 1; ; factor *= 128) {
      const byte = this.#bytes.readUInt8(this.#at)
      this.#at += 1
      value += (byte % 128) * factor
      if (byte < 128) return value
    }
  }

  skip(count: number): void {
    this.#at += count
  }

  take(count: number): Buffer {
    this.#at += count
    return this.#bytes.subarray(this.#at - count, this.#at)
  }
}

/** Returns the bytes after their length, which is a varint. */
export function withVarintLength(bytes: Uint8Array): Buffer {
  const digits: number[] = []
  let rest = bytes.length
  for (; rest >= 128; rest >>>= 7) digits.push((rest % 128) + 128)
  return Buffer.concat([Buffer.of(...digits, rest), bytes])
}

/** One version of a key. A newer version has a higher sequence number. */
export interface InternalKey {
  readonly key: Buffer
  readonly sequence: number
  readonly isTombstone: boolean
}

/** Parses a key as tables and MANIFEST store it: followed by a byte for its type, and a u56 sequence number. */
export function internalKeyIn(bytes: Buffer): InternalKey {
  const end = bytes.length - 8
  const sequence = bytes.readUIntLE(end + 1, 6) + bytes.readUInt8(end + 7) * 2 ** 48
  return { key: bytes.subarray(0, end), sequence, isTombstone: bytes[end] === 0 }
}

/** Masks a CRC as LevelDB stores it, since a CRC over data that contains CRCs is weak. */
export function masked(crc: number): number {
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0
}

const logBlockBytes = 32 * 1024
const logHeaderBytes = 7
/** The types of a record's fragments, none of which crosses the end of a block. */
const fragment = { full: 1, first: 2, middle: 3, last: 4 } as const

/** A record in LevelDB's log format, with its start and end offsets in the file. */
export interface LogRecord {
  readonly content: Buffer
  readonly at: number
  readonly end: number
}

/** Yields the records of a file in LevelDB's log format, up to the first incomplete one. */
export function* logRecords(bytes: Buffer): Generator<LogRecord> {
  let parts: Buffer[] = []
  let begin = 0
  let at = 0
  while (at + logHeaderBytes <= bytes.length) {
    const left = logBlockBytes - (at % logBlockBytes)
    if (left < logHeaderBytes) {
      at += left
      continue
    }
    const end = at + logHeaderBytes + bytes.readUInt16LE(at + 4)
    const type = bytes.readUInt8(at + 6)
    const isWhole = end <= bytes.length && type >= fragment.full && type <= fragment.last
    if (!isWhole || bytes.readUInt32LE(at) !== masked(crc32c(bytes.subarray(at + 6, end)))) return
    if (parts.length === 0) begin = at
    parts.push(bytes.subarray(at + logHeaderBytes, end))
    at = end
    if (type !== fragment.full && type !== fragment.last) continue
    yield { content: Buffer.concat(parts), at: begin, end }
    parts = []
  }
}

/** Returns the bytes that append a record to a file in LevelDB's log format, which has `fileBytes` so far. */
export function framedRecord(content: Buffer, fileBytes: number): Buffer {
  const left = logBlockBytes - (fileBytes % logBlockBytes)
  const paddingBytes = left < logHeaderBytes ? left : 0
  const parts = [Buffer.alloc(paddingBytes)]
  let room = (paddingBytes > 0 ? logBlockBytes : left) - logHeaderBytes
  for (let rest = content; rest.length > 0; room = logBlockBytes - logHeaderBytes) {
    const [more, last] =
      parts.length === 1 ? [fragment.first, fragment.full] : [fragment.middle, fragment.last]
    const part = Buffer.concat([Buffer.alloc(logHeaderBytes), rest.subarray(0, room)])
    rest = rest.subarray(room)
    part.writeUInt16LE(part.length - logHeaderBytes, 4)
    part.writeUInt8(rest.length > 0 ? more : last, 6)
    part.writeUInt32LE(masked(crc32c(part.subarray(6))), 0)
    parts.push(part)
  }
  return Buffer.concat(parts)
}
