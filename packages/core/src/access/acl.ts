/**
 * Access control: the access control list (ACL, or just "list") of a znode, and the identities of a session. The
 * schemes are those of ZooKeeper. Passwords, certificates and addresses are checked before an identity gets here.
 *
 * A list protects its own znode only, not the znodes below it. Source: zookeeper.md, "ACLs, who may
 * do what".
 */
import { addressesMatch, isAddressPattern } from './address.ts'
import { GrantIndex } from './grant-index.ts'

/** Permissions as bits, the same as in ZooKeeper's protocol. */
export const permissions = { read: 1, write: 2, create: 4, delete: 8, admin: 16 } as const
export type Permission = keyof typeof permissions
export const allPermissions = 31

/** One entry of a list: the permissions of one identity. */
export interface AclEntry {
  /** Bits of `permissions`. */
  readonly permissions: number
  readonly scheme: string
  readonly id: string
}

/** The access list of a znode. `null` is the open list: every session may do everything. */
export type Acl = readonly AclEntry[] | null

/** An authenticated identity of a session. The scheme `super` may do everything. */
export interface Identity {
  readonly scheme: string
  readonly id: string
}

/** The ACL identity that matches every session. */
export const anyone = { scheme: 'world', id: 'anyone' } as const
const openEntry: AclEntry = { permissions: allPermissions, ...anyone }

/** The open list, written out. */
export const openAcl: readonly AclEntry[] = [openEntry]

/**
 * Longer lists are indexed. Otherwise a session with 64 identities would compare every entry 64
 * times.
 */
const maxScanned = 16
const indexes = new WeakMap<readonly AclEntry[], GrantIndex>()

/** Returns true if these identities have at least one of the `wanted` permissions. */
export function isAllowed(acl: Acl, wanted: number, identities: readonly Identity[]): boolean {
  if (acl === null || acl.length === 0) return true
  for (const identity of identities) if (identity.scheme === 'super') return true
  if (acl.length > maxScanned) return (indexOf(acl).permissionsOf(identities) & wanted) !== 0
  for (const entry of acl) {
    if ((entry.permissions & wanted) === 0) continue
    if (entry.scheme === anyone.scheme && entry.id === anyone.id) return true
    for (const identity of identities) if (isMatch(entry, identity)) return true
  }
  return false
}

/**
 * Returns the index of a list. Built once per list: lists never change, and znodes share one copy.
 */
function indexOf(acl: readonly AclEntry[]): GrantIndex {
  let index = indexes.get(acl)
  if (index === undefined) indexes.set(acl, (index = new GrantIndex(acl)))
  return index
}

function isMatch(entry: AclEntry, identity: Identity): boolean {
  if (entry.scheme !== identity.scheme) return false
  if (entry.scheme === 'ip') return addressesMatch(entry.id, identity.id)
  return entry.id === identity.id
}

/**
 * Normalizes a requested ACL for storage: removes duplicates, expands `auth` to the session's authenticated identities,
 * and returns `null` for the open ACL. Returns `undefined` for an invalid ACL: an empty list, an unknown scheme, an
 * invalid id, or `auth` without an authenticated identity.
 *
 * Only for requests. The ACL of a committed txn is applied unchanged.
 */
export function normalizeAcl(
  asked: readonly AclEntry[] | null,
  identities: readonly Identity[],
): Acl | undefined {
  if (asked === null) return null
  // Most clients of ZooKeeper write the open list out with every create.
  if (asked.length === 1 && isSame(asked[0] as AclEntry, openEntry)) return null
  const settled = new DistinctEntries()
  /** A bit set of the permission values seen in `auth` entries, to skip duplicates. */
  let authenticated = 0
  for (const { permissions: bits, scheme, id } of asked) {
    if (!Number.isInteger(bits) || bits < 0 || bits > allPermissions) return undefined
    if (scheme === 'auth') {
      if ((authenticated & (1 << bits)) !== 0) continue
      authenticated |= 1 << bits
      const proved = identities.filter((identity) => isProved(identity))
      if (proved.length === 0) return undefined
      for (const identity of proved) settled.add({ permissions: bits, ...identity })
    } else if (isKnown(scheme, id)) settled.add({ permissions: bits, scheme, id })
    else return undefined
  }
  const [only] = settled.entries
  if (only === undefined) return undefined
  return settled.entries.length === 1 && isSame(only, openEntry) ? null : settled.entries
}

/**
 * Returns the ACL as shown to sessions that may read the znode but not change its ACL: password hashes
 * are hidden.
 */
export function maskAcl(acl: Acl): readonly AclEntry[] {
  return (acl ?? openAcl).map((entry) => {
    if (entry.scheme !== 'digest') return entry
    const end = entry.id.indexOf(':')
    return { ...entry, id: end < 0 ? entry.id : `${entry.id.slice(0, end)}:x` }
  })
}

/**
 * Returns true if `auth` expands to this identity. `ip` is only a source address, and `super` never appears in an ACL.
 */
function isProved({ scheme }: Identity): boolean {
  return scheme !== 'ip' && scheme !== 'super'
}

/** Matches `user:hash`. Trailing colons are ignored, as by Java's `split`. */
const digestId = /^[^:]*:[^:]+:*$/

function isKnown(scheme: string, id: string): boolean {
  switch (scheme) {
    case 'world':
      return id === anyone.id
    case 'digest':
      return digestId.test(id) && id.isWellFormed()
    case 'sasl':
    case 'x509':
      return id.length > 0 && id.isWellFormed()
    case 'ip':
      return isAddressPattern(id)
    default:
      return false
  }
}

/** Collects entries without duplicates, in the order of their first occurrence. */
class DistinctEntries {
  readonly entries: AclEntry[] = []
  /** The keys of all entries, once there are too many to compare one by one. */
  #keys: Set<string> | null = null

  add(entry: AclEntry): void {
    if (this.entries.length < maxScanned) {
      if (!this.entries.some((one) => isSame(one, entry))) this.entries.push(entry)
      return
    }
    this.#keys ??= new Set(this.entries.map(keyOf))
    const key = keyOf(entry)
    if (this.#keys.has(key)) return
    this.#keys.add(key)
    this.entries.push(entry)
  }
}

/** Returns a unique key: no scheme contains a NUL. */
function keyOf({ permissions: bits, scheme, id }: AclEntry): string {
  return `${String(bits)}\0${scheme}\0${id}`
}

function isSame(one: AclEntry, other: AclEntry): boolean {
  return one.permissions === other.permissions && one.scheme === other.scheme && one.id === other.id
}
