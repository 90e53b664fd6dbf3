/**
 * What the settings of a `postgres://` URL demand of a server. Two readings apply together: that of libpq and Prisma says which
 * servers are refused, and that of `pg` says which of the others get the password. postgres-session.ts enforces both.
 */
import { env } from 'node:process'
import type { PostgresUrl } from './postgres-url.ts'

/** What a connection shows of its server. Each level includes the earlier ones. */
export type Assurance = 'nothing' | 'encryption' | 'authority' | 'host'

export interface PostgresTls {
  readonly isRequired: boolean
  /** What the server's certificate must prove, whatever the login is. */
  readonly verifies: Exclude<Assurance, 'encryption'>
  /** A server that shows less must prove by SCRAM that it knows the password. */
  readonly passwordNeeds: Assurance
  readonly needsChannelBinding: boolean
  /** Paths, under the names of Node's options. */
  readonly files: Readonly<Record<'ca' | 'cert' | 'key' | 'pfx', string | undefined>>
  readonly passphrase: string | undefined
}

/** Returns a setting of the URL, or else libpq's variable for it. */
type Lookup = (key: string, variable?: string) => string | undefined
type Settings = PostgresUrl['settings']

const sslModes = ['disable', 'allow', 'prefer', 'require', 'no-verify', 'verify-ca', 'verify-full']

export function lookupIn(settings: Settings): Lookup {
  return (key, variable = '') => settings.get(key) ?? (env[variable] || undefined)
}

/** Returns `null` if TLS is turned off. */
export function tlsOf(settings: Settings, refuse: (advice: string) => never): PostgresTls | null {
  const lookUp = lookupIn(settings)
  const root = lookUp('sslrootcert', 'PGSSLROOTCERT')
  const mode = root === 'system' ? 'verify-full' : sslModeOf(settings)
  if (!sslModes.includes(mode)) refuse(`sslmode must be one of ${sslModes.join(', ')}`)
  const passwordNeeds = demandOfPg(settings)
  if (mode === 'disable' && passwordNeeds === 'nothing') return null
  const [key, accepts] = [lookUp('sslkey', 'PGSSLKEY'), lookUp('sslaccept')]
  // Without a key, sslcert is Prisma's name for the authority.
  const ca = root === 'system' ? undefined : (root ?? (key ? undefined : lookUp('sslcert')))
  const cert = key && lookUp('sslcert', 'PGSSLCERT')
  const needsChannelBinding = lookUp('channel_binding', 'PGCHANNELBINDING') === 'require'
  // Anybody can get a certificate from a public authority, so that only counts together with the host.
  const verifiesHost =
    mode === 'verify-full' || accepts === 'strict' || (mode === 'verify-ca' && ca === undefined)
  const acceptsAny = ['disable', 'no-verify'].includes(mode) || accepts === 'accept_invalid_certs'
  const isOptional = ['disable', 'allow', 'prefer'].includes(mode)
  return {
    isRequired: verifiesHost || needsChannelBinding || !isOptional,
    verifies: verifiesHost ? 'host' : acceptsAny || ca === undefined ? 'nothing' : 'authority',
    passwordNeeds,
    needsChannelBinding,
    files: { ca, cert, key, pfx: lookUp('sslidentity') },
    passphrase: lookUp('sslpassword'),
  }
}

function sslModeOf(settings: Settings): string {
  // `ssl` is a setting of pg, which verifies the certificate and its host.
  const ssl = settings
    .get('ssl')
    ?.replace(/^(true|1)$/, 'verify-full')
    .replace(/^(false|0)$/, 'disable')
  return settings.get('sslmode') ?? ssl ?? (env['PGSSLMODE'] || 'prefer')
}

/**
 * Returns what `pg` 8 demands of a server before it logs in. Only the first of these counts for it: `sslmode`, a file in the
 * URL, `ssl`, `sslnegotiation`, `PGSSLMODE`.
 */
function demandOfPg(settings: Settings): Assurance {
  const [mode, ssl] = [settings.get('sslmode'), settings.get('ssl')]
  if (mode !== undefined) {
    return settings.get('uselibpqcompat') === 'true'
      ? compatibleDemandOf(mode, settings.has('sslrootcert'))
      : demandOf(mode)
  }
  if (['sslrootcert', 'sslcert', 'sslkey'].some((file) => settings.has(file))) return 'host'
  if (ssl !== undefined) return demandOf(sslModeOf(settings))
  if (settings.get('sslnegotiation') === 'direct') return 'host'
  const variable = env['PGSSLMODE'] || 'allow'
  return variable === 'allow' ? 'nothing' : demandOf(variable)
}

function demandOf(mode: string): Assurance {
  return mode === 'disable' ? 'nothing' : mode === 'no-verify' ? 'encryption' : 'host'
}

/** With `uselibpqcompat=true`, `pg` still never does without TLS, and verifies the host for the modes that it does not list. */
function compatibleDemandOf(mode: string, hasAuthority: boolean): Assurance {
  switch (mode) {
    case 'disable':
      return 'nothing'
    case 'prefer':
      return 'encryption'
    case 'require':
      return hasAuthority ? 'authority' : 'encryption'
    case 'verify-ca':
      return hasAuthority ? 'authority' : 'host'
    default:
      return 'host'
  }
}
