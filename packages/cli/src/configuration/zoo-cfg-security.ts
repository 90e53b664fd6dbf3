/** Converts the security settings of `zoo.cfg`: client authentication, and TLS for clients and between peers. */
import { dirname, resolve } from 'node:path'
import type { JaasFile, OpenOptions, ZooKeeperOptions } from 'conclave'
import type { Properties } from './properties.ts'
import { listenHostOf, omitUndefined } from './serve-options.ts'
import { pemIn, readText } from './text-file.ts'

type Access = Pick<ZooKeeperOptions, 'requireAuth' | 'sasl' | 'superUsers' | 'superDigest'>

/** A JVM system property in ZooKeeper. There is no JVM here, so it is read from `zoo.cfg`. */
const jaasKey = 'java.security.auth.login.config'
const jaasAdvice = `name a JAAS file with --jaas-file or ${jaasKey}`
const knownProviders =
  /^org\.apache\.zookeeper\.server\.auth\.(SASL|X509|Digest|IP)AuthenticationProvider$/

/** Command-line inputs that affect client authentication. */
export interface AccessFlags {
  /** The value of `--jaas-file`. */
  readonly jaasFile?: string | undefined
  /** The values of `--host`, `--require-auth` and `--no-require-auth`. */
  readonly zookeeper?: Pick<ZooKeeperOptions, 'host' | 'requireAuth'>
  /** Skips the client settings, for commands such as `restore` that serve no clients. */
  readonly ignoresClients?: boolean
}

/** Returns the client authentication options, and appends warnings to `notes`. Throws a `UsageError`. */
export async function accessIn(
  cfg: Properties,
  flags: AccessFlags,
  notes: string[],
): Promise<Access> {
  if (flags.ignoresClients === true) return {}
  const named = cfg.text(jaasKey)
  const jaasFile = flags.jaasFile ?? (named && resolve(dirname(cfg.file), named))
  const section = cfg.text('sasl.serverconfig')
  for (const key of cfg.keysFrom('authProvider.')) {
    const [, provider] = knownProviders.exec(cfg.text(key) ?? '') ?? []
    const ignored = `${cfg.placeOf(key)}: ${key} is ignored`
    if (provider === undefined) notes.push(`${ignored}: the schemes are sasl, x509, digest and ip`)
    if (provider === 'SASL' && jaasFile === undefined) notes.push(`${ignored}: ${jaasAdvice}`)
  }
  const requireAuth = requiredIn(cfg, jaasFile !== undefined)
  const sasl = jaasFile === undefined ? undefined : { jaasFile, section }
  // Unless SASL is required, a bad JAAS file only warns: the setting is often stale, and without SASL nobody gains access.
  const isOptional = flags.jaasFile === undefined && ![requireAuth].flat().includes('sasl')
  const fault = sasl !== undefined && isOptional ? await faultOf(sasl) : undefined
  if (fault !== undefined) {
    notes.push(
      `${cfg.placeOf(jaasKey)}: ${jaasKey} is ignored, so no client can use SASL: ${fault}`,
    )
  }
  return omitUndefined({
    requireAuth,
    sasl: fault === undefined ? sasl : undefined,
    superUsers: superUsersIn(cfg),
    superDigest: cfg.text('DigestAuthenticationProvider.superDigest'),
  })
}

/** Validates a JAAS file, and returns the error message, if any. With an aborted signal, `open` only checks options. */
async function faultOf(sasl: JaasFile): Promise<string | undefined> {
  const { CoordinationError, open } = await import('conclave')
  // `superUsers` suppresses the warning about a user named `super`, which is left to the real start.
  const zookeeper = { port: 0, sasl, superUsers: ['sasl:super'] }
  const signal = AbortSignal.abort()
  const error = await open({ id: 1, dir: '.', ensemble: 'standalone', zookeeper, signal }).catch(
    (reason: unknown) => reason,
  )
  return error instanceof CoordinationError && error.code === 'BAD_OPTION'
    ? error.message
    : undefined
}

/**
 * Returns the schemes by which clients must authenticate, or `false` or `undefined` if they need not. `hasUsers` is
 * true if there is a JAAS file. Throws if the settings would keep out every client, or none.
 */
