/** ACLs in the notation of ZooKeeper's `zkCli`: `sasl:billing:cdrwa,world:anyone:r`. */
import type { AclLine } from 'conclave'
import { UsageError } from '../configuration/usage-error.ts'

/** The flag of commands that create znodes. */
export const aclFlag = {
  value: 'ACL',
  about: 'the ACL of the znodes that it creates, as for set-acl; default: world:anyone:all',
} as const

/** The id may have colons and commas: addresses of IPv6 and subjects of certificates do. */
const entry = /\s*(world|auth|digest|ip|sasl|x509):(?:(.*?):)??([cdrwa]+|all)\s*(?:,(?=\s*\w+:)|$)/y
const digestId = /^[^:]*:[A-Za-z0-9+/]{27}=$/

/** Parses an ACL. Throws a `UsageError`, which does not show the text: people put passwords into it. */
export function aclIn(text: string): AclLine[] {
  const lines: AclLine[] = []
  entry.lastIndex = 0
  do {
    const [, scheme, id = '', permissions] = entry.exec(text) ?? []
    const place = `entry ${String(lines.length + 1)} of the ACL`
    if (
      scheme === undefined ||
      permissions === undefined ||
      /,\s*(world|auth|digest|ip|sasl|x509):/.test(id)
    ) {
      throw new UsageError(
        `${place} is not SCHEME:ID:PERMISSIONS, such as sasl:billing:all or world:anyone:r; the schemes are world, auth, sasl, x509, digest and ip, and permissions are all or letters of cdrwa`,
      )
    }
    if (scheme === 'digest' && !digestId.test(id)) {
      throw new UsageError(
        `${place} needs user:hash, not a password; or use auth::all with --auth-file`,
      )
    }
    // `auth` ignores its id, where users of zkCli write `user:password`.
    lines.push({ scheme, id: scheme === 'auth' ? '' : id, permissions })
  } while (entry.lastIndex < text.length)
  return lines
}

export function aclLineText({ scheme, id, permissions }: AclLine): string {
  return `${scheme}:${id}:${permissions}`
}
