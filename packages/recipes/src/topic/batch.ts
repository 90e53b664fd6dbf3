/**
 * The binary format of a topic's batches: a format byte, the batch id, and length-prefixed messages. The prefixes let a
 * reader skip an undecodable message without losing the rest.
 */
import { unpackValue } from '../support/encoding/message-pack.ts'
import type { Destination } from '../support/encoding/plain-data.ts'
import { maxMessageBytes } from './limits.ts'

const format = 1
export const batchIdLength = 16
const headerBytes = 1 + batchIdLength
const lengthBytes = 4

/** Describes the messages of a topic for `packView`. */
export function destinationOf(path: string): Destination {
  const remedy = 'store it elsewhere, and publish its key'
  return { what: `a message for topic ${path}`, maxBytes: maxMessageBytes, remedy }
}

/** Returns the room that a message takes in a batch. */
export function packedBytes(message: Uint8Array): number {
  return lengthBytes + message.length
}

export function packBatch(id: string, messages: readonly Uint8Array[]): Uint8Array {
  const size = messages.reduce((sum, message) => sum + packedBytes(message), headerBytes)
  const batch = Buffer.allocUnsafeSlow(size)
  batch[0] = format
  batch.write(id, 1, 'latin1')
  let at = headerBytes
  for (const message of messages) {
    batch.set(message, batch.writeUInt32BE(message.length, at))
    at += packedBytes(message)
  }
  return batch
}

/** Iterates over the messages of a batch. */
export class BatchReader {
  /** The number of messages consumed so far. */
  count = 0
  readonly #bytes: Buffer
  #at = headerBytes
  #lastStart = 0

  constructor(data: Uint8Array) {
    this.#bytes = Buffer.from(data.buffer, data.byteOffset, data.length)
  }

  get id(): string {
    return this.#bytes.toString('latin1', 1, headerBytes)
  }

  /** A view of the message that was read last. */
  get lastBytes(): Uint8Array {
    return this.#bytes.subarray(this.#lastStart, this.#at)
  }

  get isAtEnd(): boolean {
    return this.count > 0 && this.#at >= this.#bytes.length
  }

  /**
   * Skips one message, and returns its start offset. If the batch is corrupt, skips to its end, and returns
   * `undefined`.
   */
  skip(): number | undefined {
    const bytes = this.#bytes
    const start = this.#at + lengthBytes
    const isReadable = bytes[0] === format && start <= bytes.length
    this.#at = isReadable ? start + bytes.readUInt32BE(this.#at) : Infinity
    this.count += 1
    return this.#at <= bytes.length ? start : undefined
  }

  /** Reads the next message. Throws if it cannot be decoded. */
  read(): unknown {
    const start = this.skip()
    if (start === undefined) throw new RangeError('the batch is damaged')
    this.#lastStart = start
    return unpackValue(this.#bytes, { start, end: this.#at })
  }
}
