/** The reference model's access control lists (ACLs), implemented from ZooKeeper's rules, independently of the core. */
import type { Acl, AclEntry, Identity } from '@conclave/core/internal'
import { isAddressPattern, isInRange } from './addresses.ts'

export type Permission = 'read' | 'write' | 'create' | 'delete' | 'admin'
const order: readonly Permission[] = ['read', 'write', 'create', 'delete', 'admin']

/** An identity that passes every ACL check. */
export const superuser: Identity = { scheme: 'super', id: '' }

/** The open ACL, which grants all permissions to anyone. Znodes store it as `null`. */
export const openList: readonly AclEntry[] = [{ permissions: 31, scheme: 'world', id: 'anyone' }]

/** Returns true if the ACL grants the permission to any of the identities. `null` is the open ACL. */
export function mayDo(wanted: Permission, acl: Acl, identities: readonly Identity[]): boolean {
  if (acl === null || acl.length === 0) return true
  if (identities.some(({ scheme }) => scheme === superuser.scheme)) return true
  return acl.some(
    (entry) =>
      Math.floor(entry.permissions / 2 ** order.indexOf(wanted)) % 2 === 1 &&
      (isAnyone(entry) || identities.some((identity) => matchesIdentity(entry, identity))),
  )
}

function isAnyone({ scheme, id }: Identity): boolean {
  return scheme === 'world' && id === 'anyone'
}

function matchesIdentity(entry: Identity, identity: Identity): boolean {
  if (entry.scheme !== identity.scheme) return false
  return entry.scheme === 'ip' ? isInRange(identity.id, entry.id) : entry.id === identity.id
}

/**
 * Returns a requested ACL in its stored form: `auth` entries are expanded to the caller's identities, and duplicates
 * are removed. Returns `undefined` if the ACL is invalid.
 */
export function resolveAcl(
  asked: readonly AclEntry[] | null,
  identities: readonly Identity[],
): Acl | undefined {
  if (asked === null) return null
  const authenticated = identities.filter(({ scheme }) =>
    ['digest', 'sasl', 'x509'].includes(scheme),
  )
  const resolved: AclEntry[] = []
  for (const { permissions, ...who } of asked) {
    const named = who.scheme === 'auth' ? authenticated : isValidIdentity(who) ? [who] : []
    if (named.length === 0) return undefined
    resolved.push(...named.map((one) => ({ permissions, ...one })))
  }
  const texts = resolved.map(textOf)
  const once = resolved.filter((entry, index) => texts.indexOf(textOf(entry)) === index)
  if (once.length === 0) return undefined
  return once.length === 1 && texts[0] === openList.map(textOf)[0] ? null : once
}

function textOf({ permissions, scheme, id }: AclEntry): string {
  return JSON.stringify([permissions, scheme, id])
}

function isValidIdentity(who: Identity): boolean {
  switch (who.scheme) {
    case 'world':
      return isAnyone(who)
    case 'digest':
      return isDigest(who.id)
    case 'ip':
      return isAddressPattern(who.id)
    case 'sasl':
    case 'x509':
      return who.id !== ''
    default:
      return false
  }
}

/** Checks for the form `user:hash`. Trailing empty parts are ignored, as by Java's `String.split`. */
function isDigest(id: string): boolean {
  const parts = id.split(':')
  while (parts.at(-1) === '') parts.pop()
  return parts.length === 2
}
