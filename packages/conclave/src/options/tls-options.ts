/** Checks certificates and keys in options, so that a mistake shows before the first connection. */
import { X509Certificate } from 'node:crypto'
import { createSecureContext, type ConnectionOptions, type SecureContextOptions } from 'node:tls'
import { isBytes } from '@conclave/core/internal'
import { CoordinationError, type Bytes } from '@conclave/core'
import { PeerTls } from '@conclave/net'
import {
  badSecretOption,
  flagOption,
  refuseUnknownKeys,
  requireBag,
  type Bag,
} from '@conclave/runtime'
import { savedText } from './saved-text.ts'

/** A certificate and its key. Give the contents of PEM files, not their paths. */
export interface TlsCredentials {
  /** The certificate, followed by the intermediate certificates that lead to an authority. */
  readonly cert: Bytes
  /** The private key of the certificate. */
  readonly key: Bytes
  /** The passphrase of the key. Only for an encrypted key. Default: none. */
  readonly passphrase?: string | undefined
  /** The certificates of the authorities that are trusted to sign the other side's certificate. Default: none. */
  readonly ca?: Bytes | undefined
}

/**
 * The option `tls` of `open`: TLS between peers. A peer uses its certificate both as a server and as a client,
 * so it must allow both.
 */
export interface LinkTlsOptions extends TlsCredentials {
  /**
   * The certificates of the authorities that sign the peers' certificates. Use an authority for this ensemble
   * only: every certificate that it signs gives access.
   */
  readonly ca: Bytes
  /**
   * Checks that a peer's certificate is for the host that `ensemble` lists. The same as ZooKeeper's
   * `ssl.quorum.hostnameVerification`. Default: true.
   */
  readonly hostnameVerification?: boolean | undefined
  /**
   * With discovery: the name that the certificate of every replica must be for. Default: the name in `discover`,
   * without the `_service._tcp` of an SRV name; for a list, any of its hosts. Required if `discover` is a function.
   */
  readonly servername?: string | undefined
}

/** Checked credentials. */
export interface Credentials {
  readonly cert: string | Buffer
  readonly key: string | Buffer
  readonly passphrase?: string
  readonly ca?: string | Buffer
}

/** New certificates for `peer.renewCertificates`. What is left out keeps its certificate. */
export interface RenewedCertificates {
  /** Replaces the certificate of `zookeeper.secure`, the port for ZooKeeper clients. */
  readonly zookeeper?: TlsCredentials | undefined
  /** Replaces the certificate of `tls`, for links between peers. */
  readonly tls?: (TlsCredentials & Pick<LinkTlsOptions, 'ca'>) | undefined
}

export const credentialKeys = ['cert', 'key', 'passphrase', 'ca']

/** Checks the credentials in the option `key`. Throws `BAD_OPTION`. */
export function credentialsOption(bag: Bag, key: string): Credentials {
  const { passphrase } = bag
  if (passphrase !== undefined && typeof passphrase !== 'string') {
    throw badSecretOption(`${key}.passphrase`, passphrase, 'expected a string, or leave it out')
  }
  const cert = pemOption(bag['cert'], `${key}.cert`, 'CERTIFICATE')
  const ca = bag['ca'] === undefined ? undefined : authoritiesOption(bag['ca'], `${key}.ca`)
  const credentials: Credentials = {
    cert,
    key: pemOption(bag['key'], `${key}.key`, 'PRIVATE KEY'),
    ...(passphrase === undefined ? {} : { passphrase }),
    ...(ca === undefined ? {} : { ca }),
  }
  requireUsable(credentials, key)
  return credentials
}

/** Checks the option `tls` of a client, which are those of `tls.connect`. Throws `BAD_OPTION`. */
export function clientTlsOption(given: ConnectionOptions): ConnectionOptions {
  // OpenSSL would silently skip a CA certificate in UTF-16.
  const textOf = (pem: unknown): unknown => (isBytes(pem) ? savedText(pem) : pem)
  const decoded = (['cert', 'key', 'ca'] as const).flatMap((key) => {
    const pem = given[key]
    return pem === undefined ? [] : [[key, Array.isArray(pem) ? pem.map(textOf) : textOf(pem)]]
  })
  const options = { ...given, ...(Object.fromEntries(decoded) as ConnectionOptions) }
  requireUsable(options, 'tls')
  return options
}

