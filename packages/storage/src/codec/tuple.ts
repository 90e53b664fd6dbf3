/**
 * Packs small records as tuples: arrays with a fixed order of fields, in msgpackr's format. No maps and
 * no shared structures, so the same bytes always mean the same.
 *
 * Unpacked values are not trusted: every reader checks the place, type and range of each field with the
 * functions below, which throw `TupleError`.
 */
import {
  allPermissions,
  discoveryFields,
  isZxid,
  maxPeerId,
  maxTtlMs,
  maxWeight,
  memberTuple,
  neverReaped,
  reapedWhenEmptied,
  isBytes,
  lendData,
  type Acl,
  type AclEntry,
  type Configuration,
  type Member,
  type MemberAddress,
  type Reap,
  type Zxid,
} from '@conclave/core/internal'
import { Packr } from 'msgpackr/index-no-eval'
import { TupleError, tupleReader } from './tuple-reader.ts'

export { TupleError } from './tuple-reader.ts'

/** msgpackr without its native addon, used only to pack. */
const packr = new Packr({ useRecords: false, structuredClone: false })

/** msgpackr's RESET_BUFFER_MODE: reuses its scratch memory. We copy the result. */
const reuseScratch = 1024

/**
 * Packs a tuple into new memory, with `before` and `after` bytes of room around it. The room is not
 * cleared.
 */
export function packTuple(tuple: readonly unknown[], before = 0, after = 0): Uint8Array {
  const packed = packr.pack(tuple, reuseScratch)
  const room = Buffer.allocUnsafeSlow(before + packed.length + after)
  room.set(packed, before)
  // Not a Buffer: its `slice` does not copy, which callers would not expect.
  return new Uint8Array(room.buffer, room.byteOffset, room.length)
}

const reader = tupleReader()
const lendingReader = tupleReader(lendData)

/**
 * Unpacks the tuple between two offsets. Its values are unchecked, and share no memory with `bytes`.
 * Throws `TupleError`.
 */
export function unpackTuple(bytes: Uint8Array, start = 0, end = bytes.length): readonly unknown[] {
  return readTuple(reader.whole(bytes, start, end))
}

/** Does the same, but lends long bytes: they are views of `bytes`. */
export function unpackLent(bytes: Uint8Array, start: number, end: number): readonly unknown[] {
  return readTuple(lendingReader.whole(bytes, start, end))
}

export function readTuple(value: unknown, length?: number): readonly unknown[] {
  if (!Array.isArray(value)) throw new TupleError('expected a tuple')
  if (length !== undefined && value.length !== length) {
    throw new TupleError(`expected a tuple of ${length} fields, not of ${value.length}`)
  }
  return value
}

/** Reads an integer from 0 to `max`. */
export function readCount(value: unknown, max = Number.MAX_SAFE_INTEGER): number {
  if (!Number.isSafeInteger(value) || (value as number) < 0 || (value as number) > max) {
    throw new TupleError(`expected an integer from 0 to ${max}`)
  }
  return value as number
}

export function readInteger(value: unknown): number {
  if (!Number.isSafeInteger(value)) throw new TupleError('expected an integer')
  return value as number
}

/** Reads when a znode is removed automatically: never, as an empty container, or after a TTL. */
export function readReap(value: unknown): Reap {
  if (value === neverReaped || value === reapedWhenEmptied) return value
  return readCount(value, maxTtlMs)
}

export function readZxid(value: unknown): Zxid {
  if (!isZxid(value)) throw new TupleError('expected a zxid')
  return value
}

export function readString(value: unknown): string {
  if (typeof value !== 'string') throw new TupleError('expected a string')
  return value
}

export function readBytes(value: unknown): Uint8Array {
  if (!isBytes(value)) throw new TupleError('expected bytes')
  return value
}

/** Reads a znode's data. `null` means no data, which is not the same as zero bytes. */
export function readData(value: unknown): Uint8Array | null {
  return value === null ? null : readBytes(value)
}

const maxPort = 65_535
/** Returns the tuple of an ACL; `null` is the open ACL. */
export function aclTuple(acl: Acl): readonly unknown[] | null {
  return acl === null ? null : acl.map(({ permissions, scheme, id }) => [permissions, scheme, id])
}

export function readAcl(value: unknown): Acl {
  return value === null ? null : readTuple(value).map(readAclEntry)
}

function readAclEntry(value: unknown): AclEntry {
  const [permissions, scheme, id] = readTuple(value, 3)
  return {
    permissions: readCount(permissions, allPermissions),
    scheme: readString(scheme),
    id: readString(id),
  }
}

/** Returns the tuple of a configuration. The role of a member is 1 for a voter, 0 for an observer. */
export function configurationTuple(configuration: Configuration): readonly unknown[] {
  const { ensembleId, version, members } = configuration
  const tuples = members.map((member) => memberTuple(member, member.role === 'voter' ? 1 : 0))
  return [ensembleId, version, tuples, ...discoveryFields(configuration)]
}

export function readConfiguration(value: unknown): Configuration {
  const hasCause = readTuple(value).length === 5
  const [ensembleId, version, members, cause, supersedes] = readTuple(value, hasCause ? 5 : 3)
  const configuration = {
    ensembleId: readCount(ensembleId),
    version: readCount(version),
    members: readTuple(members).map(readMember),
  }
  if (!hasCause) return configuration
  const ids = readTuple(supersedes).map((id) => readCount(id))
  return { ...configuration, cause: readString(cause), supersedes: ids }
}

function readMember(value: unknown): Member {
  const tuple = readTuple(value)
  if (![2, 4, 6, 8, 11].includes(tuple.length)) throw new TupleError('a member of another length')
  const [id, votes, host, port, weight, group, clientHost, clientPort] = tuple
  const member: Member = {
    id: readCount(id),
    role: readCount(votes, 1) === 1 ? 'voter' : 'observer',
  }
  if (tuple.length === 2) return member
  const address = readAddress(host, port)
  const placed = address === null ? member : { ...member, address }
  if (tuple.length === 4 && address !== null) return placed
  const clientAddress = tuple.length >= 8 ? readAddress(clientHost, clientPort) : null
  return {
    ...placed,
    ...(tuple.length === 11 ? readBinding(tuple.slice(8)) : {}),
    ...(clientAddress === null ? {} : { clientAddress }),
    ...(readCount(weight, maxWeight) === 0 ? {} : { weight: readCount(weight) }),
    ...(readCount(group, maxPeerId) === 0 ? {} : { group: readCount(group) }),
  }
}

function readBinding([directoryId, zone, hasLeft]: readonly unknown[]): Partial<Member> {
  return {
    directoryId: readString(directoryId),
    ...(zone === null ? {} : { zone: readString(zone) }),
    ...(readCount(hasLeft, 1) === 1 ? { hasLeft: true } : {}),
  }
}

function readAddress(host: unknown, port: unknown): MemberAddress | null {
  if (host !== null) return { host: readString(host), port: readCount(port, maxPort) }
  readCount(port, 0)
  return null
}
