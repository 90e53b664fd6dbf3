/** Access control lists, written from ZooKeeper's rules. */
import type { Acl, AclEntry, Identity } from '@conclave/core/internal'
import { isAddressPattern, isInRange } from './addresses.ts'

export type Permission = 'read' | 'write' | 'create' | 'delete' | 'admin'
const order: readonly Permission[] = ['read', 'write', 'create', 'delete', 'admin']

/** An identity that every list allows everything. */
export const superuser: Identity = { scheme: 'super', id: '' }

/** The open list, which allows everybody everything. Znodes keep it as `null`. */
export const openList: readonly AclEntry[] = [{ permissions: 31, scheme: 'world', id: 'anyone' }]

/** True if the list allows this to one of the identities. `null` is the open list. */
export function mayDo(wanted: Permission, acl: Acl, identities: readonly Identity[]): boolean {
  if (acl === null || acl.length === 0) return true
  if (identities.some(({ scheme }) => scheme === superuser.scheme)) return true
  return acl.some(
    (entry) =>
      Math.floor(entry.permissions / 2 ** order.indexOf(wanted)) % 2 === 1 &&
      (isAnyone(entry) || identities.some((identity) => isMeant(entry, identity))),
  )
}

function isAnyone({ scheme, id }: Identity): boolean {
  return scheme === 'world' && id === 'anyone'
}

function isMeant(entry: Identity, identity: Identity): boolean {
  if (entry.scheme !== identity.scheme) return false
  return entry.scheme === 'ip' ? isInRange(identity.id, entry.id) : entry.id === identity.id
}

/** Returns the list as a znode keeps it, or `undefined` if a request may not have this list. */
export function settle(
  asked: readonly AclEntry[] | null,
  identities: readonly Identity[],
): Acl | undefined {
  if (asked === null) return null
  const proved = identities.filter(({ scheme }) => ['digest', 'sasl', 'x509'].includes(scheme))
  const settled: AclEntry[] = []
  for (const { permissions, ...who } of asked) {
    const named = who.scheme === 'auth' ? proved : isKnown(who) ? [who] : []
    if (named.length === 0) return undefined
    settled.push(...named.map((one) => ({ permissions, ...one })))
  }
  const texts = settled.map(textOf)
  const once = settled.filter((entry, index) => texts.indexOf(textOf(entry)) === index)
  if (once.length === 0) return undefined
  return once.length === 1 && texts[0] === openList.map(textOf)[0] ? null : once
}

function textOf({ permissions, scheme, id }: AclEntry): string {
  return JSON.stringify([permissions, scheme, id])
}

function isKnown(who: Identity): boolean {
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

/** Two parts, split as Java does it: empty parts at the end do not count. */
function isDigest(id: string): boolean {
  const parts = id.split(':')
  while (parts.at(-1) === '') parts.pop()
  return parts.length === 2
}
