/**
 * The identities of the applications in a run, and their ACLs. ACLs have names, so that a scenario is readable, and the
 * simulator knows what each ACL allows without asking the code under test.
 */
import type { AclEntry, Identity } from '@conclave/core/internal'

/**
 * The ACLs by name:
 * - `open`: no ACL.
 * - `mine`: only the client that set the ACL has access.
 * - `shared`: that client has full access; others may read.
 * - `drop`: that client has full access; others may write and create, but not read.
 * - `sealed`: everybody may read, and nobody may change anything.
 */
export const listNames = ['open', 'mine', 'shared', 'drop', 'sealed'] as const
export type ListName = (typeof listNames)[number]

const [read, write, create, all] = [1, 2, 4, 31]

/** Returns the identity that a client has proved, in a run with ACLs. */
export function identityOf(client: number): Identity {
  return { scheme: 'digest', id: `client-${client}:hash` }
}

/** An identity that passes every ACL check. */
export const superuser: Identity = { scheme: 'super', id: '' }

/** Returns the ACL that a client sends in its request. */
export function listOf(name: ListName): readonly AclEntry[] | null {
  const mine = { permissions: all, scheme: 'auth', id: '' }
  const others = (permissions: number): AclEntry => {
    return { permissions, scheme: 'world', id: 'anyone' }
  }
  switch (name) {
    case 'open':
      return null
    case 'mine':
      return [mine]
    case 'shared':
      return [others(read), mine]
    case 'drop':
      return [mine, others(write + create)]
    case 'sealed':
      return [others(read)]
  }
}
