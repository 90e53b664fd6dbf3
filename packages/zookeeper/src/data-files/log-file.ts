/**
 * Reads a transaction log of Apache ZooKeeper: the header "ZKLG", then records, then the zeros of its preallocation.
 *
 *   record   long Adler-32 of the txn   int length   txn   "B"
 *   txn      long session   int xid   long zxid   long time   int opcode   its fields   optional digest
 */
import { maxTtlMs, neverReaped, reapedWhenEmptied, type Zxid } from '@conclave/core/internal'
import type { Long } from '../jute/long.ts'
import { JuteReader } from '../jute/reader.ts'
import { opcodes } from '../messages/headers.ts'
import type { LoggedChange, LoggedTxn } from './fuzzy-tree.ts'
import { adler32, malformed, type RecordInput } from './record-input.ts'
import { checkedPath, readStoredAcl, readTime, readZxid } from './stored-fields.ts'
import { digestBytes, digestVersion, readDigest } from './tree-digest.ts'

const endOfRecord = 0x42
const recordHeaderBytes = 12
/** The end of a record, and the upper half of the next one's checksum. */
const boundary = Buffer.from([endOfRecord, 0, 0, 0, 0])

/**
 * Calls `take` for each txn. Returns true if the last record is torn, as after a crash. Throws `MalformedError` for an
 * invalid file, including a corrupt record that is not the last.
 */
export async function readLog(
  input: RecordInput,
  take: (txn: LoggedTxn) => void,
): Promise<boolean> {
  if (!(await input.begin('ZKLG'))) return false
  for (;;) {
    const record = await input.read(readRecord)
    if (record?.isWhole === true) {
      take(readTxn(record.txn))
      continue
    }
    // The record is invalid or cut short. That is a normal end of the log if only zeros follow. The record itself is
    // then either padding (all zeros) or a torn write.
    const rest = record?.txn ?? input.unread
    const isLast = !hasRecord(rest) && (record === undefined || (await input.restIsZero()))
    if (!isLast) throw malformed('a record is damaged, and more data follows it')
    return rest.some((byte) => byte !== 0)
  }
}

function readRecord(reader: JuteReader): { readonly txn: Buffer; readonly isWhole: boolean } {
  const checksum = reader.long()
  const bytes = reader.buffer() ?? new Uint8Array()
  const isEnded = reader.byte() === endOfRecord
  const txn = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  return { txn, isWhole: isEnded && txn.length > 0 && checksum === adler32(txn) }
}

/**
 * Returns true if the bytes contain a valid record. They are then not a torn tail, but follow a corrupt length field.
 */
function hasRecord(bytes: Buffer): boolean {
  // Cap the checksum work, so that the search takes linear time on any input.
  let allowance = 4 * bytes.length
  for (let at = bytes.indexOf(boundary); at >= 0; at = bytes.indexOf(boundary, at + 1)) {
    const start = at + 1 + recordHeaderBytes
    if (start > bytes.length) return false
    const length = bytes.readUInt32BE(start - 4)
    if (length === 0 || bytes[start + length] !== endOfRecord) continue
    allowance -= length
    if (allowance < 0) return true
    if (bytes.readUInt32BE(start - 8) === adler32(bytes.subarray(start, start + length)))
      return true
  }
  return false
}

function readerOf(bytes: Uint8Array): JuteReader {
  const reader = new JuteReader()
  reader.reset(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length))
  return reader
}

function readTxn(bytes: Buffer): LoggedTxn {
  const reader = readerOf(bytes)
  const session = reader.long()
  reader.int()
  const zxid: Zxid = readZxid(reader)
  const timeMs = readTime(reader)
  const opcode = reader.int()
  // Since 3.6, `closeSession` may list the session's ephemerals. The list is absent if nothing or only a digest follows
  // the header; no valid list looks like a digest.
  const isAtEnd =
    reader.remaining === 0 ||
    (reader.remaining === digestBytes &&
      bytes.readInt32BE(bytes.length - digestBytes) === digestVersion)
  const changes: readonly LoggedChange[] =
    opcode === opcodes.closeSession && isAtEnd
      ? [{ type: 'end-session', session, listsEphemerals: false }]
      : readChanges(opcode, reader, session)
  const digest = reader.remaining === digestBytes ? readDigest(reader) : undefined
  return { zxid, timeMs, changes, digest }
}

/** Reads the changes of a multi. A failed multi contains an error part, and changes nothing. */
function readMulti(reader: JuteReader, session: Long): LoggedChange[] {
  const parts = Array.from({ length: Math.max(0, reader.count(8)) }, () => {
    return { opcode: reader.int(), bytes: reader.buffer() ?? new Uint8Array() }
  })
  if (parts.some(({ opcode }) => opcode === opcodes.error)) return []
  if (parts.some(({ opcode }) => opcode === opcodes.multi)) throw malformed('a multi is nested')
  return parts.flatMap(({ opcode, bytes }) => readChanges(opcode, readerOf(bytes), session))
}

function readChanges(opcode: number, reader: JuteReader, session: Long): LoggedChange[] {
  const path = (): string => checkedPath(reader.string())
  switch (opcode) {
    case opcodes.create:
    case opcodes.create2:
    case opcodes.createContainer:
    case opcodes.createTtl:
      return [readCreate(opcode, reader, session)]
    case opcodes.delete:
    case opcodes.deleteContainer:
      return [{ type: 'delete', path: path() }]
    case opcodes.setData:
    case opcodes.reconfig:
      return [{ type: 'set', path: path(), data: reader.buffer(), version: reader.int() }]
    case opcodes.setAcl:
      return [{ type: 'set-acl', path: path(), acl: readStoredAcl(reader), aversion: reader.int() }]
    case opcodes.multi:
      return readMulti(reader, session)
    case opcodes.createSession:
      reader.int()
      return [{ type: 'begin-session', session }]
    case opcodes.closeSession:
      return [
        ...(reader.strings() ?? []).map(
          (one) => ({ type: 'delete', path: checkedPath(one) }) as const,
        ),
        { type: 'end-session', session, listsEphemerals: true },
      ]
    case opcodes.error:
      reader.int()
      return []
    case opcodes.check:
      return []
    default:
      throw malformed(`a txn has the unknown type ${String(opcode)}`)
  }
}

function readCreate(opcode: number, reader: JuteReader, session: Long): LoggedChange {
  const [path, data, acl] = [checkedPath(reader.string()), reader.buffer(), readStoredAcl(reader)]
  const isPlain = opcode === opcodes.create || opcode === opcodes.create2
  const owner = isPlain && reader.bool() ? session : 0
  const parentCreateCount = reader.int()
  const mode = isPlain ? neverReaped : reapedWhenEmptied
  const reap = opcode === opcodes.createTtl ? readTime(reader) : mode
  if (opcode === opcodes.createTtl && (reap < 1 || reap > maxTtlMs)) {
    throw malformed(`the TTL of ${path} is ${String(reap)}`)
  }
  return { type: 'create', path, data, acl, owner, reap, parentCreateCount }
}
