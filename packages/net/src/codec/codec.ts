/**
 * Converts messages to frames and back. Consecutive messages of one send share a frame: an array of
 * tuples, packed by msgpackr. Pages and snapshot chunks have frames of their own, whose bytes are sent as
 * they are: a page is packed only once.
 *
 * Peers are linked by two connections, or *lanes*: `liveness` for heartbeats and votes, and `data` for replication. A
 * *page* is a batch of txns that the leader has already encoded.
 *
 * Every frame of the liveness lane also says how many bytes its sender has sent and received on the data
 * connection, so that each side can detect lost bytes.
 *
 * Invalid input throws a `ProtocolError`. Decoded messages share no memory with a frame, with two exceptions: large
 * request payloads, and a page or chunk that fills most of the underlying buffer.
 */
import { laneOf, messageOf, type Message, type Page } from '@conclave/core/internal'
import { Packr } from 'msgpackr/index-no-eval'
import {
  detach,
  encodeBulkFrame,
  frameHeaderBytes,
  writeFrameHeader,
  type Frame,
} from '../frame.ts'
import { maxFrameElements, type TransportLimits } from '../limits.ts'
import { readMessage, writeMessage, type TupleMessage } from './message-codec.ts'
import { ProtocolError } from '../protocol-error.ts'
import { weighForwarded, weighIdentities } from './request-codec.ts'
import { readTokens } from './token-reader.ts'

/** The bytes sent and received on the data connection since it was opened, as one side counts them. */
export interface DataCount {
  readonly sent: number
  readonly received: number
}

export interface CodecOptions {
  readonly limits: TransportLimits
  /** Parses a page. Throws if the bytes are invalid. */
  readonly parsePage: (bytes: Uint8Array) => Page
}

/**
 * The approximate maximum size of messages that share a frame. A larger message gets a frame of its own.
 */
const batchBytes = 512 * 1024
const chunkPrefixBytes = 5

/** Used for encoding only. token-reader.ts decodes. */
const packr = new Packr({
  useRecords: false,
  structuredClone: false,
  moreTypes: false,
})

/**
 * msgpackr's RESET_BUFFER_MODE, which reuses its scratch memory, and RESERVE_START_SPACE, which leaves room for
 * the header.
 */
const packOptions = 1024 | 2048 | frameHeaderBytes
const firstScratchBytes = 8 * 1024

export class Codec {
  readonly #limits: TransportLimits
  readonly #parsePage: (bytes: Uint8Array) => Page

  constructor(options: CodecOptions) {
    this.#limits = options.limits
    this.#parsePage = options.parsePage
  }

  /**
   * Returns the frames of data messages, as consecutive pieces. A long list of requests is split into
   * several messages of the same type, in order.
   */
  encodeData(messages: readonly Message[]): Uint8Array[] {
    const pieces: Uint8Array[] = []
    const batch = new Batch((tuples) => {
      pieces.push(this.#pack('control', tuples, this.#limits.maxControlBytes))
    })
    for (const message of messages) {
      if (message.type === 'proposal' || message.type === 'snap-chunk') {
        batch.flush()
        pieces.push(...this.#encodeBulk(message))
      } else {
        batch.add(message)
      }
    }
    batch.flush()
    return pieces
  }

  /** Returns the frame of liveness messages. */
  encodeLiveness(count: DataCount, messages: readonly Message[]): Uint8Array {
    const tuples = messages.map((message) => {
      if (laneOf(message) === 'liveness') return writeMessage(message as TupleMessage)
      throw new ProtocolError(
        'MESSAGE_MALFORMED',
        `${message.type} is not allowed on the liveness lane`,
      )
    })
    const content = [count.sent, count.received, ...tuples]
    return this.#pack('liveness', content, this.#limits.maxLivenessBytes)
  }

  /** Reads the messages in a frame of the data lane. Throws `ProtocolError`. */
  decodeData(frame: Frame): Message[] {
    if (frame.name === 'page') return [{ type: 'proposal', page: this.#readPage(frame.body) }]
    if (frame.name === 'snap-chunk') return [readChunk(frame.body)]
    return unpackArray(frame.body).map((tuple) => readOn('data', tuple))
  }

  /** Reads the messages and byte counts in a frame of the liveness lane. Throws `ProtocolError`. */
  decodeLiveness(frame: Frame): { readonly count: DataCount; readonly messages: Message[] } {
    const [sent, received, ...tuples] = unpackArray(frame.body)
    if (!isCount(sent) || !isCount(received)) {
      throw new ProtocolError('MESSAGE_MALFORMED', 'a liveness frame has no valid byte counts')
    }
    return { count: { sent, received }, messages: tuples.map((tuple) => readOn('liveness', tuple)) }
  }

  #pack(name: 'control' | 'liveness', content: unknown[], maxBytes: number): Uint8Array {
    const frame = packr.pack(content, packOptions)
    const bodyBytes = frame.length - frameHeaderBytes
    // The scratch memory grows to several times the size of a frame. Do not keep that much.
    if (bodyBytes > batchBytes) packr.useBuffer(Buffer.allocUnsafeSlow(firstScratchBytes))
    if (bodyBytes > maxBytes) throw tooLong(`a ${name} frame`, bodyBytes, maxBytes)
    writeFrameHeader(name, frame)
    return Buffer.from(frame)
  }

  #encodeBulk(message: Extract<Message, { type: 'proposal' | 'snap-chunk' }>): Uint8Array[] {
    if (message.type === 'proposal') {
      const { bytes } = message.page
      const { maxPageBytes } = this.#limits
      if (bytes.length > maxPageBytes) throw tooLong('a page', bytes.length, maxPageBytes)
      return encodeBulkFrame('page', new Uint8Array(0), bytes)
    }
    const { bytes, number, last } = message
    const { maxSnapshotChunkBytes } = this.#limits
    if (bytes.length > maxSnapshotChunkBytes - chunkPrefixBytes) {
      throw tooLong('a chunk of a snapshot', bytes.length, maxSnapshotChunkBytes)
    }
    const prefix = new Uint8Array(chunkPrefixBytes)
    const view = new DataView(prefix.buffer)
    view.setUint32(0, number)
    view.setUint8(4, last ? 1 : 0)
    return encodeBulkFrame('snap-chunk', prefix, bytes)
  }

  #readPage(body: Uint8Array): Page {
    try {
      return this.#parsePage(detach(body))
    } catch (error) {
      throw new ProtocolError('PAGE_INVALID', `invalid page: ${messageOf(error)}`, error)
    }
  }
}

/** Collects tuples until they fill a frame. A weight is an estimate of the encoded size, in bytes. */
class Batch {
  readonly #write: (tuples: unknown[]) => void
  #tuples: unknown[] = []
  #weight = 0

