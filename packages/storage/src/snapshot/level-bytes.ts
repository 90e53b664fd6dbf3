/** Low-level parsing of LevelDB's files: varints, masked CRCs, and the record format of its logs and MANIFEST. */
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

/** Masks a CRC as LevelDB stores it, since a CRC over data that contains CRCs is weak. */
export function masked(crc: number): number {
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0
}

const logBlockBytes = 32 * 1024
const logHeaderBytes = 7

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
    const isWhole = end <= bytes.length && type >= 1 && type <= 4
    if (!isWhole || bytes.readUInt32LE(at) !== masked(crc32c(bytes.subarray(at + 6, end)))) return
    if (parts.length === 0) begin = at
    parts.push(bytes.subarray(at + logHeaderBytes, end))
    at = end
    // Fragment types: 1 full, 2 first, 3 middle, 4 last.
    if (type !== 1 && type !== 4) continue
    yield { content: Buffer.concat(parts), at: begin, end }
    parts = []
  }
}
