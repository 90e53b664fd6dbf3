/**
 * A low-level MessagePack writer with a reusable buffer. It produces the same bytes as msgpackr, without intermediate
 * arrays or type checks. Used only for the most frequent records: see common-txn.ts and snapshot/common-znode.ts.
 */

/** A scratch buffer that has grown beyond this size is replaced. */
const maxScratchBytes = 2 * 1024 * 1024

/** Call `ensureCapacity` before the other methods: they do not check. */
export class TuplePacker {
  #bytes = new Uint8Array(64 * 1024)
  #view = new DataView(this.#bytes.buffer)
  #at = 0

  /** The write offset. Set it to rewind. */
  get at(): number {
    return this.#at
  }

  set at(at: number) {
    this.#at = at
  }

  /** The memory that is written to. It is replaced when it grows. */
  get bytes(): Uint8Array {
    return this.#bytes
  }

  /** Appends raw bytes, and grows the buffer if needed. */
  raw(bytes: Uint8Array): void {
    this.ensureCapacity(bytes.length)
    this.#bytes.set(bytes, this.#at)
    this.#at += bytes.length
  }

  /** Returns a copy of all bytes so far, followed by `after` uninitialized bytes. */
  take(after: number): Uint8Array {
    const { buffer } = Buffer.allocUnsafeSlow(this.#at + after)
    const taken = new Uint8Array(buffer)
    taken.set(this.#bytes.subarray(0, this.#at))
    this.shrink()
    return taken
  }

  /** Replaces a scratch buffer that has grown too large. */
  shrink(): void {
    if (this.#bytes.length > maxScratchBytes) this.#resize(maxScratchBytes)
  }

  /** Writes a string. Returns false, possibly leaving partial output, if it is not ASCII or too long. */
  ascii(text: string): boolean {
    const { length } = text
    if (length < 0x20) {
      this.byte(0xa0 | length)
    } else if (length < 0x1_00) {
      this.byte(0xd9)
      this.byte(length)
    } else if (length < 0x1_00_00) {
      this.byte(0xda)
      this.uint16(length)
    } else {
      return false
    }
    return this.asciiUnits(text)
  }

  /** Writes a string without a length prefix. Returns false, and does not advance, if it is not ASCII. */
  asciiUnits(text: string): boolean {
    const { length } = text
    const bytes = this.#bytes
    const at = this.#at
    for (let index = 0; index < length; index += 1) {
      const unit = text.charCodeAt(index)
      if (unit > 0x7f) return false
      bytes[at + index] = unit
    }
    this.#at += length
    return true
  }

  /** Writes a binary value, or nil for `null`. */
  data(data: Uint8Array | null): void {
    if (data === null) {
      this.byte(0xc0)
      return
    }
    const { length } = data
    if (length < 0x1_00) {
      this.byte(0xc4)
      this.byte(length)
    } else if (length < 0x1_00_00) {
      this.byte(0xc5)
      this.uint16(length)
    } else {
      this.byte(0xc6)
      this.uint32(length)
    }
    this.#bytes.set(data, this.#at)
    this.#at += length
  }

  /** Writes a safe integer: as short as possible within 32 bits, otherwise as a float. */
  number(value: number): void {
    if (value >>> 0 === value) {
      if (value < 0x80) {
        this.byte(value)
      } else if (value < 0x1_00) {
        this.byte(0xcc)
        this.byte(value)
      } else if (value < 0x1_00_00) {
        this.byte(0xcd)
        this.uint16(value)
      } else {
        this.byte(0xce)
        this.uint32(value)
      }
    } else if (value >> 0 === value) {
      if (value >= -0x20) {
        this.byte(value)
      } else if (value >= -0x80) {
        this.byte(0xd0)
        this.byte(value)
      } else if (value >= -0x80_00) {
        this.byte(0xd1)
        this.uint16(value)
      } else {
        this.byte(0xd2)
        this.uint32(value)
      }
    } else {
      this.byte(0xcb)
      this.#view.setFloat64(this.#at, value)
      this.#at += 8
    }
  }

  byte(value: number): void {
    this.#bytes[this.#at] = value
    this.#at += 1
  }

  uint16(value: number): void {
    this.#view.setUint16(this.#at, value)
    this.#at += 2
  }

  uint32(value: number): void {
    this.#view.setUint32(this.#at, value)
    this.#at += 4
  }

  /** Makes room for this many more bytes. */
  ensureCapacity(count: number): void {
    const needed = this.#at + count
    if (needed > this.#bytes.length) this.#resize(2 * needed)
  }

  #resize(length: number): void {
    const { buffer } = Buffer.allocUnsafeSlow(length)
    const bytes = new Uint8Array(buffer)
    bytes.set(this.#bytes.subarray(0, Math.min(this.#at, length)))
    this.#bytes = bytes
    this.#view = new DataView(buffer)
  }
}
