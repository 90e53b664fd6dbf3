/**
 * A list of messages as it crosses threads: numbers and bytes in one array, texts in another. `postMessage` needs several
 * µs to clone each object, so frequent messages are written field by field. All others are cloned.
 */
import { copyOfWrittenData } from '@conclave/core/internal'

export type Packet = readonly [numbers: Float64Array, texts: string[], cloned: unknown[]]

/** Larger data is cloned, which saves one copy. */
const maxPackedBytes = 2_048
/** Sentinels that are written instead of a length. */
const absent = -1
const cloned = -2
const firstCapacity = 4_096
const maxKeptCapacity = 16 * firstCapacity

/** Builds packets, and reuses its buffer between them. */
export class PacketWriter {
  #numbers = new Float64Array(firstCapacity)
  #bytes = new Uint8Array(this.#numbers.buffer)
  #at = 0
  #texts: string[] = []
  #cloned: unknown[] = []

  number(value: number): void {
    if (this.#at === this.#numbers.length) this.#resize(2 * this.#at)
    this.#numbers[this.#at] = value
    this.#at += 1
  }

  text(value: string): void {
    this.#texts.push(value)
  }

  clone(value: unknown): void {
    this.#cloned.push(value)
  }

  data(value: Uint8Array | null): void {
    if (value === null) return this.number(absent)
    if (value.length > maxPackedBytes) {
      this.number(cloned)
      return this.clone(value)
    }
    this.number(value.length)
    const end = this.#at + Math.ceil(value.length / 8)
    if (end > this.#numbers.length) this.#resize(2 * end)
    this.#bytes.set(value, 8 * this.#at)
    this.#at = end
  }

  /** Returns what was written, and begins the next packet. */
  take(): Packet {
    const packet: Packet = [this.#numbers.slice(0, this.#at), this.#texts, this.#cloned]
    this.#at = 0
    this.#texts = []
    this.#cloned = []
    if (this.#numbers.length > maxKeptCapacity) this.#resize(maxKeptCapacity)
    return packet
  }

  #resize(capacity: number): void {
    const numbers = new Float64Array(capacity)
    numbers.set(this.#numbers.subarray(0, this.#at))
    this.#numbers = numbers
    this.#bytes = new Uint8Array(numbers.buffer)
  }
}

/** Reads the fields of a packet in the order in which they were written. */
export class PacketReader {
  readonly #numbers: Float64Array
  readonly #texts: readonly string[]
  readonly #cloned: readonly unknown[]
  #bytes: Uint8Array | undefined
  #at = 0
  #textAt = 0
  #clonedAt = 0

  constructor(packet: Packet) {
    this.#numbers = packet[0]
    this.#texts = packet[1]
    this.#cloned = packet[2]
  }

  get hasMore(): boolean {
    return this.#at < this.#numbers.length
  }

  number(): number {
    return this.#numbers[this.#at++] as number
  }

  text(): string {
    return this.#texts[this.#textAt++] as string
  }

  clone(): unknown {
    return this.#cloned[this.#clonedAt++]
  }

  /** Returns a copy, which does not keep the packet in memory. */
  data(copy = copyOfWrittenData): Uint8Array | null {
    const length = this.number()
    if (length === absent) return null
    if (length === cloned) return this.clone() as Uint8Array
    const from = 8 * this.#at
    this.#at += Math.ceil(length / 8)
    this.#bytes ??= new Uint8Array(this.#numbers.buffer)
    return copy(this.#bytes, from, from + length)
  }
}
