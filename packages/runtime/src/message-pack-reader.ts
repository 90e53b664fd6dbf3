/**
 * Reads the MessagePack of the log, of snapshots and of messages between peers: whole, or field by field.
 *
 * msgpackr encodes this data, but is unsafe for decoding it. Its decoder drops a U+FEFF at the start of a text of more
 * than 64 bytes, unless another module has loaded its native addon: two peers would read different texts from the same
 * page. It also decodes maps, references and the extensions of the host application. This reader refuses maps,
 * extensions, 32-bit floats, 64-bit integers, deep nesting, and bytes after the value.
 *
 * Invariant: the same bytes give the same text on every peer and after every restart (D1, D2).
 */
import { decodeSurrogates, type copyOfData } from '@conclave/core/internal'
import { shortAscii } from './short-ascii.ts'

/** What differs between stored bytes and messages. */
export interface Dialect {
  /**
   * Stored bytes have neither booleans nor fractions, and their texts are read as they were written, even if invalid.
   */
  readonly isStored: boolean
  /** Returns the bytes of a field: a copy, or a view. */
  readonly takeData: typeof copyOfData
  /** Returns the error for invalid bytes before this offset. */
  errorOf(what: string, at: number): Error
}

const nil = 0xc0
const no = 0xc2
const yes = 0xc3
/**
 * msgpack's tokens. The number in a name is the size of the value, or of the length before it, in bits.
 */
const shortArray = 0x90
const shortText = 0xa0
const bytes8 = 0xc4
const bytes16 = 0xc5
const bytes32 = 0xc6
const float64 = 0xcb
const uint8 = 0xcc
const uint16 = 0xcd
const uint32 = 0xce
const int8 = 0xd0
const int16 = 0xd1
const int32 = 0xd2
const text8 = 0xd9
const text16 = 0xda
const text32 = 0xdb
const array16 = 0xdc
const array32 = 0xdd

/** The deepest message has six levels. */
const maxDepth = 16
const double = new DataView(new ArrayBuffer(8))
const nothing = Buffer.alloc(0)

/** Reads any number of values, one after another. */
export class MessagePackReader {
  readonly #dialect: Dialect
  readonly #takeData: typeof copyOfData
  #bytes: Uint8Array = nothing
  /** `#bytes` as a Buffer, created for the first text that needs it. */
  #buffer: Buffer | null = null
  #at = 0
  #end = 0
  /** How many more elements are allowed. An array subtracts its length before it is allocated. */
  #room = 0
  #maxElements = Infinity

  constructor(dialect: Dialect) {
    this.#dialect = dialect
    this.#takeData = dialect.takeData
  }

