/**
 * The frames of the relay. docs/internals/PROTOCOL.md has their layouts. A relay passes `messages` on as the publisher
 * has encoded them, so that frame has one channel, and nothing that depends on a connection.
 *
 * The decoder checks every length before it stores or reads anything, and throws only `ProtocolError`.
 */
import type { Route } from '@conclave/runtime'
import { systemEntropy } from '../entropy.ts'
import { ProtocolError } from '../protocol-error.ts'
import { adopt, release, retain } from './buffers.ts'
import { maxFrameBytes } from './limits.ts'

/** Why messages may be missing. */
export type RelayGap = (typeof gapReasons)[number]

export type ControlFrame =
  | { readonly type: 'ping' | 'welcome' | 'dismiss' | 'goodbye' }
  /** `position` is the number of frames that the run `boot` of a relay has broadcast before this connection. */
  | { readonly type: 'hello'; readonly boot: number; readonly position: number }
  | { readonly type: 'gap'; readonly reason: RelayGap }
  /** Sets a client's number of listeners for a route. */
  | {
      readonly type: 'listen'
      readonly request: number
      readonly count: number
      readonly route: Route
    }
  /** Asks for the number of listeners of a channel. */
  | { readonly type: 'count'; readonly request: number; readonly key: string }
  | { readonly type: 'answer'; readonly request: number; readonly count: number }

/** Consecutive messages of one publisher to one channel. */
export interface MessagesFrame {
  readonly type: 'messages'
  readonly publisher: number
  /** Grows with each frame of the publisher. */
  readonly sequence: number
  readonly key: string
  readonly count: number
  /** The whole frame, and the offset of its first message. To keep the bytes beyond the callback, `retain` them. */
  readonly bytes: Buffer
  readonly start: number
}

export type RelayFrame = ControlFrame | MessagesFrame

/** The positions in these lists are sent, so they never change. */
const types = [
  'ping',
  'hello',
  'welcome',
  'messages',
  'gap',
  'listen',
  'count',
  'answer',
  'dismiss',
  'goodbye',
] as const
const gapReasons = ['disconnected', 'reconnected', 'overflow'] as const

/** The length of the whole frame, and its type. */
const headerBytes = 5
const keyStart = headerBytes + 14
/** Ids and counters have 48 bits, which a number holds exactly. */
const idBytes = 6
/** Keys are UTF-16, as strings are, so lone surrogates survive and a prefix can end anywhere. */
const keyEncoding = 'utf16le'

/** Returns an id for a publisher, or for a run of a relay. Ids are only compared, so they change no simulated run. */
export function newId(): number {
  return Buffer.from(systemEntropy(idBytes)).readUIntBE(0, idBytes)
}

export function encodeControl(frame: ControlFrame): Buffer {
  const allocate = (fieldBytes: number, key = ''): Buffer => {
    const bytes = Buffer.allocUnsafe(headerBytes + fieldBytes + 2 * key.length)
    bytes.writeUInt32BE(bytes.length)
    bytes[4] = types.indexOf(frame.type)
    if ('request' in frame) bytes.writeUInt32BE(frame.request, 5)
    if ('count' in frame) bytes.writeUInt32BE(frame.count, 9)
    if (key !== '') bytes.write(key, headerBytes + fieldBytes, keyEncoding)
    return bytes
  }
  switch (frame.type) {
    case 'hello': {
      const bytes = allocate(2 * idBytes)
      bytes.writeUIntBE(frame.boot, 5, idBytes)
      bytes.writeUIntBE(frame.position, 11, idBytes)
      return bytes
    }
    case 'gap':
      return allocate(1).fill(gapReasons.indexOf(frame.reason), 5)
    case 'listen': {
      const { route } = frame
      const isPrefix = typeof route !== 'string'
      return allocate(9, isPrefix ? route.prefix : route).fill(Number(isPrefix), 13, 14)
    }
    case 'count':
      return allocate(4, frame.key)
    case 'answer':
      return allocate(8)
    default:
      return allocate(0)
  }
}

