/** The fields of a batch on its way to the leader: bytes, numbers, names, keys and payloads. */
import { asciiText } from './ascii.ts'

/** The first byte of a batch. Numbers are never reused. */
export const batchKinds = { table: 1, counter: 2 } as const

/** A batch is cut short, or has a field that no recipe writes. */
export class MalformedBatch extends Error {
  override readonly name = 'MalformedBatch'
}

export class FieldWriter {
  #bytes = new Uint8Array(1_024)
  #view = new DataView(this.#bytes.buffer)
  #length = 0

  /** Returns the fields, as a view that later fields overwrite, and starts afresh. */
  take(): Uint8Array {
    const bytes = this.#bytes.subarray(0, this.#length)
    this.#length = 0
    return bytes
  }

  byte(value: number): void {
    const at = this.#reserve(1)
    this.#bytes[at] = value
  }

  number(value: number): void {
    const at = this.#reserve(8)
    this.#view.setFloat64(at, value)
  }

  /** Writes up to 255 ASCII characters. */
  name(text: string): void {
    this.byte(text.length)
    const at = this.#reserve(text.length)
    for (let index = 0; index < text.length; index += 1)
      this.#bytes[at + index] = text.charCodeAt(index)
  }

  /** Writes up to 65,535 units of any text. */
  key(text: string): void {
    const at = this.#reserve(2 + 2 * text.length)
    this.#view.setUint16(at, text.length)
    for (let index = 0; index < text.length; index += 1)
      this.#view.setUint16(at + 2 + 2 * index, text.charCodeAt(index))
  }

  payload(bytes: Uint8Array): void {
    const at = this.#reserve(4 + bytes.length)
    this.#view.setUint32(at, bytes.length)
    this.#bytes.set(bytes, at + 4)
  }

  /** Returns the position of the next `count` bytes. It can replace the buffer, so call it first. */
  #reserve(count: number): number {
    const at = this.#length
    this.#length += count
    if (this.#length <= this.#bytes.length) return at
    const bytes = new Uint8Array(Math.max(this.#length, 2 * at))
    bytes.set(this.#bytes)
    this.#bytes = bytes
    this.#view = new DataView(bytes.buffer)
    return at
  }
}

/** Every method throws `MalformedBatch`. */
export class FieldReader {
  readonly #bytes: Uint8Array
  readonly #view: DataView
  #at = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  }

  get hasMore(): boolean {
    return this.#at < this.#bytes.length
  }

  byte(): number {
    return this.#view.getUint8(this.#skip(1))
  }

  number(min: number, max: number): number {
    const value = this.#view.getFloat64(this.#skip(8))
    if (value >= min && value <= max) return value
    throw new MalformedBatch()
  }

  integer(min = 0, max = Number.MAX_SAFE_INTEGER): number {
    const value = this.number(min, max)
    if (Number.isInteger(value)) return value
    throw new MalformedBatch()
  }

  name(pattern: RegExp): string {
    const name = asciiText(this.#next(this.byte()))
    if (pattern.test(name)) return name
    throw new MalformedBatch()
  }

  key(maxLength: number): string {
    const length = this.#view.getUint16(this.#skip(2))
    if (length > maxLength) throw new MalformedBatch()
    let key = ''
    while (key.length < length) key += String.fromCharCode(this.#view.getUint16(this.#skip(2)))
    return key
  }

  /** Returns a view into the batch. */
  payload(): Uint8Array {
    return this.#next(this.#view.getUint32(this.#skip(4)))
  }

  #next(count: number): Uint8Array {
    return this.#bytes.subarray(this.#skip(count), this.#at)
  }

  /** Returns the position, and moves it on. */
  #skip(count: number): number {
    this.#at += count
    if (this.#at > this.#bytes.length) throw new MalformedBatch()
    return this.#at - count
  }
}
