/** The settings of `zoo.cfg` that say which clients a peer knows and admits. */
import { dirname, resolve } from 'node:path'
import type { ZooKeeperOptions } from 'conclave'
import type { Properties } from './properties.ts'
import { without } from './without.ts'

type Access = Pick<ZooKeeperOptions, 'requireAuth' | 'sasl' | 'superUsers' | 'superDigest'>

/** ZooKeeper takes it from the command line of Java, which a peer does not have. */
const jaasKey = 'java.security.auth.login.config'
const jaasAdvice = `name a JAAS file with --jaas-file or ${jaasKey}`
const knownProviders =
  /^org\.apache\.zookeeper\.server\.auth\.(SASL|X509|Digest|IP)AuthenticationProvider$/

/** `jaasFlag` is the value of `--jaas-file`. Throws a `UsageError`. */
export function accessIn(cfg: Properties, jaasFlag: string | undefined, notes: string[]): Access {
  const named = cfg.text(jaasKey)
  const jaasFile = jaasFlag ?? (named && resolve(dirname(cfg.file), named))
  const section = cfg.text('sasl.serverconfig')
  for (const key of cfg.keysFrom('authProvider.')) {
    const [, provider] = knownProviders.exec(cfg.text(key) ?? '') ?? []
    const ignored = `${cfg.placeOf(key)}: ${key} is ignored`
    if (provider === undefined) notes.push(`${ignored}: the schemes are sasl, x509, digest and ip`)
    if (provider === 'SASL' && jaasFile === undefined) notes.push(`${ignored}: ${jaasAdvice}`)
  }
  return without({
    requireAuth: requiredIn(cfg, jaasFile !== undefined),
    sasl: jaasFile === undefined ? undefined : { jaasFile, section },
    superUsers: superUsersIn(cfg),
    superDigest: cfg.text('DigestAuthenticationProvider.superDigest'),
  })
}

function requiredIn(cfg: Properties, hasUsers: boolean): Access['requireAuth'] {
  const [saslKey, enforceKey] = ['sessionRequireClientSASLAuth', 'enforce.auth.enabled']
  const schemesKey = 'enforce.auth.schemes'
  const [isSaslOnly, isEnforced] = [cfg.flag(saslKey), cfg.flag(enforceKey)]
  const listed = cfg.text(schemesKey)?.split(',') ?? []
  // As in ZooKeeper, it overrides the other two.
  if (isSaslOnly === true) {
    if (hasUsers) return ['sasl']
    throw cfg.wrong(saslKey, `no client could authenticate; ${jaasAdvice}`)
  }
  if (isEnforced !== true) return isEnforced
  const schemes = listed.map((scheme) => scheme.trim()).filter((scheme) => scheme !== '')
  if (schemes.length === 0) throw cfg.wrong(enforceKey, `add ${schemesKey}=sasl, x509 or both`)
  if (!schemes.every((scheme) => scheme === 'sasl' || scheme === 'x509')) {
    const why = 'digest accepts any password, and ip any address'
    throw cfg.wrong(schemesKey, `expected sasl, x509 or both; ${why}, so they keep nobody out`)
  }
  if (hasUsers || schemes.includes('x509')) return schemes
  throw cfg.wrong(schemesKey, `no client could authenticate; ${jaasAdvice}`)
}

function superUsersIn(cfg: Properties): readonly string[] | undefined {
  const named = (scheme: string, key: string): string[] => {
    const id = cfg.text(key)
    return id === undefined ? [] : [`${scheme}:${id}`]
  }
  const all = [
    ...['superUser', ...cfg.keysFrom('superUser.')].flatMap((key) => named('sasl', key)),
    ...named('x509', 'X509AuthenticationProvider.superUser'),
  ]
  return all.length === 0 ? undefined : all
}
