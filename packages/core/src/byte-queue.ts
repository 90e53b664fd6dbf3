/**
 * A queue of bytes in reused blocks, for histories that every write passes through. Buffers of their own would live
 * just long enough to need a full garbage collection (ADR 0059). Bytes are copied in and out, so nothing that a caller
 * holds ever changes (D7).
 */
import { Fifo } from './fifo.ts'

const blockBytes = 64 * 1024
/** Enough for the blocks that one large page or value frees at once. */
const maxSpareBlocks = 32

export class ByteQueue {
  readonly #blocks = new Fifo<Uint8Array>()
  readonly #spares: Uint8Array[] = []
  /** Positions count all bytes ever pushed. This is that of the first block. */
  #blocksStart = 0
  #start = 0
  #end = 0

  get size(): number {
    return this.#end - this.#start
  }

  /** The position after the newest byte. */
  get end(): number {
    return this.#end
  }

  /** Appends a copy of the bytes, and returns their position. */
  push(bytes: Uint8Array): number {
    const position = this.#end
    for (let done = 0; done < bytes.length;) {
      const offset = this.#end - this.#blocksStart
      if (offset === this.#blocks.size * blockBytes) {
        this.#blocks.push(this.#spares.pop() ?? new Uint8Array(blockBytes))
      }
      const at = offset % blockBytes
      const count = Math.min(blockBytes - at, bytes.length - done)
      const part = count === bytes.length ? bytes : bytes.subarray(done, done + count)
      this.#blockAt(offset).set(part, at)
      done += count
      this.#end += count
    }
    return position
  }

  /** Returns a copy of bytes that are still in the queue. */
  copy(position: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length)
    for (let done = 0; done < length;) {
      const offset = position + done - this.#blocksStart
      const at = offset % blockBytes
      const count = Math.min(blockBytes - at, length - done)
      bytes.set(this.#blockAt(offset).subarray(at, at + count), done)
      done += count
    }
    return bytes
  }

  /** Removes the bytes before a position. */
  dropBefore(position: number): void {
    this.#start = position
    while (this.#start - this.#blocksStart >= blockBytes) {
      const block = this.#blocks.shift() as Uint8Array
      if (this.#spares.length < maxSpareBlocks) this.#spares.push(block)
      this.#blocksStart += blockBytes
    }
  }

  /** Frees the blocks that are kept for reuse. */
  dropSpares(): void {
    this.#spares.length = 0
  }

  #blockAt(offset: number): Uint8Array {
    return this.#blocks.at(Math.floor(offset / blockBytes)) as Uint8Array
  }
}
