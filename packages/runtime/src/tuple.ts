/**
 * Reads the fields of a tuple and checks each one. Messages and stored records are tuples, never maps, so their bytes
 * cannot choose the name of a property.
 */
import {
  isZxid,
  maxEpoch,
  isBytes,
  type DirectoryId,
  type MemberRole,
  type PageEnd,
  type PeerId,
  type Zxid,
} from '@conclave/core/internal'

/** What differs between stored tuples and messages. */
export interface TupleFormat {
  /**
   * True for stored tuples. They are exempt from the limits of messages, because data from earlier versions must stay
   * readable.
   */
  readonly isStored: boolean
  /** The default maximum length of a list. */
  readonly maxListLength: number
  /** The role of a member is written as its index in this list. */
  readonly roles: readonly MemberRole[]
  errorOf(what: string): Error
}

export class Tuple {
  readonly format: TupleFormat
  readonly #values: readonly unknown[]
  /** The name of the tuple in errors, such as `ping`. */
  readonly #what: string
  #next = 0

  /** Throws if the value is not an array. */
  constructor(value: unknown, what: string, format: TupleFormat) {
    if (!Array.isArray(value)) throw format.errorOf(`${what} is ${show(value)}, not a tuple`)
    this.format = format
    this.#values = value
    this.#what = what
  }

  /** Reads a safe integer from `min` to `max`. */
  integer(field: string, min = Number.MIN_SAFE_INTEGER, max = Number.MAX_SAFE_INTEGER): number {
    const value = this.#take()
    if (!Number.isSafeInteger(value) || (value as number) < min || (value as number) > max) {
      return this.#refuse(field, value)
    }
    return value as number
  }

  /** Reads a safe integer that is not negative. */
  count(field: string): number {
    return this.integer(field, 0)
  }

  /** Reads a count or `null`. */
  countOrNull(field: string): number | null {
    return this.#skipsNull() ? null : this.count(field)
  }

  /** Reads a finite duration that is not negative. It may have a fraction. */
  durationMs(field: string): number {
    const value = this.#take()
    if (typeof value !== 'number' || !Number.isFinite(value) || value < 0) {
      return this.#refuse(field, value)
    }
    return value
  }

  zxid(field: string): Zxid {
    const value = this.#take()
    return isZxid(value) ? value : this.#refuse(field, value)
  }

  epoch(field: string): number {
    return this.integer(field, 0, maxEpoch)
  }

  /** Reads the id of a peer, or 0 for none. */
  peer(field: string): PeerId {
    return this.integer(field, 0, 255)
  }

  /** Reads two fields: a zxid and a CRC. */
  pageEnd(field: string): PageEnd {
    return { last: this.zxid(field), crc: this.integer(field, 0, 0xffff_ffff) }
  }

  boolean(field: string): boolean {
    const value = this.#take()
    return typeof value === 'boolean' ? value : this.#refuse(field, value)
  }

  string(field: string, maxLength = Infinity): string {
    const value = this.#take()
    if (typeof value !== 'string' || this.#exceeds(value, maxLength))
      return this.#refuse(field, value)
    return value
  }

  directoryId(field: string): DirectoryId {
    const value = this.#take()
    const isValid =
      typeof value === 'string' && (this.format.isStored || /^[0-9a-f]{32}$/.test(value))
    return isValid ? value : this.#refuse(field, value)
  }

  /** Reads a string or `null`. */
  stringOrNull(field: string, maxLength = Infinity): string | null {
    return this.#skipsNull() ? null : this.string(field, maxLength)
  }

  /** Reads bytes. Long ones can be a view of the frame or page. */
  bytes(field: string): Uint8Array {
    const value = this.#take()
    return isBytes(value) ? value : this.#refuse(field, value)
  }

  /** Reads bytes, or `null` for missing data, which is not the same as empty data. */
  bytesOrNull(field: string): Uint8Array | null {
    const value = this.#take()
    return value === null || isBytes(value) ? value : this.#refuse(field, value)
  }

  /** Reads the index of one of the choices. */
  choice<T>(field: string, choices: readonly T[]): T {
    return choices[this.integer(field, 0, choices.length - 1)] as T
  }

  list(field: string, maxLength = this.format.maxListLength): readonly unknown[] {
    const value = this.#take()
    if (!Array.isArray(value) || this.#exceeds(value, maxLength)) return this.#refuse(field, value)
    return value
  }

  /** Reads a list or `null`. */
  listOrNull(field: string, maxLength = this.format.maxListLength): readonly unknown[] | null {
    return this.#skipsNull() ? null : this.list(field, maxLength)
  }

  /** Reads a list, with one call of `read` for each element. */
  each<T>(field: string, read: (list: Tuple) => T, maxLength?: number): T[] {
    const values = this.list(field, maxLength)
    const list = new Tuple(values, field, this.format)
    return values.map(() => read(list))
  }

  /** Reads a tuple within this one. */
  tuple(field: string): Tuple {
    return new Tuple(this.#take(), `${field} of ${this.#what}`, this.format)
  }

  /** Reads a tuple within this one, or `null`. */
  tupleOrNull(field: string): Tuple | null {
    return this.#skipsNull() ? null : this.tuple(field)
  }

  /** True if more fields follow. */
  get more(): boolean {
    return this.#next < this.#values.length
  }

  /** Throws if more fields follow. */
  end(): void {
    if (this.more) {
      throw this.format.errorOf(`${this.#what} has ${String(this.#values.length)} fields, too many`)
    }
  }

  /** Returns what was read from the tuple. Throws if more fields follow. */
  endWith<T>(read: T): T {
    this.end()
    return read
  }

  #skipsNull(): boolean {
    if (this.#values[this.#next] !== null) return false
    this.#next += 1
    return true
  }

  #exceeds({ length }: { readonly length: number }, maxLength: number): boolean {
    return length > maxLength && !this.format.isStored
  }

  #take(): unknown {
    if (!this.more) {
      throw this.format.errorOf(`${this.#what} has ${String(this.#values.length)} fields, too few`)
    }
    const value = this.#values[this.#next]
    this.#next += 1
    return value
  }

  #refuse(field: string, value: unknown): never {
    throw this.format.errorOf(`${field} of ${this.#what} is ${show(value)}`)
  }
}

/** Describes a value for an error. Never shows its content, which can be long or confidential. */
function show(value: unknown): string {
  if (typeof value === 'string') return `a string of ${String(value.length)}`
  if (isBytes(value)) return `${String(value.length)} bytes`
  if (Array.isArray(value)) return `a list of ${String(value.length)}`
  return String(value)
}
