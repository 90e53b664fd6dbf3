/**
 * Encodes the values of maps and topics as MessagePack. msgpackr silently alters some values, such as a function or a
 * `Set`, so each value is validated first: it either round-trips or is rejected.
 */
import { CoordinationError } from '@conclave/core'
import { isBytes, messageOf } from '@conclave/core/internal'
import { Packr } from 'msgpackr/index-no-eval'

const packr = new Packr({ useRecords: false, mapsAsObjects: true, copyBuffers: true })
/** msgpackr's RESET_BUFFER_MODE: the next value overwrites this one. Otherwise each leaves its size in garbage. */
const reusingMode = 1_024
const maxDepth = 100

/**
 * Encodes a value. Supports the JSON types, bytes, dates, `undefined` and 64-bit integers. Throws `BAD_ARGUMENT` for
 * anything else. `what` names the value in the error.
 */
export function packValue(value: unknown, what: string): Uint8Array {
  return new Uint8Array(pack(value, what, reusingMode))
}

/** Like `packValue`, but returns a view into a larger buffer instead of a copy. Keep it only briefly. */
export function packView(value: unknown, what: string): Uint8Array {
  return pack(value, what, 0)
}

/** Like `packView`, but the next call of any of these functions overwrites the view. */
export function packScratch(value: unknown, what: string): Uint8Array {
  return pack(value, what, reusingMode)
}

function pack(value: unknown, what: string, mode: number): Uint8Array {
  try {
    return packr.pack(plain(value, 0), mode)
  } catch (cause) {
    const message = `${what} cannot be encoded: ${messageOf(cause)}; use objects, arrays, strings, numbers, booleans, dates and bytes`
    throw new CoordinationError('BAD_ARGUMENT', message, { cause })
  }
}

/** Returns the value that `packValue` has encoded, in `bytes` or a range of them. It shares no memory with `bytes`. */
export function unpackValue(bytes: Uint8Array, range?: { start: number; end: number }): unknown {
  return packr.unpack(bytes, range)
}

/**
 * Validates the value, and rebuilds it from objects of this realm, since msgpackr does not recognize those of other
 * realms.
 */
function plain(value: unknown, depth: number): unknown {
  if (typeof value === 'string') return plainText(value)
  if (typeof value === 'function' || typeof value === 'symbol') {
    throw new Error(`it contains a ${typeof value}`)
  }
  if (typeof value !== 'object' || value === null) return value
  if (depth === maxDepth) throw new Error(`it is circular, or deeper than ${maxDepth} levels`)
  if (Array.isArray(value)) return value.map((item) => plain(item, depth + 1))
  if (isBytes(value)) return new Uint8Array(value.buffer, value.byteOffset, value.length)
  const kind = Object.prototype.toString.call(value).slice('[object '.length, -1)
  if (kind === 'Date') return new Date((value as Date).getTime())
  if (kind === 'ArrayBuffer') return new Uint8Array(value as ArrayBuffer)
  const fields = value as Record<string, unknown>
  const { toJSON } = fields
  if (typeof toJSON === 'function') return plain(toJSON.call(value), depth + 1)
  if (kind !== 'Object') throw new Error(`it contains an object of the class ${kind}`)
  const copy: Record<string, unknown> = {}
  for (const key of Object.keys(fields)) {
    if (key === '__proto__') throw new Error('it has a field named __proto__')
    copy[plainText(key)] = plain(fields[key], depth + 1)
  }
  return copy
}

function plainText(text: string): string {
  // msgpackr would drop a leading byte order mark from a long string.
  if (text.charCodeAt(0) === 0xfeff) throw new Error('a string begins with a byte order mark')
  return text
}
