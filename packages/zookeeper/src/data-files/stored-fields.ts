/** Decodes the fields common to Apache ZooKeeper's snapshots and transaction logs into Conclave's types. */
import {
  allPermissions,
  epochOf,
  isZxid,
  pathFault,
  type Acl,
  type Zxid,
} from '@conclave/core/internal'
import type { JuteReader } from '../jute/reader.ts'
import { readAcl } from '../messages/znode-fields.ts'
import { malformed } from './record-input.ts'

/** Special values of `ephemeralOwner`: the marker of a container, and the top three bytes for a TTL znode. */
export const containerOwner = -(2n ** 63n)
export const ttlPrefix = 0xff_00_00n

/** A zxid that is valid in ZooKeeper, but too large for Conclave (ADR 0002). */
export class ZxidTooLarge extends Error {
  override readonly name = 'ZxidTooLarge'
  readonly epoch: number

  constructor(zxid: bigint | number) {
    super(`the zxid 0x${zxid.toString(16)} is too large`)
    this.epoch = typeof zxid === 'bigint' ? Number(zxid >> 32n) : epochOf(zxid as Zxid)
  }
}

/** Reads a zxid. Maps -1, which some versions store for system znodes, to 0. */
export function readZxid(reader: JuteReader): Zxid {
  const zxid = reader.long()
  if (isZxid(zxid)) return zxid
  if (zxid > 0) throw new ZxidTooLarge(zxid)
  if (zxid === -1) return 0 as Zxid
  throw malformed(`a zxid is ${String(zxid)}`)
}

export function readTime(reader: JuteReader): number {
  const timeMs = reader.long()
  if (typeof timeMs === 'number') return timeMs
  throw malformed(`a time is ${String(timeMs)}`)
}

export function checkedPath(path: string | null): string {
  const fault = pathFault(path ?? '')
  if (path === null || fault !== null) throw malformed(fault ?? 'a path is missing')
  return path
}

/** Reads an ACL; `null` means open to all. Entries with unknown schemes are kept, and match no client. */
export function readStoredAcl(reader: JuteReader): Acl {
  const acl = (readAcl(reader) ?? []).map(({ permissions, scheme, id }) => ({
    permissions: permissions & allPermissions,
    scheme: scheme ?? '',
    id: id ?? '',
  }))
  const [first] = acl
  // ZooKeeper lets everybody do everything under an empty list, too.
  if (first === undefined) return null
  const isOpen =
    first.permissions === allPermissions && `${first.scheme}:${first.id}` === 'world:anyone'
  return isOpen && acl.length === 1 ? null : acl
}
