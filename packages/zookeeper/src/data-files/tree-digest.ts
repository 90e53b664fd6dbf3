/**
 * ZooKeeper's digest of a tree: the sum of the CRC-32 of each znode's path, data and stat, except for those below
 * `/zookeeper`. Since 3.6, snapshots and txns end with the digest of the tree after them.
 */
import { crc32 } from 'node:zlib'
import { neverReaped, reapedWhenEmptied } from '@conclave/core/internal'
import type { Long } from '../jute/long.ts'
import type { JuteReader } from '../jute/reader.ts'
import type { StoredZnode } from './fuzzy-tree.ts'
import { containerOwner, ttlPrefix } from './stored-fields.ts'

/** The only version that a release has written. */
export const digestVersion = 2
/** The size of version and digest. */
export const digestBytes = 12

/** Returns `undefined` for a digest of another version. */
export function readDigest(reader: JuteReader): Long | undefined {
  const [version, digest] = [reader.int(), reader.long()]
  return version === digestVersion ? digest : undefined
}

/** Returns true if these znodes have the digest. */
export function hasDigest(znodes: Iterable<StoredZnode>, digest: Long): boolean {
  // ZooKeeper encodes paths in the charset of its locale. Without one, as in many containers, that is ASCII.
  let [inUtf8, inAscii] = [0n, 0n]
  for (const znode of znodes) {
    if (znode.path.startsWith('/zookeeper/')) continue
    const path = znode.path === '/' ? '' : znode.path
    const ascii = path.replace(/\P{ASCII}/gu, '?')
    const crc = crcOf(path, znode)
    inUtf8 += crc
    inAscii += ascii === path ? crc : crcOf(ascii, znode)
  }
  return [inUtf8, inAscii].includes(BigInt(digest))
}

const stat = Buffer.alloc(60)

function crcOf(path: string, znode: StoredZnode): bigint {
  let at = 0
  for (const long of [znode.czxid, znode.mzxid, znode.pzxid, znode.ctime, znode.mtime]) {
    at = stat.writeBigInt64BE(BigInt(long), at)
  }
  for (const int of [znode.version, znode.createCount, znode.aversion]) {
    at = stat.writeInt32BE(int, at)
  }
  stat.writeBigInt64BE(ownerOf(znode), at)
  const { data } = znode
  // Node.js can return 0 for an empty buffer, instead of the CRC so far.
  const before = data === null || data.length === 0 ? crc32(path) : crc32(data, crc32(path))
  return BigInt(crc32(stat, before))
}

function ownerOf({ owner, reap }: StoredZnode): bigint {
  if (reap === neverReaped) return BigInt(owner)
  if (reap === reapedWhenEmptied) return containerOwner
  return BigInt.asIntN(64, (ttlPrefix << 40n) | BigInt(reap))
}
