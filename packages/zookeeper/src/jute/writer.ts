/**
 * Writes jute frames, `int length | payload`, into slabs of memory that all connections share. All
 * frames between two calls of `take` are one contiguous buffer, which goes to a socket in one call
 * without a copy. Bytes that were taken are never overwritten.
 *
 * reader.ts describes the fields.
 */
import { assert } from '@conclave/core/internal'
import type { Long } from './long.ts'

const slabBytes = 64 * 1024
/** Room after a large field, so that the rest of its frame needs no further copy. */
const tailBytes = 1_024
const span = 2 ** 32
/** Short ASCII strings are written faster by a loop here than by a call of `Buffer.write`. */
const maxShortString = 48
const noFrame = -1

export class JuteWriter {
  readonly #slabBytes: number
  #slab: Buffer
  /** Start of the bytes that are not taken yet. */
  #start = 0
  #position = 0
  /** Start of the open frame, or `noFrame`. */
  #frame = noFrame

  constructor(bytes = slabBytes) {
    this.#slabBytes = bytes
    this.#slab = Buffer.allocUnsafeSlow(bytes)
  }

  /** Number of bytes that are written but not taken. */
  get pendingBytes(): number {
    return this.#position - this.#start
  }

  begin(): void {
    assert(this.#frame === noFrame, 'a frame is ended before the next one begins')
    this.#frame = this.#position
    this.int(0)
  }

  /** Ends the frame and writes its length, which is also returned. */
  end(): number {
    const at = this.#frame
    assert(at !== noFrame, 'a frame is begun before it ends')
    this.#frame = noFrame
    const length = this.#position - at - 4
    this.#putInt(at, length)
    return length
  }

  /** Discards the open frame, if there is one. */
  abandon(): void {
    if (this.#frame === noFrame) return
    this.#position = this.#frame
    this.#frame = noFrame
  }

  /** Returns all frames since the last call. */
  take(): Buffer {
    assert(this.#frame === noFrame, 'no frame is open when frames are taken')
    const taken = this.#slab.subarray(this.#start, this.#position)
    this.#start = this.#position
    return taken
  }

  /** Removes the last `count` bytes, which must not be taken yet. The result is valid until the next write. */
  retract(count: number): Buffer {
    this.#position -= count
    return this.#slab.subarray(this.#position, this.#position + count)
  }

  bool(value: boolean): void {
    const at = this.#advance(1)
    this.#slab[at] = value ? 1 : 0
  }

  int(value: number): void {
    this.#putInt(this.#advance(4), value)
  }

  long(value: Long): void {
    const at = this.#advance(8)
    if (typeof value === 'number') {
      this.#putInt(at, Math.floor(value / span))
      this.#putInt(at + 4, value >>> 0)
    } else {
      this.#slab.writeBigInt64BE(value, at)
    }
  }

  string(value: string | null): void {
    if (value === null) {
      this.int(-1)
      return
    }
    const { length } = value
    // A UTF-16 unit has at most three bytes in UTF-8.
    this.reserve(4 + 3 * length)
    const at = this.#position
    const written = this.#putAscii(at + 4, value)
    const bytes = written < 0 ? this.#slab.write(value, at + 4, 'utf8') : written
    this.#putInt(at, bytes)
    this.#position = at + 4 + bytes
  }

  buffer(value: Uint8Array | null): void {
    if (value === null) {
      this.int(-1)
      return
    }
    this.int(value.length)
    this.raw(value)
  }

  /** Writes bytes that are already encoded. */
  raw(bytes: Uint8Array): void {
    const at = this.#advance(bytes.length)
    this.#slab.set(bytes, at)
  }

  strings(values: readonly (string | null)[] | null): void {
    this.int(values === null ? -1 : values.length)
    for (const value of values ?? []) this.string(value)
  }

  /** Writes a short ASCII string and returns its length; -1 for any other string. */
  #putAscii(at: number, value: string): number {
    const { length } = value
    if (length > maxShortString) return -1
    const slab = this.#slab
    for (let index = 0; index < length; index += 1) {
      const unit = value.charCodeAt(index)
      if (unit > 0x7f) return -1
      slab[at + index] = unit
    }
    return length
  }

  #putInt(at: number, value: number): void {
    const slab = this.#slab
    slab[at] = value >>> 24
    slab[at + 1] = value >>> 16
    slab[at + 2] = value >>> 8
    slab[at + 3] = value
  }

  #advance(count: number): number {
    this.reserve(count)
    const at = this.#position
    this.#position = at + count
    return at
  }

  /** Makes room for `count` more bytes. Saves copies before a long frame that has many fields. */
  reserve(count: number): void {
    if (count <= this.#slab.length - this.#position) return
    const pending = this.#position - this.#start
    // Only what is pending doubles. Room for a second large field would mostly stay unused.
    const slab = Buffer.allocUnsafeSlow(Math.max(2 * pending + count + tailBytes, this.#slabBytes))
    slab.set(this.#slab.subarray(this.#start, this.#position))
    if (this.#frame !== noFrame) this.#frame -= this.#start
    this.#slab = slab
    this.#start = 0
    this.#position = pending
  }
}