/** Decodes one whole frame. */
function decode(bytes: Buffer): RelayFrame {
  const type = types[bytes.readUInt8(4)]
  const sized = (fieldBytes: number): void => {
    if (bytes.length !== headerBytes + fieldBytes) throw malformed(bytes)
  }
  switch (type) {
    case undefined:
      throw new ProtocolError('FRAME_UNKNOWN', `a relay has no frame of type ${bytes[4]}`)
    case 'messages':
      return decodeMessages(bytes)
    case 'hello':
      sized(2 * idBytes)
      return { type, boot: bytes.readUIntBE(5, idBytes), position: bytes.readUIntBE(11, idBytes) }
    case 'gap': {
      sized(1)
      const reason = gapReasons[bytes.readUInt8(5)]
      if (reason === undefined) throw malformed(bytes)
      return { type, reason }
    }
    case 'listen': {
      const key = keyIn(bytes, 14, bytes.length)
      if (bytes.readUInt8(13) > 1) throw malformed(bytes)
      const route = bytes[13] === 1 ? { prefix: key } : key
      return { type, request: bytes.readUInt32BE(5), count: bytes.readUInt32BE(9), route }
    }
    case 'count': {
      const key = keyIn(bytes, 9, bytes.length)
      return { type, request: bytes.readUInt32BE(5), key }
    }
    case 'answer':
      sized(8)
      return { type, request: bytes.readUInt32BE(5), count: bytes.readUInt32BE(9) }
    default:
      sized(0)
      return { type }
  }
}

function decodeMessages(bytes: Buffer): MessagesFrame {
  if (bytes.length < keyStart) throw malformed(bytes)
  const start = keyStart + bytes.readUInt16BE(keyStart - 2)
  const key = keyIn(bytes, keyStart, start)
  let [at, count] = [start, 0]
  for (; at + 4 <= bytes.length; count += 1) at += 4 + bytes.readUInt32BE(at)
  if (at !== bytes.length || count === 0) throw malformed(bytes)
  const publisher = bytes.readUIntBE(5, idBytes)
  const sequence = bytes.readUIntBE(11, idBytes)
  return { type: 'messages', publisher, sequence, key, count, bytes, start }
}

function keyIn(bytes: Buffer, start: number, end: number): string {
  const length = end - start
  if (end > bytes.length || length < 0 || length > 0xffff || length % 2 === 1)
    throw malformed(bytes)
  return bytes.toString(keyEncoding, start, end)
}

function malformed(bytes: Buffer): ProtocolError {
  const message = `a relay's frame of type ${bytes[4]} and ${bytes.length} bytes is malformed`
  return new ProtocolError('MESSAGE_MALFORMED', message)
}

/** Calls `visit` with the range of each message in `frame.bytes`. */
export function forEachMessage(
  { bytes, start }: MessagesFrame,
  visit: (start: number, end: number) => void,
): void {
  for (let at = start; at < bytes.length;) {
    const end = at + 4 + bytes.readUInt32BE(at)
    visit(at + 4, end)
    at = end
  }
}

/** Splits the data of a connection into frames. It copies only a frame that spans several reads. */
export class RelayDecoder {
  /** The beginning of a frame: first in a buffer for its length, then in one for all of it. */
  #partial: Buffer | undefined
  #filled = 0
  readonly #mayStore: (frameBytes: number) => boolean

  /** `mayStore` is asked before the memory for a frame is allocated. */
  constructor(mayStore: (frameBytes: number) => boolean = () => true) {
    this.#mayStore = mayStore
  }

