/**
 * A fast path that encodes znodes as LevelDB entries for the snapshot. It writes MessagePack directly into a reused
 * buffer, which is four times as fast as `recordChange` in keyspace.ts and gives the same bytes. Znodes with an ACL or
 * a non-ASCII path are left to `recordChange`.
 */
import type { SnapshotRecord } from '@conclave/core/internal'
import { TuplePacker } from '../codec/tuple-packer.ts'
import {
  sealValue,
  trailerBytes,
  valueVersion,
  znodePrefix,
  type KeyspaceChange,
} from './keyspace.ts'

/** An upper bound for the size of key and value, without path and data. */
const maxTokenBytes = 160
const tupleOf12 = 0x9c
const nil = 0xc0

export class ZnodeEntryPacker {
  readonly #packer = new TuplePacker()

  /**
   * Returns the key and value of a znode, or `null` if the fast path does not support the record. The next call
   * overwrites the returned bytes.
   */
  pack(record: SnapshotRecord): KeyspaceChange | null {
    if (record.type !== 'znode' || record.znode.acl !== null) return null
    const { znode } = record
    const { path, data } = znode
    const packer = this.#packer
    packer.at = 0
    packer.shrink()
    packer.ensureCapacity(maxTokenBytes + path.length + (data === null ? 0 : data.length))
    packer.byte(znodePrefix)
    if (!packer.asciiUnits(path)) return null
    const begin = packer.at
    packer.byte(valueVersion)
    packer.byte(tupleOf12)
    packer.data(data)
    packer.number(znode.czxid)
    packer.number(znode.mzxid)
    packer.number(znode.pzxid)
    packer.number(znode.ctime)
    packer.number(znode.mtime)
    packer.number(znode.version)
    packer.number(znode.createCount)
    packer.number(znode.aversion)
    packer.number(znode.ephemeralOwner)
    packer.number(znode.reap)
    packer.byte(nil)
    const { bytes } = packer
    const key = bytes.subarray(0, begin)
    const value = bytes.subarray(begin, packer.at + trailerBytes)
    sealValue(key, value)
    return { key, value }
  }
}