/** Throws `BAD_OPTION` if TLS cannot use the options. */
function requireUsable(options: SecureContextOptions, key: string): void {
  try {
    createSecureContext(options)
  } catch (error) {
    // Strip the received value from Node's message, because it can be a key or a passphrase.
    const [reason = '', received] = (error as Error).message.split('. Received ')
    throw new CoordinationError(
      'BAD_OPTION',
      `option ${key} cannot be used: ${reason}; pass a certificate and its own key in PEM, and the passphrase if the key is encrypted`,
      received === undefined ? { cause: error } : {},
    )
  }
}

/** Checks the option `tls`. With discovery, each certificate must be for one of the `names`. Throws `BAD_OPTION`. */
export function linkTlsOption(bag: Bag, names: readonly string[] | undefined): PeerTls {
  const named = names === undefined ? [] : ['servername']
  refuseUnknownKeys(bag, ['hostnameVerification', ...named, ...credentialKeys], 'tls.')
  const { hostnameVerification: isVerified } = bag
  return new PeerTls({
    names,
    credentials: linkCredentials(bag),
    hostnameVerification:
      isVerified === undefined || flagOption(isVerified, 'tls.hostnameVerification'),
  })
}

/** Requires `ca`: the authorities that Node.js trusts by default sign certificates for anyone. */
function linkCredentials(bag: Bag): Credentials {
  pemOption(bag['ca'], 'tls.ca', 'CERTIFICATE')
  return credentialsOption(bag, 'tls')
}

/**
 * Checks all new certificates, then installs them in `shown`: the peer's client port and its links. Throws
 * `BAD_OPTION`.
 */
export function renewCertificates(
  given: unknown,
  shown: {
    readonly zookeeper: ((credentials: Credentials) => void) | undefined
    readonly tls: PeerTls | null
  },
): void {
  const bag = requireBag(given, 'the argument of renewCertificates()')
  refuseUnknownKeys(bag, ['zookeeper', 'tls'])
  const { zookeeper, tls } = bag
  const forClients =
    zookeeper === undefined ? null : credentialsOption(keysOf(zookeeper, 'zookeeper'), 'zookeeper')
  const forPeers = tls === undefined ? null : linkCredentials(keysOf(tls, 'tls'))
  if (forClients !== null && shown.zookeeper === undefined) {
    throw unused('zookeeper', 'zookeeper.secure')
  }
  if (forPeers !== null && shown.tls === null) throw unused('tls', 'tls')
  if (forClients !== null) shown.zookeeper?.(forClients)
  if (forPeers !== null) shown.tls?.renew(forPeers)
}

function keysOf(value: unknown, key: string): Bag {
  const bag = requireBag(value, `option ${key}`)
  refuseUnknownKeys(bag, credentialKeys, `${key}.`)
  return bag
}

function unused(key: string, option: string): CoordinationError {
  const message = `option ${key} is given, but the peer was opened without ${option}: leave ${key} out`
  return new CoordinationError('BAD_OPTION', message)
}

function pemOption(value: unknown, key: string, label: string): string {
  const text = isBytes(value) ? savedText(value) : value
  // Keep the value out of the error below: it may be a private key.
  if (typeof text === 'string' && text.includes(`${label}-----`)) return text
  const what = typeof value === 'string' || isBytes(value) ? 'not PEM' : 'missing'
  const hint = `expected the contents of the file, starting with -----BEGIN ${label}-----`
  throw new CoordinationError('BAD_OPTION', `option ${key} is ${what}: ${hint}`)
}

/** Matches one certificate in PEM. The last one may lack its END line. */
const certificate = /-----BEGIN ((?:X509 |TRUSTED )?CERTIFICATE)-----[^]*?(?:-----END \1-----|$)/g

/** Checks that every CA certificate parses. OpenSSL silently skips unreadable ones, and handshakes would fail later. */
function authoritiesOption(value: unknown, key: string): string {
  const ca = pemOption(value, key, 'CERTIFICATE')
  try {
    for (const part of ca.match(certificate) ?? [ca]) new X509Certificate(part)
  } catch (error) {
    throw new CoordinationError(
      'BAD_OPTION',
      `option ${key} cannot be read: ${(error as Error).message}; pass complete certificates in PEM`,
      { cause: error },
    )
  }
  return ca
}
