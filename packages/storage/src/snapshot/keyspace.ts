/**
 * The keys of the snapshot, in their order, and their values:
 *
 *   00                 the format of all the rest
 *   01                 the summary: page end, digest, counts, configuration
 *   02 session (u64)   a session
 *   03 path (UTF-8)    a znode; a parent comes before its children, and a subtree is contiguous
 *
 * A value is a version byte, a tuple, and the CRC-32 of key and value, because LevelDB returns changed
 * bytes, or the bytes of another record, without an error.
 *
 * The order of a tuple's fields is the format: fields are never moved or removed.
 */
import { crc32 } from 'node:zlib'
import { TextDecoder } from 'node:util'
import {
  assert,
  copyOfData,
  isZxid,
  neverReaped,
  noSession,
  zeroZxid,
  type SessionId,
  type SnapshotRecord,
  type SnapshotSummary,
  type ZnodeRecord,
  type Zxid,
} from '@conclave/core/internal'
import { shortCrc32 } from '../codec/crc.ts'
import { readConfigurationOrNull, shortAscii, type Tuple } from '@conclave/runtime'
import {
  aclTuple,
  configurationTuple,
  packTuple,
  readAcl,
  reapOf,
  TupleError,
  tupleReader,
  unpackTuple,
} from '../codec/tuple.ts'

/** Format version of the snapshot's keys and values. */
export const snapshotFormatVersion = 1

/** The first byte of each value. */
export const valueVersion = 1
/** The size of the CRC at the end of each value. */
export const trailerBytes = 4
const prefix = { format: 0, summary: 1, session: 2, znode: 3 } as const
/** The first byte of a znode's key. */
export const znodePrefix = prefix.znode
/** The key of the format. */
export const formatKey: Uint8Array = Uint8Array.of(prefix.format)
/** The summary's key, with which a transfer starts. The format key is not sent: each store writes its own. */
export const firstTransferredKey: Uint8Array = Uint8Array.of(prefix.summary)

/** True for the keys of sessions and znodes, false for those of format and summary. */
export function isRecordKey(key: Uint8Array): boolean {
  return (key[0] ?? 0) >= prefix.session
}

/** A key and its new value; `null` removes the key. */
export interface KeyspaceChange {
  readonly key: Uint8Array
  readonly value: Uint8Array | null
}

/** The meaning of a key and its value. */
export type KeyspaceEntry =
  | { readonly type: 'format'; readonly version: number }
  | { readonly type: 'summary'; readonly summary: SnapshotSummary }
  | { readonly type: 'record'; readonly record: SnapshotRecord }

/** Returns the entry that marks a database as a snapshot of ours. */
export function formatChange(): KeyspaceChange {
  return changeOf(formatKey, [snapshotFormatVersion])
}

export function summaryChange(summary: SnapshotSummary): KeyspaceChange {
  const { end, digest, znodeCount, sessionCount, configuration } = summary
  const packed = configuration === null ? null : configurationTuple(configuration)
  const tuple = [end.last, end.crc, digest, znodeCount, sessionCount, packed]
  return changeOf(firstTransferredKey, tuple)
}

export function recordChange(record: SnapshotRecord): KeyspaceChange {
  switch (record.type) {
    case 'znode': {
      const { znode } = record
      return changeOf(znodeKey(znode.path), [
        znode.data,
        znode.czxid,
        znode.mzxid,
        znode.pzxid,
        znode.ctime,
        znode.mtime,
        znode.version,
        znode.createCount,
        znode.aversion,
        znode.ephemeralOwner,
        znode.reap,
        aclTuple(znode.acl),
      ])
    }
    case 'znode-gone':
      return { key: znodeKey(record.path), value: null }
    case 'session': {
      const { session } = record
      return changeOf(sessionKey(session.id), [
        session.timeoutMs,
        // msgpackr would write the bytes of another realm as a map, and Jest gives the peer a realm of its own.
        Uint8Array.from(session.password),
        session.host,
        session.hostedSince,
        session.lastRequestId,
      ])
    }
    case 'session-gone':
      return { key: sessionKey(record.id), value: null }
  }
}

/** Verifies the CRC of key and value, without decoding them. Throws `TupleError`. */
export function checkEntry(key: Uint8Array, value: Uint8Array): void {
  const end = value.length - trailerBytes
  if (end < 2) throw new TupleError(`${value.length} bytes are too few for a value`)
  if (readUint32(value, end) !== crcOf(key, value)) {
    throw new TupleError('a value does not match its CRC')
  }
}

/** Verifies and decodes an entry. Throws `TupleError`. */
export function readEntry(key: Uint8Array, value: Uint8Array): KeyspaceEntry {
  checkEntry(key, value)
  return readCheckedEntry(key, value)
}

/** Reads an entry that `checkEntry` has accepted. Throws `TupleError` if this version cannot read it. */
export function readCheckedEntry(key: Uint8Array, value: Uint8Array): KeyspaceEntry {
  if (key[0] === prefix.znode) {
    const znode = emptyZnode()
    znode.path = pathIn(key, 1, key.length)
    readLentZnode(znode, value, 0, value.length)
    if (znode.data !== null) znode.data = copyOfData(znode.data)
    return { type: 'record', record: { type: 'znode', znode } }
  }
  assertVersion(value[0])
  const tuple = unpackTuple('a value', value, 1, value.length - trailerBytes)
  switch (key[0]) {
    case prefix.format:
      return { type: 'format', version: tuple.endWith(tuple.count('format')) }
    case prefix.summary:
      return { type: 'summary', summary: readSummary(tuple) }
    case prefix.session:
      return { type: 'record', record: readSession(key, tuple) }
    default:
      throw new TupleError(`a key that begins with ${key[0] ?? 'nothing'}`)
  }
}

