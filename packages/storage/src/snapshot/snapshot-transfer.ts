/**
 * The format in which a leader sends its snapshot to another peer: the database's entries, in order, as a stream of
 * bytes. The stream is cut into chunks of about the same size, even within a value.
 *
 *   chunk   u8 version   u8 flags, bit 0: last   u16 zero   u32 number, from 0   bytes   u32 CRC-32
 *   entry   u32 length of key   u32 length of value   key   value
 *
 * A chunk that is corrupt, missing or out of order fails the transfer and nothing else.
 */
import { crc32 } from 'node:zlib'
import type { DatabaseEntry } from './database.ts'

/** The chunks are not what the sender sent, or not all of it. */
export class TransferError extends Error {
  override readonly name = 'TransferError'
}

/** The payload of every chunk except the last. */
export const chunkBytes = 256 * 1024

const chunkVersion = 1
const lastFlag = 1
const headerBytes = 8
const trailerBytes = 4
const lengthsBytes = 8
/** Bytes reserved before each chunk, for its length prefix in a backup. */
const headroom = 4
/** Longer keys and values are rejected. Ours are much shorter. */
const maxPartBytes = 64 * 1024 * 1024

/** Packs entries directly into the chunks that are sent. */
export class ChunkPacker {
  /** Full chunks, oldest first. */
  readonly #full: Uint8Array[] = []
  #filling = newChunk()
  /** The end of the payload in `#filling`. */
  #end = headerBytes
  #number = 0
  readonly #lengths = new Uint8Array(lengthsBytes)
  readonly #lengthsView = new DataView(this.#lengths.buffer)

  add([key, value]: DatabaseEntry): void {
    this.#lengthsView.setUint32(0, key.length)
    this.#lengthsView.setUint32(4, value.length)
    this.#write(this.#lengths)
    this.#write(key)
    this.#write(value)
  }

  /** True if a full chunk can be taken. */
  get isFull(): boolean {
    return this.#full.length > 0
  }

  /** Returns the next chunk. `isEnd` says that no more entries will be added. */
  take(isEnd: boolean): { readonly bytes: Uint8Array; readonly last: boolean } {
    const full = this.#full.shift()
    const end = full === undefined ? this.#end : headerBytes + chunkBytes
    const bytes = (full ?? this.#filling).subarray(0, end + trailerBytes)
    if (full === undefined) this.#begin()
    const last = isEnd && this.#full.length === 0 && this.#end === headerBytes
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    view.setUint8(0, chunkVersion)
    view.setUint8(1, last ? lastFlag : 0)
    view.setUint16(2, 0)
    view.setUint32(4, this.#number)
    this.#number += 1
    view.setUint32(end, crc32(bytes.subarray(0, end)))
    return { bytes, last }
  }

  #write(part: Uint8Array): void {
    let rest = part
    while (rest.length > 0) {
      const room = headerBytes + chunkBytes - this.#end
      const piece = rest.length <= room ? rest : rest.subarray(0, room)
      this.#filling.set(piece, this.#end)
      this.#end += piece.length
      rest = rest.subarray(piece.length)
      if (this.#end < headerBytes + chunkBytes) continue
      this.#full.push(this.#filling)
      this.#begin()
    }
  }

  #begin(): void {
    this.#filling = newChunk()
    this.#end = headerBytes
  }
}

/** Allocates an uninitialized chunk, with `headroom` before it. */
function newChunk(): Uint8Array {
  const { buffer } = Buffer.allocUnsafeSlow(headroom + headerBytes + chunkBytes + trailerBytes)
  return new Uint8Array(buffer, headroom)
}

/**
 * Returns a chunk from a `ChunkPacker` with a u32 length prefix. Writes into the chunk's headroom, since copying a
 * large snapshot would cause garbage collections.
 */
export function withLength(chunk: Uint8Array): Uint8Array {
  const { buffer, byteOffset, length } = chunk
  new DataView(buffer).setUint32(byteOffset - headroom, length)
  return new Uint8Array(buffer, byteOffset - headroom, headroom + length)
}

/** Restores the entries from chunks. */
export class ChunkUnpacker {
  /** The received bytes of an entry that continues in a later chunk. */
  #rest: Uint8Array[] = []
  #restBytes = 0
  #number = 0
  #isComplete = false

  /** True once the last chunk was taken. */
  get isComplete(): boolean {
    return this.#isComplete
  }

