/**
 * Formats and parses znode values, stats, zxids and ACLs. A zxid is written `epoch:counter`, such as `3:17`, even in
 * JSON, where `jq` would round a large number. ACLs use `zkCli` notation: `sasl:billing:cdrwa,world:anyone:r`.
 */
import { isUtf8 } from 'node:buffer'
import type { AclLine, Stat, Zxid } from 'conclave'
import { UsageError } from '../configuration/usage.ts'
import { onOneLine } from './printable.ts'

/** A value in JSON: its text, or base64 if it is not UTF-8. */
export type ValueJson = { readonly text: string } | { readonly base64: string }

export function valueJson(data: Uint8Array): ValueJson {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength)
  return isUtf8(bytes) ? { text: bytes.toString('utf8') } : { base64: bytes.toString('base64') }
}

/** A stat in JSON, with its zxids as text. */
function statJson(stat: Stat): object {
  const { czxid, mzxid, pzxid } = stat
  return { ...stat, czxid: zxidText(czxid), mzxid: zxidText(mzxid), pzxid: zxidText(pzxid) }
}

/** A znode in JSON. Without `data`, it has no `value`. */
export function znodeJson(path: string, stat: Stat, data?: Uint8Array): object {
  const value = data === undefined ? {} : { value: valueJson(data) }
  return { path, ...value, stat: statJson(stat) }
}

const shortLength = 100

/** Returns a one-line preview of a value, or its size if it is binary. */
export function shortValue(data: Uint8Array): string {
  const value = valueJson(data)
  if ('base64' in value) return `(${String(data.length)} binary bytes)`
  const text = onOneLine(value.text.slice(0, shortLength + 1))
  return text.length <= shortLength ? text : `${text.slice(0, shortLength)}…`
}

const counterSpan = 2 ** 32

/** Formats a zxid. Duplicates `formatZxid`, to avoid loading the whole `conclave` package. */
export function zxidText(zxid: Zxid): string {
  return `${String(Math.floor(zxid / counterSpan))}:${String(zxid % counterSpan)}`
}

/** Parses `3:17`, or ZooKeeper's `0x300000011`. Throws a `UsageError`. */
export function parseZxid(text: string, flag: string): Zxid {
  const [, epoch, counter, whole] = /^(?:(\d+):(\d+)|(0x[\da-f]+))$/i.exec(text) ?? []
  const zxid = whole === undefined ? Number(epoch) * counterSpan + Number(counter) : Number(whole)
  if (!Number.isSafeInteger(zxid) || Number(counter ?? 0) >= counterSpan) {
    throw new UsageError(`${flag} is ${text}: expected a zxid, like 3:17 or 0x300000011`)
  }
  return zxid as Zxid
}

/** The flag of commands that create znodes. */
export const aclFlag = {
  value: 'ACL',
  about: 'the ACL of the znodes that it creates, as for set-acl; default: world:anyone:all',
} as const

/** Matches one ACL entry. The id may contain colons and commas, as IPv6 addresses and certificate subjects do. */
const entry = /\s*(world|auth|digest|ip|sasl|x509):(?:(.*?):)??([cdrwa]+|all)\s*(?:,(?=\s*\w+:)|$)/y
const digestId = /^[^:]*:[A-Za-z0-9+/]{27}=$/

/** Parses an ACL. Throws a `UsageError` that does not quote the input, which may contain a password. */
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
    // Drop the id of `auth`: the scheme ignores it, and zkCli users often put `user:password` there.
    lines.push({ scheme, id: scheme === 'auth' ? '' : id, permissions })
  } while (entry.lastIndex < text.length)
  return lines
}

export function aclLineText({ scheme, id, permissions }: AclLine): string {
  return `${scheme}:${id}:${permissions}`
}
