/** Checks the authentication settings in the option `zookeeper`: required schemes, SASL users and super users. */
import { CoordinationError } from '@conclave/core/internal'
import { badOption, badSecretOption, type Bag } from '@conclave/runtime'
import type { ClientAccess, ListenPlace } from '@conclave/zookeeper'
import { isLoopback } from './network-options.ts'
import { saslUsersOption } from './sasl-options.ts'
import { refuseWeakSuperDigest } from './weak-credentials.ts'

export const accessKeys = ['requireAuth', 'sasl', 'superUsers', 'superDigest']

type Places = Readonly<Record<'plain' | 'secure', ListenPlace | null>>
type Scheme = ClientAccess['required'][number]

/** The configuration that each scheme requires, for error messages. */
const needs = {
  sasl: 'users in zookeeper.sasl',
  x509: 'a port for TLS that asks for certificates, zookeeper.secure with ca',
} as const

/** Returns the checked authentication settings. Throws `BAD_OPTION`. */
export function accessOption(bag: Bag, places: Places): ClientAccess {
  const openHosts = openHostsOf(places)
  const superUsers = superUsersOption(bag['superUsers'])
  const users = saslUsersOption(bag['sasl'], superUsers, openHosts)
  const possible: Scheme[] = []
  if (users !== null) possible.push('sasl')
  if ((places.secure?.tls?.clientAuth ?? 'none') !== 'none') possible.push('x509')
  return {
    users,
    required: requiredOption(bag['requireAuth'], possible),
    superDigest: superDigestOption(bag['superDigest'], openHosts),
    superUsers,
  }
}

/** Returns a warning text if other machines can use these ports without authentication. */
export function exposureOf(places: Places, { required }: ClientAccess): string | undefined {
  const hosts = openHostsOf(places)
  if (required.length > 0 || hosts === undefined) return undefined
  return `the port for clients on ${hosts} admits anybody who reaches it, without credentials`
}

/** Names the hosts at which other machines reach a port without a certificate, if there are any. */
function openHostsOf({ plain, secure }: Places): string | undefined {
  const open = [plain, secure].filter(
    (place): place is ListenPlace =>
      place !== null && !isLoopback(place.host) && place.tls?.clientAuth !== 'need',
  )
  return open.length === 0 ? undefined : [...new Set(open.map(({ host }) => host))].join(' and ')
}

function requiredOption(value: unknown, possible: readonly Scheme[]): readonly Scheme[] {
  const key = 'zookeeper.requireAuth'
  if (value === undefined || value === false) return []
  const isScheme = (one: unknown): one is Scheme => one === 'sasl' || one === 'x509'
  const wanted: unknown = value === true ? ['sasl', 'x509'] : value
  if (!Array.isArray(wanted) || wanted.length === 0 || !wanted.every(isScheme)) {
    const advice =
      "expected true, false, or a list of 'sasl' and 'x509'; 'digest' accepts any password, so it cannot keep anybody out"
    throw badOption(key, value, advice)
  }
  const required = possible.filter((scheme) => wanted.includes(scheme))
  if (required.length > 0) return required
  const missing = wanted.map((scheme) => needs[scheme]).join(', or ')
  throw badOption(key, value, `no client could authenticate; add ${missing}`)
}

function superUsersOption(value: unknown): readonly string[] {
  if (value === undefined) return []
  const isIdentity = (one: unknown): one is string =>
    typeof one === 'string' && /^(sasl|x509):./.test(one)
  if (Array.isArray(value) && value.every(isIdentity)) return value
  const advice = "expected a list of identities, such as ['sasl:admin', 'x509:CN=admin']"
  throw badSecretOption('zookeeper.superUsers', value, advice)
}

function superDigestOption(value: unknown, openHosts: string | undefined): string | null {
  if (value === undefined) return null
  if (typeof value === 'string' && /^[^:]+:[A-Za-z0-9+/]{27}=$/.test(value)) {
    if (openHosts !== undefined) refuseWeakSuperDigest(value, openHosts)
    return value
  }
  // Do not show the value: it may be a plain password.
  throw new CoordinationError(
    'BAD_OPTION',
    "option zookeeper.superDigest is not a digest: expected 'name:' and the base64 of the SHA-1 of 'name:password', 28 characters, as DigestAuthenticationProvider prints it",
  )
}
