/** The reference model's znode and its stat. Counters wrap at 32 bits, as in ZooKeeper. */
import type { Acl, SessionId, Stat, Zxid } from '@conclave/core/internal'

export interface ModelZnode {
  readonly path: string
  readonly data: Uint8Array | null
  readonly czxid: number
  readonly mzxid: number
  readonly pzxid: number
  readonly ctime: number
  readonly mtime: number
  readonly version: number
  /** Creates and deletes of direct children so far. */
  readonly creates: number
  readonly deletes: number
  /** The session that owns the znode, or 0. */
  readonly owner: number
  /** The TTL in ms; -1 for a container; 0 for a znode that is neither. */
  readonly reap: number
  /** `null` is the open ACL. */
  readonly acl: Acl
  readonly aversion: number
}

/** One change of one znode by one txn. */
export interface ModelChange {
  readonly type: 'created' | 'changed' | 'deleted'
  readonly path: string
  readonly zxid: Zxid
  /** The znode after the change. If it was deleted: the znode before. */
  readonly znode: ModelZnode
}

export const blankZnode: ModelZnode = {
  path: '',
  data: new Uint8Array(),
  czxid: 0,
  mzxid: 0,
  pzxid: 0,
  ctime: 0,
  mtime: 0,
  version: 0,
  creates: 0,
  deletes: 0,
  owner: 0,
  reap: 0,
  acl: null,
  aversion: 0,
}

export function int32(value: number): number {
  return value | 0
}

/** Returns the version after this one. -1 means any version, so it is left out. */
export function nextVersion(version: number): number {
  const next = int32(version + 1)
  return next === -1 ? 0 : next
}

export function childCountOf({ creates, deletes }: ModelZnode): number {
  return int32(creates - deletes)
}

/** Returns the stat that clients must see. */
export function statOf(znode: ModelZnode): Stat {
  const { czxid, mzxid, pzxid, ctime, mtime, version, aversion } = znode
  return {
    czxid: czxid as Zxid,
    mzxid: mzxid as Zxid,
    pzxid: pzxid as Zxid,
    ctime,
    mtime,
    version,
    cversion: int32(znode.creates + znode.deletes),
    aversion,
    ephemeralOwner: znode.owner as SessionId,
    dataLength: znode.data?.length ?? 0,
    numChildren: childCountOf(znode),
  }
}

/**
 * Returns true if the znode is due for deletion at `timeMs`: an emptied container, or an expired, childless TTL znode.
 */
export function isDue(znode: ModelZnode, timeMs: number): boolean {
  const { reap, creates, mtime } = znode
  if (childCountOf(znode) > 0) return false
  if (reap === -1) return creates !== 0
  return reap > 0 && timeMs - mtime > reap
}
