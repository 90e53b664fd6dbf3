/**
 * Length-prefixed framing for the connections between peers. Independent of sockets and message types.
 *
 *   u32 length of the body | u8 type | u32 CRC-32 of type and body | body
 *
 * Big-endian. The frame of a page has 0 in place of the CRC, because the page has a CRC over the same
 * bytes. This layout is the same in every protocol version, since the handshake that chooses the version
 * also consists of frames.
 *
 * The length of a frame is checked against the limit of its type before any byte of the body is stored. A
 * splitter stores at most one frame and the rest of one read. No checksum covers the length, so a
 * corrupt one makes the splitter wait for bytes that belong to later frames: `tcp/link.ts` detects that.
 */
import { assert } from '@conclave/core/internal'
import { crc32 } from 'node:zlib'
import { ProtocolError } from './protocol-error.ts'

export const frameHeaderBytes = 9

export const frameTypes = {
  hello: 1,
  challenge: 2,
  proof: 3,
  welcome: 4,
  refusal: 5,
  announcement: 6,
  'start-tls': 7,
  liveness: 16,
  control: 17,
  page: 18,
  'snap-chunk': 19,
  farewell: 20,
} as const

export type FrameName = keyof typeof frameTypes

export interface Frame {
  readonly name: FrameName
  /** May be a view of a larger buffer: see `detach`. */
  readonly body: Uint8Array
}

/** Where a frame lies among the bytes of its connection. `end` is the offset after its last byte. */
export interface FrameSpan {
  readonly start: number
  readonly end: number
}

/** The frames that a connection accepts now, with the maximum length of each body. */
export type FrameLimits = Readonly<Partial<Record<FrameName, number>>>

const namesByType = new Map<number, FrameName>(
  Object.entries(frameTypes).map(([name, type]) => [type, name as FrameName]),
)
/** The CRC of each type. The CRC of a body continues from it. */
const seedsByType = new Map<number, number>(
  Object.values(frameTypes).map((type) => [type, crc32(Uint8Array.of(type))]),
)

/** Returns the CRC of a frame with these parts. */
function crcOf(type: number, parts: readonly Uint8Array[]): number {
  if (type === frameTypes.page) return 0
  return parts.reduce((crc, part) => crc32(part, crc), seedsByType.get(type) ?? 0)
}

function writeHeader(into: Uint8Array, name: FrameName, parts: readonly Uint8Array[]): void {
  const view = new DataView(into.buffer, into.byteOffset, frameHeaderBytes)
  const type = frameTypes[name]
  view.setUint32(
    0,
    parts.reduce((total, part) => total + part.length, 0),
  )
  view.setUint8(4, type)
  view.setUint32(5, crcOf(type, parts))
}

/** Writes the header of a frame into its first bytes, before the body. */
export function writeFrameHeader(name: FrameName, frame: Uint8Array): void {
  writeHeader(frame, name, [frame.subarray(frameHeaderBytes)])
}

/** Returns a frame in one piece. Copies the body. */
export function encodeFrame(name: FrameName, body: Uint8Array): Uint8Array {
  const frame = Buffer.allocUnsafe(frameHeaderBytes + body.length)
  writeHeader(frame, name, [body])
  frame.set(body, frameHeaderBytes)
  return frame
}

/** Returns a frame in two pieces: the header with the short `prefix`, and `bulk`, which is not copied. */
export function encodeBulkFrame(
  name: FrameName,
  prefix: Uint8Array,
  bulk: Uint8Array,
): [Uint8Array, Uint8Array] {
  const head = Buffer.allocUnsafe(frameHeaderBytes + prefix.length)
  writeHeader(head, name, [prefix, bulk])
  head.set(prefix, frameHeaderBytes)
  return [head, bulk]
}

/**
 * Returns bytes that can be kept: the same ones, or a copy if their buffer is more than twice as large.
 */
export function detach(bytes: Uint8Array): Uint8Array {
  if (bytes.length * 2 >= bytes.buffer.byteLength) return bytes
  return Uint8Array.prototype.slice.call(bytes)
}

const nothing = new Uint8Array(0)

/** The first two bytes of any TLS handshake. Read as a frame length, they exceed every limit. */
const tlsHandshake = 0x1603

/** Splits the data of a connection into frames, for reads of any size. */
export class FrameSplitter {
  #limits: FrameLimits
  /** The current read, and how many of its bytes are taken. */
  #chunk: Uint8Array = nothing
  #taken = 0
  /** The offset of the current frame: the bytes of all earlier ones. */
  #start = 0
  /** The header of the current frame. It may arrive in several reads. */
  readonly #header = new Uint8Array(frameHeaderBytes)
  #headerFilled = 0
  /** The current frame, once its header was accepted. */
  #name: FrameName | null = null
  #length = 0
  #crc = 0
  /** The part of the body that arrived in earlier reads, in a buffer for the whole body. */
  #body: Uint8Array | null = null
  #bodyFilled = 0

