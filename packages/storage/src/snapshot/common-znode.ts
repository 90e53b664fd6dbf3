/**
 * Packs znodes for a checkpoint without an array and without new memory for each, which takes a quarter of the
 * time. The bytes equal those of `recordChange` in keyspace.ts, which packs everything else: znodes with an ACL, and
 * paths that are not ASCII.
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

/** Upper limit for everything in a key and its value but path and data. */
const maxTokenBytes = 160
const tupleOf12 = 0x9c
const nil = 0xc0

export class ZnodeEntryPacker {
  readonly #packer = new TuplePacker()

  /**
   * Returns the change that writes a common znode, or `null` for any other record. The bytes are overwritten by the
   * next call.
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