function changeOf(key: Uint8Array, tuple: readonly unknown[]): KeyspaceChange {
  const value = packTuple(tuple, 1, trailerBytes)
  value[0] = valueVersion
  sealValue(key, value)
  return { key, value }
}

/** Writes the CRC into the reserved last bytes of a value. */
export function sealValue(key: Uint8Array, value: Uint8Array): void {
  const crc = crcOf(key, value)
  const end = value.length - trailerBytes
  value[end] = crc >>> 24
  value[end + 1] = crc >>> 16
  value[end + 2] = crc >>> 8
  value[end + 3] = crc
}

/** Returns the CRC of a key and its value, without the CRC at the end of the value. */
function crcOf(key: Uint8Array, value: Uint8Array): number {
  const end = value.length - trailerBytes
  const before = shortCrc32(key)
  return end < 4_096 ? shortCrc32(value, 0, end, before) : crc32(value.subarray(0, end), before)
}

function readUint32(bytes: Uint8Array, at: number): number {
  const high = ((bytes[at] as number) << 8) | (bytes[at + 1] as number)
  const low = ((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number)
  return ((high << 16) | low) >>> 0
}

const loneSurrogate = /\p{Surrogate}/u
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Returns the key of a znode. */
export function znodeKey(path: string): Uint8Array {
  // Paths with lone surrogates could collide in UTF-8. Path validation has already rejected them.
  assert(!loneSurrogate.test(path), 'a path is well-formed')
  const key = Buffer.allocUnsafe(1 + Buffer.byteLength(path))
  key[0] = prefix.znode
  key.write(path, 1)
  return key
}

/** Returns the path between two offsets of a znode's key. Throws `TupleError`. */
export function pathIn(bytes: Uint8Array, start: number, end: number): string {
  const ascii = shortAscii(bytes, start, end)
  if (ascii !== null) return ascii
  try {
    return utf8.decode(bytes.subarray(start, end))
  } catch (error) {
    throw new TupleError('a key that is not UTF-8', { cause: error })
  }
}

function sessionKey(id: SessionId): Uint8Array {
  const key = Buffer.allocUnsafe(9)
  key[0] = prefix.session
  key.writeBigUInt64BE(BigInt(id), 1)
  return key
}

function sessionOf(key: Uint8Array): SessionId {
  if (key.length !== 9) throw new TupleError('the key of a session must have 9 bytes')
  const view = new DataView(key.buffer, key.byteOffset, key.length)
  return sessionIdOf(view.getUint32(1) * 2 ** 32 + view.getUint32(5))
}

function sessionIdOf(value: number): SessionId {
  if (Number.isSafeInteger(value) && value >= 0) return value as SessionId
  throw new TupleError(`${value} is not the id of a session`)
}

function zxidIn(value: number): Zxid {
  if (isZxid(value)) return value
  throw new TupleError(`${value} is not a zxid`)
}

function readSummary(tuple: Tuple): SnapshotSummary {
  return tuple.endWith({
    end: tuple.pageEnd('end'),
    digest: tuple.string('digest'),
    znodeCount: tuple.count('znodeCount'),
    sessionCount: tuple.count('sessionCount'),
    configuration: readConfigurationOrNull(tuple.tupleOrNull('configuration')),
  })
}

function readSession(key: Uint8Array, tuple: Tuple): SnapshotRecord {
  const session = {
    id: sessionOf(key),
    timeoutMs: tuple.count('timeoutMs'),
    password: tuple.bytes('password'),
    host: tuple.count('host'),
    hostedSince: tuple.zxid('hostedSince'),
    lastRequestId: tuple.count('lastRequestId'),
  }
  return tuple.endWith({ type: 'session', session })
}

function assertVersion(version = 0): void {
  if (version !== valueVersion) throw new TupleError(`a value has the unknown version ${version}`)
}

/** A mutable znode record, reused from one entry to the next to avoid allocations. */
export type ReusedZnode = { -readonly [Field in keyof ZnodeRecord]: ZnodeRecord[Field] }

/** Returns a record to read znodes into. */
export function emptyZnode(): ReusedZnode {
  return {
    path: '/',
    data: null,
    czxid: zeroZxid,
    mzxid: zeroZxid,
    pzxid: zeroZxid,
    ctime: 0,
    mtime: 0,
    version: 0,
    createCount: 0,
    aversion: 0,
    ephemeralOwner: noSession,
    reap: neverReaped,
    acl: null,
  }
}

/**
 * Reads the value of a znode, which is between two offsets, into `znode`. Its data is a view of `bytes`. Throws
 * `TupleError`.
 */
export function readLentZnode(
  znode: ReusedZnode,
  bytes: Uint8Array,
  start: number,
  valueEnd: number,
): void {
  assertVersion(bytes[start])
  const end = valueEnd - trailerBytes
  reader.begin(bytes, start + 1, end, 12)
  znode.data = reader.data()
  znode.czxid = zxidIn(reader.integer())
  znode.mzxid = zxidIn(reader.integer())
  znode.pzxid = zxidIn(reader.integer())
  znode.ctime = reader.integer()
  znode.mtime = reader.integer()
  znode.version = reader.integer()
  znode.createCount = reader.integer()
  znode.aversion = reader.integer()
  znode.ephemeralOwner = sessionIdOf(reader.integer())
  znode.reap = reapOf(reader.integer())
  znode.acl = reader.endsWithNull ? null : readAcl(unpackTuple('an ACL', bytes, reader.at, end))
}

const reader = tupleReader(
  (bytes, start = 0, end = bytes.length) =>
    new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start),
)