  /** Returns the entries that this chunk completes. They may share its memory. Throws `TransferError`. */
  take(chunk: Uint8Array): DatabaseEntry[] {
    const packed = this.takePacked(chunk)
    const entries: DatabaseEntry[] = []
    while (packed.next()) entries.push([packed.key, packed.value])
    return entries
  }

  /** Like `take`, but returns a cursor instead of allocating an object per entry. */
  takePacked(chunk: Uint8Array): PackedEntries {
    const end = chunk.length - trailerBytes
    if (end < headerBytes) throw new TransferError('a chunk is too short')
    const view = new DataView(chunk.buffer, chunk.byteOffset, chunk.length)
    if (view.getUint32(end) !== crc32(chunk.subarray(0, end))) {
      throw new TransferError('a chunk does not match its CRC')
    }
    if (view.getUint8(0) !== chunkVersion) {
      throw new TransferError(`a chunk has the unknown version ${view.getUint8(0)}`)
    }
    const number = view.getUint32(4)
    if (this.#isComplete || number !== this.#number) {
      throw new TransferError(`expected chunk ${this.#number}, not ${number}`)
    }
    this.#number += 1
    this.#isComplete = (view.getUint8(1) & lastFlag) !== 0
    const entries = this.#split(chunk.subarray(headerBytes, end))
    if (this.#isComplete && this.#restBytes > 0) {
      throw new TransferError('the last chunk ends within a record')
    }
    return entries
  }

  /** Returns the entries that `payload` completes, and buffers the incomplete entry at its end. */
  #split(payload: Uint8Array): PackedEntries {
    this.#rest.push(payload)
    this.#restBytes += payload.length
    if (this.#restBytes < this.#neededBytes()) return new PackedEntries(new Uint8Array())

    const whole = this.#rest.length === 1 ? payload : Buffer.concat(this.#rest)
    // `subarray` is faster on a `Uint8Array` than on a `Buffer`.
    const bytes = new Uint8Array(whole.buffer, whole.byteOffset, whole.length)
    const entries = new PackedEntries(bytes)
    // A copy, so that the rest of a chunk does not keep the whole chunk in memory.
    const rest = new Uint8Array(bytes.subarray(entries.end))
    this.#rest = rest.length === 0 ? [] : [rest]
    this.#restBytes = rest.length
    return entries
  }

  /**
   * Returns the size of the first incomplete entry, as far as it is known. With fewer bytes there is
   * nothing to split.
   */
  #neededBytes(): number {
    const first = this.#rest[0]
    if (first === undefined || first.length < lengthsBytes) return lengthsBytes
    return readLengths(new DataView(first.buffer, first.byteOffset, first.length), 0).entryBytes
  }
}

/** A cursor over the entries in the payload of chunks. It starts before the first entry. */
export class PackedEntries {
  readonly bytes: Uint8Array
  /** The end of the last whole entry. */
  readonly end: number
  /** The offsets of the current entry. */
  keyAt = 0
  valueAt = 0
  valueEnd = 0
  readonly #view: DataView

  /** Throws `TransferError` if an entry has an impossible size. */
  constructor(bytes: Uint8Array) {
    this.bytes = bytes
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    let end = 0
    while (end + lengthsBytes <= bytes.length) {
      const next = end + readLengths(this.#view, end).entryBytes
      if (next > bytes.length) break
      end = next
    }
    this.end = end
  }

  /** Goes to the next entry. Returns false after the last one. */
  next(): boolean {
    const at = this.valueEnd
    if (at === this.end) return false
    this.keyAt = at + lengthsBytes
    this.valueAt = this.keyAt + this.#view.getUint32(at)
    this.valueEnd = this.valueAt + this.#view.getUint32(at + 4)
    return true
  }

  get key(): Uint8Array {
    return this.bytes.subarray(this.keyAt, this.valueAt)
  }

  get value(): Uint8Array {
    return this.bytes.subarray(this.valueAt, this.valueEnd)
  }
}

function readLengths(view: DataView, at: number): { keyBytes: number; entryBytes: number } {
  const keyBytes = view.getUint32(at)
  const valueBytes = view.getUint32(at + 4)
  if (keyBytes > maxPartBytes || valueBytes > maxPartBytes) {
    throw new TransferError(`a record has an impossible size: ${keyBytes} and ${valueBytes} bytes`)
  }
  return { keyBytes, entryBytes: lengthsBytes + keyBytes + valueBytes }
}
