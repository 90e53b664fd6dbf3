/**
 * Splits the bytes of a connection into frames: `int length | payload`.
 *
 * The length is checked before any byte of the frame is stored. The buffer grows with the bytes that
 * have arrived, not with the announced length: otherwise four bytes could allocate a megabyte. A frame
 * that arrives whole in one read is not copied.
 */
import { assert } from '@conclave/core/internal'
import { MalformedError } from './malformed-error.ts'
import type { JuteReader } from './reader.ts'

const prefixBytes = 4
const minBufferBytes = 4 * 1024

export class FrameSplitter {
  readonly #maxBytes: number
  /** The current chunk from the socket, and how many of its bytes are consumed. */
  #chunk: Buffer = Buffer.alloc(0)
  #taken = 0
  /** The first part of a frame that spans several reads, with its length prefix. */
  #partialFrame: Buffer | null = null
  #partialBytes = 0

  /** `maxBytes` is the maximum payload length: ZooKeeper's jute.maxbuffer. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** True if a frame has arrived in part. */
  get partial(): boolean {
    return this.#partialBytes > 0 || this.#taken < this.#chunk.length
  }

  /** Adds a chunk. Call `next` until it returns false before the next `push`. */
  push(chunk: Buffer): void {
    assert(
      this.#taken === this.#chunk.length,
      'every frame of a read is taken before the next read',
    )
    this.#chunk = chunk
    this.#taken = 0
  }

  /**
   * Sets `reader` to the next whole frame, which is valid until the next call of `next` or `push`.
   * Returns false if more bytes are needed. Throws `MalformedError` for an invalid length; the
   * splitter cannot be used afterwards.
   */
  next(reader: JuteReader): boolean {
    if (this.#partialBytes > 0) return this.#finishPartial(reader)
    const chunk = this.#chunk
    const at = this.#taken
    const available = chunk.length - at
    let whole = Infinity
    if (available >= prefixBytes) {
      const length = this.#checked(chunk.readInt32BE(at))
      whole = prefixBytes + length
      if (length <= available - prefixBytes) {
        this.#taken = at + prefixBytes + length
        reader.reset(chunk, at + prefixBytes, this.#taken)
        return true
      }
    }
    this.#appendPartial(available, whole)
    return false
  }

  /** Continues a partial frame: first its length prefix, then its payload. Returns true once it is complete. */
  #finishPartial(reader: JuteReader): boolean {
    this.#appendPartial(prefixBytes - this.#partialBytes)
    const held = this.#partialFrame
    if (held === null || this.#partialBytes < prefixBytes) return false
    const whole = prefixBytes + this.#checked(held.readInt32BE(0))
    this.#appendPartial(whole - this.#partialBytes, whole)
    if (this.#partialBytes < whole) return false
    reader.reset(this.#partialFrame ?? held, prefixBytes, whole)
    this.#partialFrame = null
    this.#partialBytes = 0
    return true
  }

  /** Appends up to `count` bytes of the current chunk to the partial frame, whose `whole` length may be known. */
  #appendPartial(count: number, whole = Infinity): void {
    const part = Math.min(count, this.#chunk.length - this.#taken)
    if (part <= 0) return
    const needed = this.#partialBytes + part
    let held = this.#partialFrame
    if (held === null || held.length < needed) {
      const most = Math.min(whole, prefixBytes + this.#maxBytes)
      const larger = Buffer.allocUnsafeSlow(
        Math.max(needed, Math.min(most, Math.max(minBufferBytes, 2 * needed))),
      )
      if (held !== null) larger.set(held.subarray(0, this.#partialBytes))
      this.#partialFrame = held = larger
    }
    this.#chunk.copy(held, this.#partialBytes, this.#taken, this.#taken + part)
    this.#partialBytes = needed
    this.#taken += part
    if (this.#taken === this.#chunk.length) this.#releaseChunk()
  }

  /** Drops the consumed chunk, so that its memory can be freed. */
  #releaseChunk(): void {
    this.#chunk = nothing
    this.#taken = 0
  }

  #checked(length: number): number {
    if (length >= 0 && length <= this.#maxBytes) return length
    const message = `a frame has ${String(length)} bytes; the limit is ${String(this.#maxBytes)} (jute.maxbuffer)`
    throw new MalformedError('FRAME_LENGTH', message, length)
  }
}

const nothing = Buffer.alloc(0)