  /**
   * Decodes the single value between `start` and `end`. `maxElements` limits the total count of values, including
   * nested ones.
   */
  whole(bytes: Uint8Array, start: number, end: number, maxElements = end - start): unknown {
    this.#reset(bytes, start, end)
    this.#maxElements = maxElements
    this.#room = maxElements - 1
    try {
      const value = this.#value(0)
      if (this.#at !== end) throw this.#error('bytes after the value')
      return value
    } finally {
      // Release the page, which can be large: the reader is kept.
      this.#reset(nothing, 0, 0)
    }
  }

  /** Starts reading a tuple of `length` fields, 15 at most, between two offsets. */
  begin(bytes: Uint8Array, start: number, end: number, length: number): void {
    this.#reset(bytes, start, end)
    if (this.#byte() !== shortArray + length)
      throw this.#error(`expected a tuple of ${length} fields`)
  }

  /** The offset of the next field. */
  get at(): number {
    return this.#at
  }

  /** True if exactly one field follows, and it is `null`. */
  get endsWithNull(): boolean {
    return this.#at + 1 === this.#end && this.#bytes[this.#at] === nil
  }

  /** Reads an integer of any size. */
  integer(): number {
    return this.#integer(this.#byte())
  }

  /** Reads bytes, or `null`. */
  data(): Uint8Array | null {
    const token = this.#byte()
    return token === nil ? null : this.#data(this.#dataLength(token))
  }

  #reset(bytes: Uint8Array, start: number, end: number): void {
    this.#bytes = bytes
    this.#buffer = null
    this.#at = start
    this.#end = end
  }

  #value(depth: number): unknown {
    const token = this.#byte()
    if (token < 0x80 || token >= 0xe0) return this.#integer(token)
    if (token < shortArray) throw this.#unexpected(token)
    if (token < shortText) return this.#array(token - shortArray, depth)
    if (token < nil) return this.#text(token - shortText)
    switch (token) {
      case nil:
        return null
      case no:
      case yes:
        if (this.#dialect.isStored) throw this.#unexpected(token)
        return token === yes
      case bytes8:
      case bytes16:
      case bytes32:
        return this.#data(this.#dataLength(token))
      case text8:
        return this.#text(this.#byte())
      case text16:
        return this.#text(this.#uint16())
      case text32:
        return this.#text(this.#uint32())
      case array16:
        return this.#array(this.#uint16(), depth)
      case array32:
        return this.#array(this.#uint32(), depth)
      default:
        return this.#integer(token)
    }
  }

  #array(length: number, depth: number): readonly unknown[] {
    if (depth === maxDepth) throw this.#error('arrays nested too deeply')
    // Every element takes at least one byte.
    if (length > this.#end - this.#at) throw this.#cutShort()
    this.#room -= length
    if (this.#room < 0) throw this.#error(`more than ${String(this.#maxElements)} elements`)
    const array = new Array<unknown>(length)
    for (let index = 0; index < length; index += 1) array[index] = this.#value(depth + 1)
    return array
  }

  /**
   * Reads a string, and preserves lone surrogates. Only earlier versions accepted them, but the stored digests depend
   * on them.
   */
  #text(length: number): string {
    const start = this.#at
    this.#skip(length)
    const ascii = shortAscii(this.#bytes, start, this.#at)
    if (ascii !== null) return ascii
    const { buffer, byteOffset } = this.#bytes
    this.#buffer ??= Buffer.from(buffer, byteOffset, this.#bytes.length)
    const text = this.#buffer.toString('utf8', start, this.#at)
    if (!text.includes('\ufffd')) return text
    const decoded =
      decodeSurrogates(this.#bytes, start, this.#at) ?? (this.#dialect.isStored ? text : null)
    if (decoded === null) throw this.#error('a string that is not UTF-8')
    return decoded
  }

  #integer(token: number): number {
    if (token < 0x80) return token
    if (token >= 0xe0) return token - 0x100
    switch (token) {
      case uint8:
        return this.#byte()
      case uint16:
        return this.#uint16()
      case uint32:
        return this.#uint32()
      case int8:
        return (this.#byte() << 24) >> 24
      case int16:
        return (this.#uint16() << 16) >> 16
      case int32:
        return this.#uint32() | 0
      case float64:
        return this.#double()
      default:
        throw this.#unexpected(token)
    }
  }

  #data(length: number): Uint8Array {
    const start = this.#at
    this.#skip(length)
    return this.#takeData(this.#bytes, start, this.#at)
  }

  #dataLength(token: number): number {
    switch (token) {
      case bytes8:
        return this.#byte()
      case bytes16:
        return this.#uint16()
      case bytes32:
        return this.#uint32()
      default:
        throw this.#error('expected bytes')
    }
  }

  #double(): number {
    double.setUint32(0, this.#uint32())
    double.setUint32(4, this.#uint32())
    const value = double.getFloat64(0)
    if (!Number.isSafeInteger(value) && this.#dialect.isStored)
      throw this.#error('expected an integer')
    return value
  }

  #uint32(): number {
    const bytes = this.#bytes
    const at = this.#at
    this.#skip(4)
    const low = ((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number)
    return (((bytes[at] as number) << 24) | ((bytes[at + 1] as number) << 16) | low) >>> 0
  }

  #uint16(): number {
    const at = this.#at
    this.#skip(2)
    return ((this.#bytes[at] as number) << 8) | (this.#bytes[at + 1] as number)
  }

  #byte(): number {
    const at = this.#at
    if (at >= this.#end) throw this.#cutShort()
    this.#at = at + 1
    return this.#bytes[at] as number
  }

  #skip(count: number): void {
    const at = this.#at + count
    if (at > this.#end) throw this.#cutShort()
    this.#at = at
  }

  #cutShort(): Error {
    return this.#error('an end in the middle of a value')
  }

  #unexpected(token: number): Error {
    return this.#error(`token 0x${token.toString(16)}`)
  }

  #error(what: string): Error {
    return this.#dialect.errorOf(what, this.#at)
  }
}
