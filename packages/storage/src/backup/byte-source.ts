/** Reads exact byte counts from a stream of arbitrarily sized chunks, and keeps a running SHA-256 of the bytes read. */
import { createHash } from 'node:crypto'

export class ByteSource {
  readonly #chunks: AsyncIterator<Uint8Array>
  readonly #hash = createHash('sha256')
  #buffered: Uint8Array[] = []
  #bufferedBytes = 0
  #offset = 0
  #isEnd = false

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#chunks = source[Symbol.asyncIterator]()
  }

  /** Number of bytes consumed so far. */
  get offset(): number {
    return this.#offset
  }

  /** Returns the next `count` bytes, or fewer at the end of the stream. */
  async take(count: number): Promise<Buffer> {
    while (this.#bufferedBytes < count && !this.#isEnd) {
      const next = await this.#chunks.next()
      if (next.done === true) {
        this.#isEnd = true
        break
      }
      this.#buffered.push(next.value)
      this.#bufferedBytes += next.value.length
    }
    const all = this.#buffered.length === 1 ? this.#buffered[0] : Buffer.concat(this.#buffered)
    const bytes = all?.subarray(0, count) ?? new Uint8Array()
    this.#buffered = all === undefined ? [] : [all.subarray(bytes.length)]
    this.#bufferedBytes -= bytes.length
    this.#offset += bytes.length
    this.#hash.update(bytes)
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  }

  /** Returns the SHA-256 of all bytes taken so far. */
  digest(): Buffer {
    return this.#hash.copy().digest()
  }

  /** Ends the stream early, so that it can release resources such as its file. */
  async close(): Promise<void> {
    if (!this.#isEnd) await this.#chunks.return?.()
    this.#isEnd = true
  }
}
