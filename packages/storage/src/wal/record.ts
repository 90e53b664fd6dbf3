/**
 * Encodes and decodes the records of the write-ahead log, which is stored in numbered segment files. A record is a
 * 36-byte header, called the envelope, and a body. An append is a group of records that is written atomically.
 *
 *   u32  magic              u8   type            u8  flags, bit 0: ends its append    u16  zero
 *   u32  length of the body
 *   u64  syncedTo: a position, segment and offset; everything before it was durable when this was written
 *   u64  chain: the hash of the envelope before this one, and so of everything before it
 *   u32  CRC-32 of the body
 *   u32  CRC-32 of the segment's number, the offset within it, and the envelope up to here
 *
 * The envelope has a CRC of its own, which also covers its position. So an envelope can be trusted without
 * its body: that is how recovery.ts distinguishes corruption from a torn tail. And bytes that were
 * copied from elsewhere are never taken for a record, whether a disk copied them or a user stored
 * them in a znode.
 */
import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type { PageCodec } from '@conclave/core/internal'
import { readConfiguration, readConfigurationOrNull, type Tuple } from '@conclave/runtime'
import { configurationTuple, packTuple, TupleError, unpackTuple } from '../codec/tuple.ts'
import { crcOfPage } from '../codec/page-codec.ts'
import type { AppendedRecord } from './log-state.ts'
import { packHeader, readHeader, type SegmentHeader } from './segment.ts'

/** A position in the log. Everything before it was written earlier. */
export interface LogPosition {
  readonly segment: number
  readonly offset: number
}

/** True if `a` is before `b`. */
export function isBefore(a: LogPosition, b: LogPosition): boolean {
  return a.segment === b.segment ? a.offset < b.offset : a.segment < b.segment
}

/** All records that a segment can contain. */
export type SegmentRecord =
  | AppendedRecord
  /** Opens a segment, and restates the state after all earlier segments. */
  | { readonly type: 'segment'; readonly header: SegmentHeader }
  /** The log was idle or closed here, so everything before is known to be durable. */
  | { readonly type: 'mark' }

/** A number is never reused for another type. */
const typeCodes = {
  segment: 1,
  page: 2,
  'accepted-epoch': 3,
  'current-epoch': 4,
  configuration: 5,
  truncate: 6,
  'snapshot-installed': 7,
  'damage-found': 8,
  'damage-healed': 9,
  mark: 10,
} as const satisfies Record<SegmentRecord['type'], number>

const typesByCode = new Map<number, SegmentRecord['type']>(
  Object.entries(typeCodes).map(([type, code]) => [code, type as SegmentRecord['type']]),
)

export const envelopeBytes = 36
/** The first bytes of every record: as a number, and as bytes to search for after an invalid record. */
const magic = 0xc74c52b1
export const magicBytes = Buffer.from([0xc7, 0x4c, 0x52, 0xb1])

const endsAppendFlag = 1
/** The chain value of the very first record. */
export const chainStart: Buffer = Buffer.alloc(8)

export interface Envelope {
  readonly type: SegmentRecord['type']
  /** True for the last record of an append. Recovery keeps an append whole or not at all. */
  readonly endsAppend: boolean
  readonly length: number
  readonly syncedTo: LogPosition
  readonly chain: Buffer
  readonly bodyCrc: number
}

/** Writes an envelope to the start of `target`. `at` is its position in the log, which its CRC covers. */
export function writeEnvelope(target: Buffer, envelope: Envelope, at: LogPosition): void {
  target.writeUInt32BE(magic, 0)
  target.writeUInt8(typeCodes[envelope.type], 4)
  target.writeUInt8(envelope.endsAppend ? endsAppendFlag : 0, 5)
  target.writeUInt16BE(0, 6)
  target.writeUInt32BE(envelope.length, 8)
  target.writeUInt32BE(envelope.syncedTo.segment, 12)
  target.writeUInt32BE(envelope.syncedTo.offset, 16)
  envelope.chain.copy(target, 20)
  target.writeUInt32BE(envelope.bodyCrc, 28)
  target.writeUInt32BE(envelopeCrc(target, at), 32)
}