function requiredIn(cfg: Properties, hasUsers: boolean): Access['requireAuth'] {
  const [saslKey, enforceKey] = ['sessionRequireClientSASLAuth', 'enforce.auth.enabled']
  const schemesKey = 'enforce.auth.schemes'
  const [isSaslOnly, isEnforced] = [cfg.flag(saslKey), cfg.flag(enforceKey)]
  const listed = cfg.text(schemesKey)?.split(',') ?? []
  // As in ZooKeeper, `sessionRequireClientSASLAuth` overrides the `enforce.auth` settings.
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

type Credentials = Omit<LinkOptions, 'ca'> & { readonly ca?: LinkOptions['ca'] }
type SecureOptions = NonNullable<NonNullable<OpenOptions['zookeeper']>['secure']>
type LinkOptions = NonNullable<OpenOptions['tls']>

/** Options with certificates, and a function that reads their files again. */
interface Renewable<Options, Credentials> {
  readonly options: Options
  readonly renewal: () => Promise<Credentials>
}

/** Returns the options of the TLS port for clients, or `undefined` if there is none. */
export async function securePortIn(
  cfg: Properties,
  defaultHost: string,
): Promise<Renewable<SecureOptions, Credentials> | undefined> {
  const port = cfg.integer('secureClientPort', 0, 65_535)
  const auth = clientAuthIn(cfg, 'ssl.clientAuth')
  const needsCertificate = auth === undefined || auth === 'need'
  const named = cfg.text('secureClientPortAddress')
  const host = listenHostOf(named ?? (needsCertificate ? undefined : defaultHost))
  const files = storesIn(cfg, 'ssl', port === undefined ? undefined : 'secureClientPort')
  if (port === undefined || files === undefined) return undefined
  if (files.trustStore === undefined && auth !== 'none') {
    const fix = 'as ssl.trustStore.location=authority.pem, or set ssl.clientAuth=none'
    throw cfg.wrong('secureClientPort', `name the authority that signs client certificates, ${fix}`)
  }
  const credentials = await read(files)
  return {
    options: { port, host, ...credentials, ...(auth === undefined ? {} : { clientAuth: auth }) },
    renewal: () => read(files),
  }
}

/** Returns the TLS options of links between peers, or `undefined` if they do not use TLS. */
export async function linkTlsIn(
  cfg: Properties,
): Promise<Renewable<LinkOptions, LinkOptions> | undefined> {
  const isWanted = cfg.flag('sslQuorum') === true
  const hostnameVerification = cfg.flag('ssl.quorum.hostnameVerification')
  const auth = clientAuthIn(cfg, 'ssl.quorum.clientAuth')
  const files = storesIn(cfg, 'ssl.quorum', isWanted ? 'sslQuorum' : undefined)
  if (!isWanted || files === undefined) return undefined
  if (auth !== undefined && auth !== 'need') {
    throw cfg.wrong('ssl.quorum.clientAuth', 'peers always need certificates; use need')
  }
  if (files.trustStore === undefined) {
    throw cfg.wrong(
      'sslQuorum',
      'name the authority that signs the certificates of peers, as ssl.quorum.trustStore.location=authority.pem',
    )
  }
  // The empty `ca` is a fallback that `open()` rejects as a missing certificate authority.
  const renewal = async (): Promise<LinkOptions> => ({ ca: '', ...(await read(files)) })
  return { options: { ...(await renewal()), hostnameVerification }, renewal }
}

interface Stores {
  readonly keyStore: string
  readonly trustStore: string | undefined
  readonly passphrase: string | undefined
  /** The file with the passphrase. As in ZooKeeper, it overrides `passphrase`. */
  readonly passphraseFile: string | undefined
}

/**
 * Returns the files of the key store and trust store. `neededFor` names the setting that enables TLS, for error
 * messages. If it is `undefined`, TLS is off: the settings are only marked as read, to avoid warnings about them.
 */
function storesIn(
  cfg: Properties,
  prefix: 'ssl' | 'ssl.quorum',
  neededFor: string | undefined,
): Stores | undefined {
  const at = (key: string): string | undefined => {
    const location = cfg.text(key)
    return location === undefined ? undefined : resolve(dirname(cfg.file), location)
  }
  for (const name of [`${prefix}.keyStore`, `${prefix}.trustStore`]) {
    const type = cfg.text(`${name}.type`)
    const location = cfg.text(`${name}.location`) ?? ''
    // Unused stores may be of any type.
    if (neededFor === undefined) continue
    const isPem = type === undefined || type.toUpperCase() === 'PEM'
    if (!isPem) throw cfg.wrong(`${name}.type`, `only PEM is supported; ${convert}`)
    if (/\.(jks|p12|pfx|bcfks)$/i.test(location)) {
      throw cfg.wrong(`${name}.location`, `this is not a PEM file; ${convert}`)
    }
  }
  const keyStore = at(`${prefix}.keyStore.location`)
  const trustStore = at(`${prefix}.trustStore.location`)
  const passphrase = cfg.text(`${prefix}.keyStore.password`)
  const passphraseFile = at(`${prefix}.keyStore.passwordPath`)
  // Only mark these keys as read: a PEM trust store has no passphrase.
  cfg.text(`${prefix}.trustStore.password`)
  cfg.text(`${prefix}.trustStore.passwordPath`)
  if (keyStore !== undefined) return { keyStore, trustStore, passphrase, passphraseFile }
  if (neededFor === undefined) return undefined
  throw cfg.wrong(
    neededFor,
    `name the file with its key and certificate, as ${prefix}.keyStore.location=server.pem`,
  )
}

const convert = 'convert the store with keytool -importkeystore and openssl pkcs12'

function clientAuthIn(cfg: Properties, key: string): 'need' | 'want' | 'none' | undefined {
  const auth = cfg.text(key)?.toLowerCase()
  if (auth === undefined || auth === 'need' || auth === 'want' || auth === 'none') return auth
  throw cfg.wrong(key, 'expected need, want or none')
}

/** Reads a key store with one key and its certificates, and the trust store. */
async function read({ keyStore, trustStore, ...given }: Stores): Promise<Credentials> {
  const [own, ca] = await Promise.all([pemIn(keyStore), trustStore && pemIn(trustStore)])
  const passphrase =
    given.passphraseFile === undefined
      ? given.passphrase
      : (await readText(given.passphraseFile)).replace(/[\r\n]+$/, '')
  // Normalize the line break after each PEM block, which may be missing or follow a space.
  const parts = (own.match(/-----BEGIN ([^-]+)-----[^]+?-----END \1-----/g) ?? []).map(
    (part) => `${part}\n`,
  )
  const isKey = (part: string): boolean => part.includes('PRIVATE KEY-----')
  return {
    cert: parts.filter((part) => !isKey(part)).join(''),
    key: parts.find(isKey) ?? '',
    ...(ca === undefined ? {} : { ca }),
    ...(passphrase === undefined ? {} : { passphrase }),
  }
}
