/**
 * Local reads, answered from memory. They see exactly the state at `replica.end` (C3); the host of a
 * session ensures that it never reads an older state than before (C4). Without permission to read, they
 * throw `NO_AUTH`. Whether a znode exists is no secret.
 */
import {
  isAllowed,
  maskAcl,
  openAcl,
  permissions,
  type AclEntry,
  type Identity,
} from '../access/acl.ts'
import { CoordinationError } from '../errors.ts'
import { quotaPaths, type Quota } from '../tree/quotas.ts'
import { statOf, type Stat, type Znode } from '../tree/znode.ts'
import type { Replica } from './replica.ts'

/** A znode as it was read. `data` is a copy. */
export interface ZnodeReading {
  readonly data: Uint8Array | null
  readonly stat: Stat
}

/** The names of a znode's direct children, sorted by UTF-16 units, and its stat. */
export interface ChildrenReading {
  readonly children: readonly string[]
  readonly stat: Stat
}

/** The ACL of a znode, with the default ACL written out. */
export interface AclReading {
  readonly acl: readonly AclEntry[]
  readonly stat: Stat
}

/** Returns the current data and stat of a znode. */
export function readingOf(znode: Znode): ZnodeReading {
  return { data: znode.data, stat: statOf(znode) }
}

/** True if these identities may read the znode. */
export function mayRead(znode: Pick<Znode, 'acl'>, identities: readonly Identity[]): boolean {
  return znode.acl === null || isAllowed(znode.acl, permissions.read, identities)
}

/** Returns the data and stat of a znode, or `undefined` if it does not exist. */
export function findZnode(
  replica: Replica,
  path: string,
  identities: readonly Identity[],
): ZnodeReading | undefined {
  const znode = replica.tree.get(path)
  if (znode === undefined) return undefined
  if (!mayRead(znode, identities)) throw forbidden(path, 'read')
  return readingOf(znode)
}

/** Returns the data and stat of a znode. Throws `NO_NODE` if it does not exist. */
export function getZnode(
  replica: Replica,
  path: string,
  identities: readonly Identity[],
): ZnodeReading {
  return readingOf(readable(replica, path, identities))
}

/** Returns the stat of a znode, or `undefined` if it does not exist. */
export function findStat(
  replica: Replica,
  path: string,
  identities: readonly Identity[],
): Stat | undefined {
  const znode = replica.tree.get(path)
  if (znode === undefined) return undefined
  if (!mayRead(znode, identities)) throw forbidden(path, 'read')
  return statOf(znode)
}

/** Returns the children of a znode. Throws `NO_NODE` if it does not exist. */
export function getChildren(
  replica: Replica,
  path: string,
  identities: readonly Identity[],
): ChildrenReading {
  const znode = readable(replica, path, identities)
  return { children: replica.tree.childrenOf(path), stat: statOf(znode) }
}

/** Returns the ACL of a znode. Password hashes are hidden from sessions that may not change the ACL. */
export function getAcl(
  replica: Replica,
  path: string,
  identities: readonly Identity[],
): AclReading {
  const znode = existing(replica, path)
  const { acl } = znode
  const isAdmin = acl === null || isAllowed(acl, permissions.admin, identities)
  if (!isAdmin && !mayRead(znode, identities)) throw forbidden(path, 'read')
  return { acl: isAdmin ? (acl ?? openAcl) : maskAcl(acl), stat: statOf(znode) }
}

/** Returns the quota on exactly this path, or `undefined`. Needs read permission for the quota's znodes. */
export function findQuota(
  replica: Replica,
  path: string,
  identities: readonly Identity[],
): Quota | undefined {
  const quota = replica.tree.quotas.get(path)
  if (quota === undefined) return undefined
  const { limits, stats } = quotaPaths(path)
  for (const part of [limits, stats]) findZnode(replica, part, identities)
  return quota
}

function readable(replica: Replica, path: string, identities: readonly Identity[]): Znode {
  const znode = existing(replica, path)
  if (!mayRead(znode, identities)) throw forbidden(path, 'read')
  return znode
}

function existing(replica: Replica, path: string): Znode {
  const znode = replica.tree.get(path)
  if (znode !== undefined) return znode
  const shown = JSON.stringify(path)
  throw new CoordinationError('NO_NODE', `there is no znode at ${shown}; create it first`, { path })
}

function forbidden(path: string, what: string): CoordinationError {
  const shown = JSON.stringify(path)
  const message = `the ACL of ${shown} does not let this session ${what} it; authenticate as an identity that it lists`
  return new CoordinationError('NO_AUTH', message, { path })
}
