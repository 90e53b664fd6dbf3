/**
 * Reads jute, ZooKeeper's record format: big-endian fields in a fixed order, without tags.
 *
 *   bool 1 byte | int 4 | long 8 | ustring int length, UTF-8 | buffer int length, bytes
 *   vector<T> int count, items              A length or count of -1 means null, not empty.
 *
 * Every length is checked: a field that is longer than the rest of its frame throws `MalformedError`.
 * Extra bytes after a record are ignored, as in ZooKeeper, because later versions append fields.
 */
import { copyOfData, copyOfWrittenData, decodeSurrogates, lendData } from '@conclave/core/internal'
import type { Long } from './long.ts'
import { MalformedError } from './malformed-error.ts'

const span = 2 ** 32
/** If the high half is between -safeHigh and safeHigh, a long is a safe integer. */
const safeHigh = 2 ** 21
const minLendingFrameBytes = 4 * 1024

export class JuteReader {
  #bytes: Buffer = Buffer.alloc(0)
  #position = 0
  #end = 0
  #frameBytes = 0

  /** Starts to read `bytes` from `start` to `end`. They must not change while they are read. */
  reset(bytes: Buffer, start = 0, end = bytes.length): void {
    this.#bytes = bytes
    this.#position = start
    this.#end = end
    this.#frameBytes = end - start
  }

  /** Number of bytes that are not read yet. */
  get remaining(): number {
    return this.#end - this.#position
  }

  /** Returns a copy of all remaining bytes. */
  rest(): Buffer {
    const at = this.#advance(this.remaining)
    return Buffer.from(this.#bytes.subarray(at, this.#end))
  }

  byte(): number {
    return this.#bytes[this.#advance(1)] as number
  }

  bool(): boolean {
    return this.byte() !== 0
  }

  int(): number {
    const at = this.#advance(4)
    const bytes = this.#bytes
    return (
      ((bytes[at] as number) << 24) |
      ((bytes[at + 1] as number) << 16) |
      ((bytes[at + 2] as number) << 8) |
      (bytes[at + 3] as number)
    )
  }

  long(): Long {
    const high = this.int()
    const low = this.int() >>> 0
    const isSafe = high < safeHigh && (high > -safeHigh || (high === -safeHigh && low > 0))
    return isSafe ? high * span + low : (BigInt(high) << 32n) | BigInt(low)
  }

  string(): string | null {
    const length = this.#length()
    if (length < 0) return null
    const at = this.#advance(length)
    return this.#bytes.toString('utf8', at, at + length)
  }

  /**
   * Reads a string that may have any characters. ZooKeeper's Java code writes each half of a surrogate
   * pair as three bytes; this joins the halves. Returns `null` if the bytes are not valid text.
   */
  text(): string | null {
    const start = this.#position + 4
    const text = this.string()
    if (text?.includes('\ufffd') !== true) return text
    return decodeSurrogates(this.#bytes, start, this.#position)
  }

  /** Reads bytes into a copy, so that a small value does not keep the memory of a whole frame. */
  buffer(): Uint8Array | null {
    const length = this.#length()
    if (length < 0) return null
    const at = this.#advance(length)
    return copyOfData(this.#bytes.subarray(at, at + length))
  }

  /**
   * Reads the data of a write, which is needed only until the tree has copied it. Returns a view if the frame is at
   * least 1/16 of a socket's read, which limits the memory that a waiting write retains.
   */
  writtenData(): Uint8Array | null {
    const length = this.#length()
    if (length < 0) return null
    const at = this.#advance(length)
    const take = this.#frameBytes < minLendingFrameBytes ? copyOfWrittenData : lendData
    return take(this.#bytes, at, at + length)
  }

  /**
   * Reads the item count of a vector; -1 for null. `leastBytes` is the minimum size of one item: a
   * count that cannot fit in the frame throws before anything is allocated.
   */
  count(leastBytes: number): number {
    const count = this.int()
    if (count === -1) return -1
    // ZooKeeper's loop over the items does not run for a negative count either.
    if (count < 0) return 0
    if (count * leastBytes > this.remaining) {
      const message = `a vector of ${String(count)} items is longer than the ${String(this.remaining)} bytes left in its frame`
      throw new MalformedError('TRUNCATED', message)
    }
    return count
  }

  /** Reads a vector of strings. The vector and each item may be null. */
  strings(): (string | null)[] | null {
    const count = this.count(4)
    if (count < 0) return null
    const items: (string | null)[] = []
    for (let index = 0; index < count; index += 1) items.push(this.string())
    return items
  }

  #length(): number {
    const length = this.int()
    if (length >= -1) return length
    throw new MalformedError(
      'FIELD_LENGTH',
      `a field has the length ${String(length)}, less than -1`,
    )
  }

  #advance(count: number): number {
    const at = this.#position
    if (count > this.#end - at) {
      const message = `a field of ${String(count)} bytes is longer than the ${String(this.#end - at)} bytes left in its frame`
      throw new MalformedError('TRUNCATED', message)
    }
    this.#position = at + count
    return at
  }
}