  constructor(limits: FrameLimits) {
    this.#limits = limits
  }

  /** Changes the accepted frames, from the next frame on. */
  limitTo(limits: FrameLimits): void {
    this.#limits = limits
  }

  /** True if only a part of a frame has arrived. */
  get partial(): boolean {
    return this.#headerFilled > 0 || this.#taken < this.#chunk.length
  }

  /** The frame whose header has arrived and whose body is still incomplete. */
  get incomplete(): FrameSpan | null {
    if (this.#name === null) return null
    return { start: this.#start, end: this.#start + frameHeaderBytes + this.#length }
  }

  /** Adds a read. All frames of the previous read must be taken. */
  push(chunk: Uint8Array): void {
    assert(
      this.#taken === this.#chunk.length,
      'all frames of a read are taken before the next read',
    )
    this.#chunk = chunk
    this.#taken = 0
  }

  /**
   * Returns the next complete frame, or `null` until more is pushed. Throws `ProtocolError`; then the
   * splitter must not be used again.
   */
  next(): Frame | null {
    if (this.#name === null && !this.#readHeader()) return this.#exhausted()

    const piece = this.#take(this.#length - this.#bodyFilled)
    if (piece.length === this.#length) return this.#finish(piece)
    if (piece.length === 0) return this.#exhausted()

    // The body spans several reads. Each part is copied once.
    this.#body ??= new Uint8Array(Buffer.allocUnsafeSlow(this.#length).buffer)
    this.#body.set(piece, this.#bodyFilled)
    this.#bodyFilled += piece.length
    return this.#bodyFilled === this.#length ? this.#finish(this.#body) : this.#exhausted()
  }

  /** Takes up to `count` bytes of the current read, as a view. */
  #take(count: number): Uint8Array {
    const chunk = this.#chunk
    const length = Math.min(count, chunk.length - this.#taken)
    const piece = new Uint8Array(chunk.buffer, chunk.byteOffset + this.#taken, length)
    this.#taken += length
    return piece
  }

  /** Releases a read that is used up. */
  #exhausted(): null {
    this.#chunk = nothing
    this.#taken = 0
    return null
  }

  /**
   * Returns true once the header is complete. Throws if the frame is not accepted, before anything is
   * stored for it.
   */
  #readHeader(): boolean {
    const piece = this.#take(frameHeaderBytes - this.#headerFilled)
    this.#header.set(piece, this.#headerFilled)
    this.#headerFilled += piece.length
    if (this.#headerFilled < frameHeaderBytes) return false

    const view = new DataView(this.#header.buffer)
    const length = view.getUint32(0)
    const type = view.getUint8(4)
    const name = namesByType.get(type)
    const limit = name === undefined ? undefined : this.#limits[name]
    if (length >>> 16 === tlsHandshake) {
      throw new ProtocolError('TLS_UNEXPECTED', 'this is TLS; give every peer `tls`, or none')
    }
    if (name === undefined || limit === undefined) {
      throw new ProtocolError(
        'FRAME_UNKNOWN',
        `a ${name ?? 'unknown'} frame (type ${String(type)}) is not allowed here; ` +
          'run the same version on all peers',
      )
    }
    if (length > limit) {
      throw new ProtocolError(
        'FRAME_TOO_LONG',
        `a ${name} frame of ${String(length)} bytes exceeds the limit of ${String(limit)}; ` +
          'give all peers the same limits',
      )
    }
    if (length === 0) throw new ProtocolError('FRAME_CORRUPT', `a ${name} frame is empty`)
    this.#name = name
    this.#length = length
    this.#crc = view.getUint32(5)
    return true
  }

  #finish(body: Uint8Array): Frame {
    const name = this.#name
    assert(name !== null, 'a body follows its header')
    if (crcOf(frameTypes[name], [body]) !== this.#crc) {
      throw new ProtocolError(
        'FRAME_CORRUPT',
        `the CRC-32 of a ${name} frame of ${String(body.length)} bytes does not match: it was ` +
          'corrupted in transit; check the network',
      )
    }
    this.#start += frameHeaderBytes + body.length
    this.#name = null
    this.#headerFilled = 0
    this.#body = null
    this.#bodyFilled = 0
    return { name, body }
  }
}
