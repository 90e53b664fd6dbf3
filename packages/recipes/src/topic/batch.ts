/**
 * Messages and batches as bytes. A batch is a format byte, the id that its publisher gave it, and each message after its
 * length. So a message that cannot be decoded takes no other one with it.
 */
import { CoordinationError } from '@conclave/core'
import { packView, unpackValue } from '../support/encoding/message-pack.ts'
import { maxMessageBytes } from './limits.ts'

const format = 1
export const batchIdLength = 16
const headerBytes = 1 + batchIdLength
const lengthBytes = 4

/** Encodes a message. Throws `BAD_ARGUMENT` or `LIMIT_EXCEEDED`. */
export function encodeMessage(message: unknown, path: string): Uint8Array {
  const bytes = packView(message, 'the message')
  if (bytes.length <= maxMessageBytes) return bytes
  const text = `a message for topic ${path} has ${String(bytes.length)} bytes, and the limit is ${String(maxMessageBytes)}; store it elsewhere, and publish its key`
  throw new CoordinationError('LIMIT_EXCEEDED', text, { path })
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

/** Goes through the messages of a batch. */
export class BatchReader {
  /** The number of messages that it has passed. */
  count = 0
  readonly #bytes: Buffer
  #at = headerBytes

  constructor(data: Uint8Array) {
    this.#bytes = Buffer.from(data.buffer, data.byteOffset, data.length)
  }

  get id(): string {
    return this.#bytes.toString('latin1', 1, headerBytes)
  }

  get isAtEnd(): boolean {
    return this.count > 0 && this.#at >= this.#bytes.length
  }

  /** Passes one message, and returns where it begins. In a damaged batch, passes the rest and returns `undefined`. */
  skip(): number | undefined {
    const bytes = this.#bytes
    const start = this.#at + lengthBytes
    const isReadable = bytes[0] === format && start <= bytes.length
    this.#at = isReadable ? start + bytes.readUInt32BE(this.#at) : Infinity
    this.count += 1
    return this.#at <= bytes.length ? start : undefined
  }

  /** Passes one message, and returns it. Throws if it cannot be decoded. */
  read(): unknown {
    const start = this.skip()
    if (start === undefined) throw new RangeError('the batch is damaged')
    return unpackValue(this.#bytes, { start, end: this.#at })
  }
}