  constructor(write: (tuples: unknown[]) => void) {
    this.#write = write
  }

  add(message: TupleMessage): void {
    if (message.type === 'requests') {
      this.#addList(message, message.requests, weighForwarded)
    } else if (message.type === 'session-requests' || message.type === 'session-moves') {
      this.#addList<unknown>(message, message.requests, () => 64)
    } else {
      this.#addWhole(message, 64 + weighContent(message))
    }
  }

  flush(): void {
    if (this.#tuples.length === 0) return
    const tuples = this.#tuples
    this.#tuples = []
    this.#weight = 0
    this.#write(tuples)
  }

  #addWhole(message: TupleMessage, weight: number): void {
    if (this.#weight > 0 && this.#weight + weight > batchBytes) this.flush()
    this.#tuples.push(writeMessage(message))
    this.#weight += weight
  }

  /**
   * Adds a message with a list of requests, split into messages of about `batchBytes`. A request can share data with
   * the one before it, so the first request of each message is weighed on its own.
   */
  #addList<T>(
    message: TupleMessage,
    list: readonly T[],
    weigh: (item: T, before: T | undefined) => number,
  ): void {
    let start = 0
    let weight = 0
    list.forEach((item, index) => {
      let itemWeight = weigh(item, list[index - 1])
      if (index > start && weight + itemWeight > batchBytes) {
        this.#addWhole({ ...message, requests: list.slice(start, index) } as TupleMessage, weight)
        start = index
        weight = 0
        itemWeight = weigh(item, undefined)
      }
      weight += itemWeight
    })
    const rest = start === 0 ? message : { ...message, requests: list.slice(start) }
    this.#addWhole(rest as TupleMessage, weight)
  }
}

function unpackArray(body: Uint8Array): unknown[] {
  const value = readTokens(body, maxFrameElements)
  if (Array.isArray(value)) return value as unknown[]
  throw new ProtocolError('MESSAGE_MALFORMED', 'a frame contains no list of messages')
}

function readOn(lane: 'liveness' | 'data', tuple: unknown): Message {
  const message = readMessage(tuple)
  if (laneOf(message) === lane) return message
  throw new ProtocolError('MESSAGE_MALFORMED', `${message.type} is not allowed on the ${lane} lane`)
}

function readChunk(body: Uint8Array): Message {
  if (body.length < chunkPrefixBytes) {
    throw new ProtocolError('MESSAGE_MALFORMED', 'a chunk of a snapshot is cut short')
  }
  const view = new DataView(body.buffer, body.byteOffset)
  const bytes = detach(body.subarray(chunkPrefixBytes))
  const flags = view.getUint8(4)
  if (flags > 1) {
    throw new ProtocolError('MESSAGE_MALFORMED', `a chunk has flags ${String(flags)}`)
  }
  return { type: 'snap-chunk', number: view.getUint32(0), bytes, last: flags === 1 }
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

function tooLong(what: string, bytes: number, limit: number): ProtocolError {
  return new ProtocolError(
    'MESSAGE_TOO_LONG',
    `${what} of ${String(bytes)} bytes exceeds the limit of ${String(limit)}; raise it on all peers`,
  )
}

/** Estimates the encoded size of the fields that can be large. */
function weighContent(message: TupleMessage): number {
  if (message.type === 'ack-epoch') return 18 * message.epochEnds.length
  if (message.type === 'lock-request')
    return 3 * message.ops.length + weighIdentities(message.identities)
  if (message.type === 'lock-changes') return 3 * message.changes.length
  if (message.type === 'lock-answer') return 3 * message.notices.length
  return message.type === 'lock-table' ? 3 * message.part.length : 0
}