/** Reads the envelope at the start of `bytes`. Returns `null` unless it is valid for the position `at`. */
export function readEnvelope(bytes: Buffer, at: LogPosition): Envelope | null {
  if (bytes.length < envelopeBytes || bytes.readUInt32BE(0) !== magic) return null
  if (bytes.readUInt32BE(32) !== envelopeCrc(bytes, at)) return null
  const type = typesByCode.get(bytes.readUInt8(4))
  const flags = bytes.readUInt8(5)
  if (type === undefined || flags > endsAppendFlag || bytes.readUInt16BE(6) !== 0) return null
  return {
    type,
    endsAppend: flags === endsAppendFlag,
    length: bytes.readUInt32BE(8),
    syncedTo: { segment: bytes.readUInt32BE(12), offset: bytes.readUInt32BE(16) },
    chain: Buffer.from(bytes.subarray(20, 28)),
    bodyCrc: bytes.readUInt32BE(28),
  }
}

const position = Buffer.alloc(8)

function envelopeCrc(bytes: Buffer, at: LogPosition): number {
  position.writeUInt32BE(at.segment, 0)
  position.writeUInt32BE(at.offset, 4)
  return crc32(bytes.subarray(0, 32), crc32(position))
}

/**
 * Returns the chain value for the record after this envelope. It covers this record and all before it.
 */
export function chainAfter(envelope: Buffer): Buffer {
  return hash('sha256', envelope.subarray(0, envelopeBytes), 'buffer').subarray(0, 8)
}

const noBody = new Uint8Array(0)

/** Returns the body of a record. For a page, these are the page's own bytes, not a copy. */
export function packBody(record: SegmentRecord): Uint8Array {
  switch (record.type) {
    case 'segment':
      return packHeader(record.header)
    case 'page':
      return record.page.bytes
    case 'accepted-epoch':
      return packTuple([record.epoch, record.leader])
    case 'current-epoch':
      return packTuple([record.epoch])
    case 'configuration':
      return packTuple([configurationTuple(record.configuration)])
    case 'truncate':
      return packTuple([record.to.last, record.to.crc])
    case 'snapshot-installed': {
      const { at, directory = null, configuration = null } = record
      const packed = configuration === null ? null : configurationTuple(configuration)
      return packTuple([at.last, at.crc, directory, packed])
    }
    case 'damage-found':
      return packTuple([record.reason])
    case 'damage-healed':
    case 'mark':
      return noBody
  }
}

/** Returns the CRC-32 of a record's body. */
export function crcOfBody(record: SegmentRecord, body: Uint8Array): number {
  return record.type === 'page' ? crcOfPage(record.page) : crc32(body)
}

/** Reads the record in a body whose CRC is right. Throws `TupleError` or `PageError`. */
export function readBody(
  type: SegmentRecord['type'],
  body: Uint8Array,
  codec: PageCodec,
): SegmentRecord {
  switch (type) {
    case 'segment':
      return { type, header: readHeader(body) }
    case 'page':
      return { type, page: codec.parse(body) }
    case 'damage-healed':
    case 'mark':
      if (body.length > 0) throw new TupleError(`a "${type}" with a body`)
      return { type }
    default: {
      const tuple = unpackTuple(type, body)
      return tuple.endWith(readFields(type, tuple))
    }
  }
}

function readFields(
  type: Exclude<AppendedRecord['type'], 'page' | 'damage-healed'>,
  tuple: Tuple,
): AppendedRecord {
  switch (type) {
    case 'accepted-epoch':
      return { type, epoch: tuple.count('epoch'), leader: tuple.count('leader') }
    case 'current-epoch':
      return { type, epoch: tuple.count('epoch') }
    case 'configuration':
      return { type, configuration: readConfiguration(tuple.tuple('configuration')) }
    case 'truncate':
      return { type, to: tuple.pageEnd('to') }
    case 'snapshot-installed':
      return {
        type,
        at: tuple.pageEnd('at'),
        directory: tuple.stringOrNull('directory'),
        configuration: readConfigurationOrNull(tuple.tupleOrNull('configuration')),
      }
    case 'damage-found':
      return { type, reason: tuple.string('reason') }
  }
}
