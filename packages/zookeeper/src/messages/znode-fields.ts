/** Codecs for the stat and ACL records, which several ZooKeeper messages contain. */
import type { Long } from '../jute/long.ts'
import type { JuteReader } from '../jute/reader.ts'
import type { JuteWriter } from '../jute/writer.ts'

// The stat of a znode: 68 bytes.
//
//   long czxid | long mzxid | long ctime | long mtime | int version | int cversion | int aversion |
//   long ephemeralOwner | int dataLength | int numChildren | long pzxid

export interface WireStat {
  readonly czxid: Long
  readonly mzxid: Long
  readonly ctime: Long
  readonly mtime: Long
  readonly version: number
  readonly cversion: number
  readonly aversion: number
  readonly ephemeralOwner: Long
  readonly dataLength: number
  readonly numChildren: number
  readonly pzxid: Long
}

export const statBytes = 68

export function writeStat(writer: JuteWriter, stat: WireStat): void {
  writer.long(stat.czxid)
  writer.long(stat.mzxid)
  writer.long(stat.ctime)
  writer.long(stat.mtime)
  writer.int(stat.version)
  writer.int(stat.cversion)
  writer.int(stat.aversion)
  writer.long(stat.ephemeralOwner)
  writer.int(stat.dataLength)
  writer.int(stat.numChildren)
  writer.long(stat.pzxid)
}

export function readStat(reader: JuteReader): WireStat {
  return {
    czxid: reader.long(),
    mzxid: reader.long(),
    ctime: reader.long(),
    mtime: reader.long(),
    version: reader.int(),
    cversion: reader.int(),
    aversion: reader.int(),
    ephemeralOwner: reader.long(),
    dataLength: reader.int(),
    numChildren: reader.int(),
    pzxid: reader.long(),
  }
}

// An access control list: `vector<ACL>`, where an ACL is `int perms | ustring scheme | ustring id`. The
// bits of perms are core's `permissions`.

export interface WireAclEntry {
  readonly permissions: number
  readonly scheme: string | null
  readonly id: string | null
}

export type WireAcl = readonly WireAclEntry[] | null

const leastEntryBytes = 12

export function writeAcl(writer: JuteWriter, acl: WireAcl): void {
  writer.int(acl === null ? -1 : acl.length)
  for (const { permissions, scheme, id } of acl ?? []) {
    writer.int(permissions)
    writer.string(scheme)
    writer.string(id)
  }
}

export function readAcl(reader: JuteReader): WireAcl {
  const count = reader.count(leastEntryBytes)
  if (count < 0) return null
  const acl: WireAclEntry[] = []
  for (let index = 0; index < count; index += 1) {
    acl.push({ permissions: reader.int(), scheme: reader.string(), id: reader.text() })
  }
  return acl
}
