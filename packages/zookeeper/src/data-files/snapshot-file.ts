/**
 * Reads a snapshot of Apache ZooKeeper:
 *
 *   header     "ZKSN", format 2
 *   sessions   count, then id and timeout of each
 *   ACLs       count, then key and list of each
 *   znodes     path, data, key of the ACL, stat; parents first, the root as "", and "/" after the last one
 *   seal       Adler-32 of everything before it, and "/"
 *   digest     since 3.6, unless it is turned off: the zxid at the end of writing, the tree's digest at that zxid,
 *              and a seal
 *
 * Later versions append a zxid and a seal, which are not needed.
 */
import { maxTtlMs, neverReaped, reapedWhenEmptied, type Acl } from '@conclave/core/internal'
import type { Long } from '../jute/long.ts'
import type { JuteReader } from '../jute/reader.ts'
import type { FuzzyTree, StoredZnode } from './fuzzy-tree.ts'
import { malformed, type RecordInput } from './record-input.ts'
import {
  checkedPath,
  containerOwner,
  readStoredAcl,
  readTime,
  readZxid,
  ttlPrefix,
} from './stored-fields.ts'
import { readDigest } from './tree-digest.ts'

const openAclKey = -1

/** Adds the znodes to the tree. Returns false if the file ends too early, as after a crash. Throws `MalformedError`. */
export async function readSnapshot(input: RecordInput, tree: FuzzyTree): Promise<boolean> {
  if (!(await input.begin('ZKSN'))) return false
  const acls = new Map<Long, Acl>([[openAclKey, null]])
  const skipSession = (reader: JuteReader): unknown => [reader.long(), reader.int()]
  const readEntry = (reader: JuteReader): [Long, Acl] => [reader.long(), readStoredAcl(reader)]
  if (!(await readList(input, skipSession, () => undefined))) return false
  if (!(await readList(input, readEntry, ([key, acl]) => acls.set(key, acl)))) return false
  const parse = (reader: JuteReader): StoredZnode | null => readZnode(reader, acls)
  for (let znode = await input.read(parse); znode !== null; znode = await input.read(parse)) {
    if (znode === undefined) return false
    tree.load(znode)
  }
  if (!(await readSeal(input))) return false
  if (tree.size === 0) throw malformed('it has no root')
  return true
}

/** The digest of the tree after a txn. */
export interface DigestAt {
  readonly zxid: Long
  readonly digest: Long
}

/** Reads the digest from where `readSnapshot` stopped; `undefined` if there is none. Throws `MalformedError`. */
export async function readSnapshotDigest(input: RecordInput): Promise<DigestAt | undefined> {
  const [zxid = 0, digest] =
    (await input.read((reader) => [reader.long(), readDigest(reader)] as const)) ?? []
  // A server that has applied no txn since its start writes zeros.
  return digest !== undefined && (await readSeal(input)) && zxid > 0 ? { zxid, digest } : undefined
}

/** Verifies the checksum trailer. Returns false if it is truncated. */
async function readSeal(input: RecordInput): Promise<boolean> {
  const { checksum } = input
  const seal = await input.read((reader) => [reader.long(), reader.string()] as const)
  if (seal === undefined) return false
  if (seal[0] !== checksum || seal[1] !== '/') throw malformed('it does not match its checksum')
  return true
}

async function readList<T>(
  input: RecordInput,
  parse: (reader: JuteReader) => T,
  take: (item: T) => unknown,
): Promise<boolean> {
  const count = await input.read((reader) => reader.int())
  for (let index = 0; index < (count ?? 0); index += 1) {
    const item = await input.read(parse)
    if (item === undefined) return false
    take(item)
  }
  return count !== undefined
}

/** Returns `null` after the last znode. */
function readZnode(reader: JuteReader, acls: ReadonlyMap<Long, Acl>): StoredZnode | null {
  const name = reader.string()
  if (name === '/') return null
  const path = name === '' ? '/' : checkedPath(name)
  const data = reader.buffer()
  // An ACL that was first used while the snapshot was being written is missing here. Log replay supplies it.
  const acl = acls.get(reader.long())
  const [czxid, mzxid] = [readZxid(reader), readZxid(reader)]
  const [ctime, mtime] = [readTime(reader), readTime(reader)]
  const [version, createCount, aversion] = [reader.int(), reader.int(), reader.int()]
  const { owner, reap } = lifeOf(reader.long())
  const pzxid = readZxid(reader)
  return {
    path,
    data,
    acl,
    czxid,
    mzxid,
    pzxid,
    ctime,
    mtime,
    version,
    createCount,
    aversion,
    owner,
    reap,
  }
}

/** Decodes `ephemeralOwner`, which ZooKeeper also uses to mark containers and to store TTLs. */
function lifeOf(owner: Long): Pick<StoredZnode, 'owner' | 'reap'> {
  if (owner === containerOwner) return { owner: 0, reap: reapedWhenEmptied }
  if (typeof owner === 'bigint' && BigInt.asUintN(64, owner) >> 40n === ttlPrefix) {
    return { owner: 0, reap: Math.max(1, Number(owner & BigInt(maxTtlMs))) }
  }
  return { owner, reap: neverReaped }
}
