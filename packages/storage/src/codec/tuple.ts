/**
 * Packs small records as tuples: arrays with a fixed order of fields, in msgpackr's format. No maps and
 * no shared structures, so the same bytes always mean the same.
 *
 * Unpacked values are not trusted: `Tuple` checks the place, type and range of each field, and throws `TupleError`.
 */
import {
  allPermissions,
  copyOfData,
  lendData,
  maxTtlMs,
  reapedWhenEmptied,
  type Acl,
  type Configuration,
  type Reap,
} from '@conclave/core/internal'
import { MessagePackReader, Tuple, writeConfiguration, type TupleFormat } from '@conclave/runtime'
import { Packr } from 'msgpackr/index-no-eval'
import { hasLoneSurrogate, packWithSurrogates } from './lone-surrogates.ts'

/** The bytes are not a tuple, or a field has the wrong type or range. */
export class TupleError extends Error {
  override readonly name = 'TupleError'
}

const stored: TupleFormat = {
  isStored: true,
  maxListLength: Infinity,
  roles: ['observer', 'voter'],
  errorOf: (what) => new TupleError(`invalid tuple: ${what}`),
}

/** msgpackr without its native addon, used only to pack. */
const packr = new Packr({ useRecords: false, structuredClone: false })

/** msgpackr's RESET_BUFFER_MODE: reuses its scratch memory. We copy the result. */
const reuseScratch = 1024

/** Packs a tuple into a new buffer, with `before` and `after` uninitialized bytes around it. */
export function packTuple(tuple: readonly unknown[], before = 0, after = 0): Uint8Array {
  const packed = hasLoneSurrogate(tuple)
    ? packWithSurrogates(packr, tuple)
    : packr.pack(tuple, reuseScratch)
  const room = Buffer.allocUnsafeSlow(before + packed.length + after)
  room.set(packed, before)
  // Not a Buffer: its `slice` does not copy, which callers would not expect.
  return new Uint8Array(room.buffer, room.byteOffset, room.length)
}

/** Returns a reader that throws `TupleError`. By default, the bytes of fields share no memory with the tuple. */
export function tupleReader(takeData = copyOfData): MessagePackReader {
  return new MessagePackReader({
    isStored: true,
    takeData,
    errorOf: (what) => stored.errorOf(what),
  })
}

const reader = tupleReader()
const lendingReader = tupleReader(lendData)

/** Returns the reader of an unpacked value's fields. `what` is its name in errors. */
export function storedTuple(value: unknown, what: string): Tuple {
  return new Tuple(value, what, stored)
}

/** Unpacks the tuple between two offsets. Its values share no memory with `bytes`. Throws `TupleError`. */
export function unpackTuple(what: string, bytes: Uint8Array, start = 0, end = bytes.length): Tuple {
  return storedTuple(reader.whole(bytes, start, end), what)
}

/** Unpacks a list without validating its elements. Long binary values are views of `bytes`, not copies. */
export function unpackLent(bytes: Uint8Array, start: number, end: number): readonly unknown[] {
  return storedTuple([lendingReader.whole(bytes, start, end)], 'a page').list('txns')
}

/** Validates a znode's `reap` field: 0 (never deleted automatically), -1 (container), or a TTL in ms. */
export function reapOf(value: number): Reap {
  if (value === reapedWhenEmptied || (value >= 0 && value <= maxTtlMs)) return value
  throw stored.errorOf(`a znode has the TTL ${value}`)
}

/** Returns the tuple of an ACL; `null` is the open ACL. */
export function aclTuple(acl: Acl): readonly unknown[] | null {
  return acl === null ? null : acl.map(({ permissions, scheme, id }) => [permissions, scheme, id])
}

export function readAcl(entries: Tuple | null): Acl {
  if (entries === null) return null
  const acl = []
  while (entries.more) {
    const entry = entries.tuple('an entry')
    const permissions = entry.integer('permissions', 0, allPermissions)
    acl.push(entry.endWith({ permissions, scheme: entry.string('scheme'), id: entry.string('id') }))
  }
  return acl
}

export function configurationTuple(configuration: Configuration): readonly unknown[] {
  return writeConfiguration(configuration, stored)
}
