/** Encodes the values of maps, topics and channels as MessagePack. plain-data.ts decides which values are accepted. */
import { Buffer } from 'node:buffer'
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { Packr } from 'msgpackr/index-no-eval'
import { needsEscape, protectedCopy, unescaped } from './fragile-texts.ts'
import { plainData, tooLarge, type Destination, type PlainData } from './plain-data.ts'
import { withTemporals, type TemporalMark } from './temporal-values.ts'

const settings = { useRecords: false, mapsAsObjects: true, copyBuffers: true, useToJSON: false }
const packr = new Packr(settings)
/** The usual one is faster, but counts the fields of an object in 16 bits. Every release reads both forms. */
const widePackr = new Packr({ ...settings, variableMapSize: true })
const maxUsualFieldCount = 0xffff
/** msgpackr's RESET_BUFFER_MODE: the next value overwrites this one. Otherwise each leaves its size in garbage. */
const reusingMode = 1_024
const idExtension = 0x69
/** Precedes a value whose texts are escaped. For msgpackr it gives that value an id, so any release reads past it. */
const escapedPrefix = Uint8Array.of(0xd6, idExtension, 0, 0, 0, 1)
/**
 * Then can come the marks of Temporal's values: `c9`, their length in four bytes, `69`, and their JSON. That too is an id for
 * msgpackr, which ignores its length.
 */
const marksToken = 0xc9
const marksHeaderBytes = 6

/** Encodes a value. Throws `BAD_ARGUMENT` or `LIMIT_EXCEEDED`. */
export function packValue(value: unknown, to: Destination): Uint8Array {
  return new Uint8Array(packScratch(value, to))
}

/** Like `packValue`, but returns a view into a larger buffer instead of a copy. Keep it only briefly. */
export function packView(value: unknown, to: Destination): Uint8Array {
  return pack(plainData(value, to), to, 0)
}

/** Like `packView`, but the next call of any of these functions overwrites the view. */
export function packScratch(value: unknown, to: Destination): Uint8Array {
  return pack(plainData(value, to), to, reusingMode)
}

/** Like `packScratch`, for a value that has been checked. */
export function packData(plain: PlainData, to: Destination): Uint8Array {
  return pack(plain, to, reusingMode)
}

function pack(plain: PlainData, to: Destination, mode: number): Uint8Array {
  const { data, fragileTexts, temporals, maxFieldCount } = plain
  const encoder = maxFieldCount > maxUsualFieldCount ? widePackr : packr
  let bytes: Uint8Array
  try {
    const isEscaped = fragileTexts?.some(needsEscape) === true
    bytes = encoder.pack(fragileTexts ? protectedCopy(data, isEscaped) : data, mode)
    if (temporals !== undefined) bytes = Buffer.concat([packMarks(temporals), bytes])
    if (isEscaped) bytes = Buffer.concat([escapedPrefix, bytes])
  } catch (cause) {
    const message = `${to.what} cannot be encoded: ${messageOf(cause)}`
    throw new CoordinationError('BAD_ARGUMENT', message, { cause })
  }
  if (bytes.length > to.maxBytes) throw tooLarge(to, bytes.length)
  return bytes
}

function packMarks(marks: readonly TemporalMark[]): Buffer {
  const json = JSON.stringify(marks)
  const bytes = Buffer.alloc(marksHeaderBytes + Buffer.byteLength(json))
  bytes[0] = marksToken
  bytes.writeUInt32BE(bytes.length - marksHeaderBytes, 1)
  bytes[5] = idExtension
  bytes.write(json, marksHeaderBytes)
  return bytes
}

/** Returns the value that `packValue` has encoded, in `bytes` or a range of them. It shares no memory with `bytes`. */
export function unpackValue(bytes: Uint8Array, range?: { start: number; end: number }): unknown {
  // The bytes in the value get the class of the source.
  const source = Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const value: unknown = packr.unpack(source, range)
  const at = range?.start ?? 0
  const isEscaped = bytes[at] === escapedPrefix[0] && bytes[at + 1] === escapedPrefix[1]
  const data = isEscaped ? unescaped(value) : value
  const marksAt = isEscaped ? at + escapedPrefix.length : at
  if (bytes[marksAt] !== marksToken || bytes[marksAt + 5] !== idExtension) return data
  const start = marksAt + marksHeaderBytes
  const json = source.toString('utf8', start, start + source.readUInt32BE(marksAt + 1))
  return withTemporals(data, JSON.parse(json) as TemporalMark[])
}