  /**
   * Returns how many bytes it has read: all, unless `mayStore` has refused. Then push the rest later.
   * Throws `ProtocolError`. The decoder must then not be used again.
   */
  push(chunk: Uint8Array, onFrame: (frame: RelayFrame) => void): number {
    const read = Buffer.isBuffer(chunk)
      ? chunk
      : Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
    for (let at = 0; at < read.length;) {
      if (this.#partial === undefined) {
        const length = at + 4 <= read.length ? lengthAt(read, at) : 4
        if (at + length <= read.length) {
          onFrame(decode(length === read.length ? read : read.subarray(at, at + length)))
          at += length
          continue
        }
        this.#partial = Buffer.allocUnsafe(4)
        this.#filled = 0
      } else if (this.#filled === this.#partial.length) {
        const length = lengthAt(this.#partial, 0)
        if (!this.#mayStore(length)) return at
        this.#partial = adopt(Buffer.allocUnsafe(length))
        this.#partial.writeUInt32BE(length)
      }
      const partial = this.#partial
      const copied = read.copy(partial, this.#filled, at)
      at += copied
      this.#filled += copied
      if (this.#filled < partial.length) break
      // A wrong length is refused without waiting for more.
      if (partial.length === 4) lengthAt(partial, 0)
      else {
        this.#partial = undefined
        onFrame(decode(partial))
        release(partial)
      }
    }
    return read.length
  }
}

function lengthAt(bytes: Buffer, at: number): number {
  const length = bytes.readUInt32BE(at)
  if (length >= headerBytes && length <= maxFrameBytes) return length
  const message = `a relay's frame has ${length} bytes: expected ${headerBytes} to ${maxFrameBytes}`
  throw new ProtocolError('FRAME_TOO_LONG', message)
}

/** Small enough that most frames arrive within one read. */
const slabBytes = 32 * 1024

/** Encodes the messages of one publisher into frames, in place. */
export class MessageEncoder {
  /** The bytes that `take` would return. */
  bytes = 0
  readonly #publisher: number
  #sequence = 0
  #full: Buffer[] = []
  #slab = Buffer.alloc(0)
  /** The offsets in the slab of the first byte that was not taken, of the last frame, and of the free space. */
  #takenAt = 0
  #frameAt = 0
  #freeAt = 0
  /** The key of the last frame, while it can grow. */
  #key: string | undefined

  constructor(publisher: number) {
    this.#publisher = publisher
  }

  /** Copies the message. */
  add(key: string, message: Uint8Array): void {
    const size = 4 + message.length
    if (key !== this.#key || this.#freeAt + size > this.#slab.length) this.#beginFrame(key, size)
    const slab = this.#slab
    slab.set(message, slab.writeUInt32BE(message.length, this.#freeAt))
    this.#freeAt += size
    this.bytes += size
    slab.writeUInt32BE(this.#freeAt - this.#frameAt, this.#frameAt)
  }

  /** Returns the frames since the last call. The caller must `release` each piece. */
  take(): Buffer[] {
    this.#cut()
    const pieces = this.#full
    this.#full = []
    this.bytes = 0
    if (this.#slab.length > slabBytes) this.#replaceSlab(0)
    return pieces
  }

  #beginFrame(key: string, messageBytes: number): void {
    const headBytes = keyStart + 2 * key.length
    if (this.#freeAt + headBytes + messageBytes > this.#slab.length) {
      this.#cut()
      this.#replaceSlab(Math.max(slabBytes, headBytes + messageBytes))
    }
    const [slab, at] = [this.#slab, this.#freeAt]
    this.#sequence += 1
    slab[at + 4] = types.indexOf('messages')
    slab.writeUIntBE(this.#publisher, at + 5, idBytes)
    slab.writeUIntBE(this.#sequence, at + 11, idBytes)
    slab.writeUInt16BE(2 * key.length, at + keyStart - 2)
    slab.write(key, at + keyStart, keyEncoding)
    this.#key = key
    this.#frameAt = at
    this.#freeAt += headBytes
    this.bytes += headBytes
  }

  #cut(): void {
    if (this.#freeAt > this.#takenAt) {
      retain(this.#slab)
      this.#full.push(this.#slab.subarray(this.#takenAt, this.#freeAt))
    }
    this.#takenAt = this.#freeAt
    this.#key = undefined
  }

  #replaceSlab(length: number): void {
    release(this.#slab)
    this.#slab = adopt(Buffer.allocUnsafeSlow(length))
    this.#takenAt = 0
    this.#freeAt = 0
  }
}
