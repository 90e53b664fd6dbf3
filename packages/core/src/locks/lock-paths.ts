/**
 * The znodes that belong to the lock table. All are ordinary ones:
 *
 *   /shop/locks                                    a *switched* folder: its data says so, and its ACL lets nobody create
 *   /shop/locks/NAME/lock-…TOKEN-0000000000        the *record* of a logged lock, named like a contender's znode
 *   /zookeeper/locks/SESSION                       the *registration* of a session that may hold locks
 *   /zookeeper/locks/SESSION-TOKEN                 a *revocation* that its former holder has not confirmed
 */
import { openAcl, permissions, type Acl } from '../access/acl.ts'
import { lockFlags } from '../api/lock-line.ts'
import type { SessionId } from '../ids.ts'
import { encodeUtf8 } from '../text.ts'
import type { Znode } from '../tree/znode.ts'

export const registryPath = '/zookeeper/locks'
/** The data of a switched folder. */
export const switchedData = encodeUtf8('The locks of this app are in the lock table.')
/** The length of a record's name, with its slash. */
export const recordNameLength = 49

const recordTag = '7ab1e00000'
const recordName = new RegExp(`/(?:lock|read)-(?:0{8}|f{8})${recordTag}([0-9a-f]{14})-0{10}$`)
const contenderName = /\/(lock|read|permit|leader)-[0-9a-f]{32}--?\d{9,10}$/

export function registrationPath(session: SessionId): string {
  return `${registryPath}/${String(session)}`
}

export function revocationPath(session: SessionId, token: number): string {
  return `${registrationPath(session)}-${String(token)}`
}

/** Returns the path of the record that the holder of the lock at `path` has, once it is logged. */
export function recordPath(path: string, flags: number, token: number): string {
  const kind = flags & lockFlags.shared ? 'read' : 'lock'
  const handle = flags & lockFlags.handle ? 'ffffffff' : '00000000'
  return `${path}/${kind}-${handle}${recordTag}${BigInt(token).toString(16).padStart(14, '0')}-0000000000`
}

/** Returns the token in the path of a record; `undefined` for any other path. */
export function tokenOfRecord(path: string): number | undefined {
  const digits = path.endsWith('-0000000000') ? recordName.exec(path)?.[1] : undefined
  return digits === undefined ? undefined : Number.parseInt(digits, 16)
}

/** Returns what a record or the znode of a contender wants; `undefined` for any other path. */
export function sideOf(path: string): 'shared' | 'exclusive' | undefined {
  const kind = contenderName.exec(path)?.[1]
  if (kind === undefined) return undefined
  return kind === 'read' ? 'shared' : 'exclusive'
}

export function isSwitched(folder: Znode): boolean {
  if (folder.dataLength !== switchedData.length) return false
  return folder.borrowData()?.every((byte, at) => byte === switchedData[at]) === true
}

/** Returns true if the ACL keeps out new contenders. */
export function isSealed(acl: Acl): boolean {
  return acl !== null && acl.every((entry) => (entry.permissions & permissions.create) === 0)
}

export function sealed(acl: Acl): NonNullable<Acl> {
  return (acl ?? openAcl).map((entry) => ({
    ...entry,
    permissions: entry.permissions & ~permissions.create,
  }))
}
