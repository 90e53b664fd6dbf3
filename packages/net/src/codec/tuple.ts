/**
 * Reads the fields of a tuple and checks each one. Messages are sent as tuples, never as maps, so a peer
 * cannot choose the name of a property.
 */
import {
  isZxid,
  maxEpoch,
  isBytes,
  type DirectoryId,
  type PageEnd,
  type PeerId,
  type Zxid,
} from '@conclave/core/internal'
import { maxListLength } from '../limits.ts'
import { ProtocolError } from '../protocol-error.ts'

export class Tuple {
  readonly #values: readonly unknown[]
  /** The name of the tuple in errors, such as `ping`. */
  readonly #what: string
  #next = 0

  /** Throws if the value is no array. */
  constructor(value: unknown, what: string) {
    if (!Array.isArray(value)) throw malformed(`${what} is ${show(value)}, not a tuple`)
    this.#values = value
    this.#what = what
  }

  /** Reads an integer from `min` to `max`. */
  integer(field: string, min: number, max: number): number {
    const value = this.#take()
    if (!Number.isSafeInteger(value) || (value as number) < min || (value as number) > max) {
      return this.#refuse(field, value)
    }
    return value as number
  }

  /** Reads a safe integer that is not negative. */
  count(field: string): number {
    return this.integer(field, 0, Number.MAX_SAFE_INTEGER)
  }

  /** Reads a count or `null`. */
  countOrNull(field: string): number | null {
    if (this.#values[this.#next] !== null) return this.count(field)
    this.#next += 1
    return null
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

  string(field: string, maxLength: number): string {
    const value = this.#take()
    if (typeof value !== 'string' || value.length > maxLength) return this.#refuse(field, value)
    return value
  }

  directoryId(field: string): DirectoryId {
    const value = this.#take()
    const isValid = typeof value === 'string' && /^[0-9a-f]{32}$/.test(value)
    return isValid ? value : this.#refuse(field, value)
  }

  /** Reads a string or `null`. */
  stringOrNull(field: string, maxLength: number): string | null {
    if (this.#values[this.#next] !== null) return this.string(field, maxLength)
    this.#next += 1
    return null
  }

  /** Reads bytes. Long ones are a view of the frame. */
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

  list(field: string, maxLength = maxListLength): readonly unknown[] {
    const value = this.#take()
    if (!Array.isArray(value) || value.length > maxLength) return this.#refuse(field, value)
    return value
  }

  /** Reads a list or `null`. */
  listOrNull(field: string, maxLength = maxListLength): readonly unknown[] | null {
    if (this.#values[this.#next] !== null) return this.list(field, maxLength)
    this.#next += 1
    return null
  }

  /** Reads a tuple within this one. */
  tuple(field: string): Tuple {
    return new Tuple(this.#take(), `${field} of ${this.#what}`)
  }

  /** Reads a tuple within this one, or `null`. */
  tupleOrNull(field: string): Tuple | null {
    if (this.#values[this.#next] !== null) return this.tuple(field)
    this.#next += 1
    return null
  }

  /** True if more fields follow. */
  get more(): boolean {
    return this.#next < this.#values.length
  }

  /** Throws if more fields follow. */
  end(): void {
    if (this.more) {
      throw malformed(`${this.#what} has ${String(this.#values.length)} fields, too many`)
    }
  }

  #take(): unknown {
    if (!this.more) {
      throw malformed(`${this.#what} has ${String(this.#values.length)} fields, too few`)
    }
    const value = this.#values[this.#next]
    this.#next += 1
    return value
  }

  #refuse(field: string, value: unknown): never {
    throw malformed(`${field} of ${this.#what} is ${show(value)}`)
  }
}

function malformed(what: string): ProtocolError {
  return new ProtocolError('MESSAGE_MALFORMED', `${what}; run the same version on all peers`)
}

/** Describes a value for an error. Never shows its content, which can be long or confidential. */
function show(value: unknown): string {
  if (typeof value === 'string') return `a string of ${String(value.length)}`
  if (isBytes(value)) return `${String(value.length)} bytes`
  if (Array.isArray(value)) return `a list of ${String(value.length)}`
  return String(value)
}
