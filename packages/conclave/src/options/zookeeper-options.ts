/** Checks the option `zookeeper` of `open`, and fills in the defaults. */
import {
  defaultEndpointLimits,
  fourLetterWords,
  type ClientAccess,
  type ListenPlace,
} from '@conclave/zookeeper'
import { CoordinationError, show, type Timing } from '@conclave/core/internal'
import {
  badOption,
  flagOption,
  hostOption,
  integerOption,
  portOption,
  refuseUnknownKeys,
  requireBag,
  wordOption,
  type Bag,
} from '@conclave/runtime'
import { accessKeys, accessOption, exposureOf } from './access-options.ts'
import type { JaasFile } from './jaas-file.ts'
import type { SaslUserList } from './sasl-options.ts'
import { credentialKeys, credentialsOption, type TlsCredentials } from './tls-options.ts'
import { maxSessionTimeoutMs, minSessionTimeoutMs } from './session-options.ts'

/** The option `zookeeper` of `open`: a port for ZooKeeper clients. */
export interface ZooKeeperOptions {
  /**
   * The port, from 0 to 65,535; usually 2181. With 0 the system picks a port; `status()` shows it. Required,
   * unless `secure` is given. Default: none.
   */
  readonly port?: number | undefined
  /**
   * The address to listen on. Only this machine can reach `127.0.0.1`; `0.0.0.0` accepts clients from
   * everywhere over IPv4, and `::` over IPv4 and IPv6. Default: `127.0.0.1`.
   */
  readonly host?: string | undefined
  /** Opens another port, for clients with TLS. Default: no such port. */
  readonly secure?: SecurePortOptions | undefined
  /**
   * Admits only clients that authenticate: as a user of `sasl`, or with a certificate that `secure.ca` has signed. Pass
   * a list to accept only the named schemes. `digest` never counts, because it accepts any password. Processes that use
   * the peer's socket files need no credentials. `false` admits every client. Required if other machines
   * can reach a port that needs no certificate. Default: every client is admitted, on loopback.
   */
  readonly requireAuth?: boolean | readonly ('sasl' | 'x509')[] | undefined
  /**
   * The users of SASL (DIGEST-MD5), or the JAAS file that lists them. A client that authenticates as one of them gets
   * an identity with the scheme `sasl`. Give every peer the same users. Default: no SASL.
   */
  readonly sasl?: SaslUserList | JaasFile | undefined
  /** Identities that may do everything, such as `sasl:admin` or `x509:CN=admin`. Default: none. */
  readonly superUsers?: readonly string[] | undefined
  /** Maximum number of connections from one IP address; 0 for no limit. Default: 60. */
  readonly maxClientCnxns?: number | undefined
  /** Maximum number of new connections in a second; 0 for no limit. Default: 0. */
  readonly maxConnectionsPerSecond?: number | undefined
  /** The four-letter words that are answered; `['*']` for all. Default: `['srvr', 'isro']`. */
  readonly fourLetterWords?: readonly string[] | undefined
  /**
   * Minimum session timeout of a client, in ms: from three times `timing.silentPeerMs` to 60,000. Default: the
   * smallest of these.
   */
  readonly minSessionTimeoutMs?: number | undefined
  /** Maximum session timeout of a client, in ms: from `minSessionTimeoutMs` to 60,000. Default: 60,000. */
  readonly maxSessionTimeoutMs?: number | undefined
  /**
   * The name and password of the super user, who may do everything: `name:` and the base64 of the SHA-1 of
   * `name:password`. The name is usually `super`. The same as ZooKeeper's
   * `DigestAuthenticationProvider.superDigest`. Default: there is no super user.
   */
  readonly superDigest?: string | undefined
  /**
   * Allows clients to change the members of the ensemble, if they may write to `/zookeeper/config`; without a
   * change of its ACL, only the super user may. `peer.reconfigure()` does not need this. Default: false.
   */
  readonly reconfigEnabled?: boolean | undefined
  /**
   * Allows read-only clients to read this peer's data while there is no leader. The same as ZooKeeper's
   * `readonlymode.enabled`. Default: true.
   */
  readonly readOnlyMode?: boolean | undefined
  /** Values to show in the answer to `conf`, by ZooKeeper's keys. Default: this peer's own values. */
  readonly settings?: Readonly<Record<string, string | number>> | undefined
}

/** A port for ZooKeeper clients with TLS. It refuses other clients. */
export interface SecurePortOptions extends TlsCredentials {
  /** The port, from 0 to 65,535; usually 2281. With 0 the system picks a port; `status()` shows it. */
  readonly port: number
  /** The address to listen on. Default: `zookeeper.host`. */
  readonly host?: string | undefined
  /**
   * Whether clients have a certificate that `ca` has signed. `need`: they must. `want`: they can. `none`: they
   * are not asked. The subject of the certificate becomes an identity with the scheme `x509`. Default:
   * `need` if `ca` is given, otherwise `none`.
   */
  readonly clientAuth?: 'need' | 'want' | 'none' | undefined
}

/** The checked option, with all defaults. */
export interface ZooKeeperPort {
  readonly plain: ListenPlace | null
  readonly secure: ListenPlace | null
  readonly maxClientCnxns: number
  readonly maxConnectionsPerSecond: number
  readonly words: readonly string[]
  readonly minSessionTimeoutMs: number
  readonly maxSessionTimeoutMs: number
  readonly access: ClientAccess
  /** A warning, if other machines can use a port without authentication. */
  readonly exposure: string | undefined
  readonly reconfigEnabled: boolean
  readonly readOnlyMode: boolean
  readonly settings: Readonly<Record<string, string | number>>
}

const maxClients = 1_000_000

const keys = [
  'port',
  'host',
  'secure',
  'maxClientCnxns',
  'maxConnectionsPerSecond',
  'fourLetterWords',
  'minSessionTimeoutMs',
  'maxSessionTimeoutMs',
  ...accessKeys,
  'reconfigEnabled',
  'readOnlyMode',
  'settings',
]

/** Checks the option `zookeeper`. Throws `BAD_OPTION`. */
export function zooKeeperOption(given: unknown, timing: Timing): ZooKeeperPort | null {
  return given === undefined ? null : checkedPort(given, timing)
}

function checkedPort(given: unknown, timing: Timing): ZooKeeperPort {
  const bag = requireBag(given, 'option zookeeper')
  refuseUnknownKeys(bag, keys, 'zookeeper.')
  const host = placeOption(bag['host'], 'zookeeper.host', '127.0.0.1')
  const { port, secure } = bag
  const isPlain = port !== undefined || secure === undefined
  const places = {
    plain: isPlain ? { host, port: portOption(port, 'zookeeper.port', 0), tls: null } : null,
    secure: secure === undefined ? null : secureOption(secure, host),
  }
  const access = accessOption(bag, places)
  const exposure = exposureOf(places, access)
  if (exposure !== undefined && bag['requireAuth'] === undefined) {
    throw new CoordinationError(
      'BAD_OPTION',
      `option zookeeper.requireAuth is missing, so ${exposure}. Set it to true, or to false on a network that you trust (docs/zookeeper/sasl-and-acls.md)`,
    )
  }
  return {
    ...places,
    access,
    exposure,
    maxClientCnxns: countOption(bag, 'maxClientCnxns', {
      missing: defaultEndpointLimits.maxAddressConnections,
      what: 'the maximum number of connections from one address, 0 for no limit',
    }),
    maxConnectionsPerSecond: countOption(bag, 'maxConnectionsPerSecond', {
      missing: defaultEndpointLimits.maxConnectionsPerSecond,
      what: 'the maximum number of new connections in a second, 0 for no limit',
    }),
    words: wordsOption(bag['fourLetterWords']),
    ...timeoutsOption(bag, timing),
    reconfigEnabled: flagOption(bag['reconfigEnabled'], 'zookeeper.reconfigEnabled'),
    readOnlyMode:
      bag['readOnlyMode'] === undefined ||
      flagOption(bag['readOnlyMode'], 'zookeeper.readOnlyMode'),
    settings: settingsOption(bag['settings']),
  }
}

/** Returns the settings for a peer without the option `zookeeper`. It serves only clients on this machine. */
export function withoutPorts(timing: Timing): ZooKeeperPort {
  return { ...checkedPort({ port: 0 }, timing), plain: null }
}

function placeOption(value: unknown, key: string, missing: string): string {
  return value === undefined ? missing : hostOption(value, key)
}

function secureOption(given: unknown, host: string): ListenPlace {
  const key = 'zookeeper.secure'
  const bag = requireBag(given, `option ${key}`)
  refuseUnknownKeys(bag, ['port', 'host', 'clientAuth', ...credentialKeys], `${key}.`)
  const credentials = credentialsOption(bag, key)
  const hasAuthority = credentials.ca !== undefined
  const auth = wordOption(bag['clientAuth'], `${key}.clientAuth`, ['need', 'want', 'none'])
  if (auth !== undefined && auth !== 'none' && !hasAuthority) {
    const hint =
      "pass the authority that signs the clients' certificates as ca, or clientAuth: 'none'"
    throw badOption(`${key}.clientAuth`, auth, hint)
  }
  return {
    host: placeOption(bag['host'], `${key}.host`, host),
    port: portOption(bag['port'], `${key}.port`, 0),
    tls: { credentials, clientAuth: auth ?? (hasAuthority ? 'need' : 'none') },
  }
}

function countOption(
  bag: Bag,
  key: string,
  { missing, what }: { readonly missing: number; readonly what: string },
): number {
  const value = bag[key]
  if (value === undefined) return missing
  return integerOption(value, `zookeeper.${key}`, { min: 0, max: maxClients, what })
}

function timeoutsOption(
  bag: Bag,
  timing: Timing,
): Pick<ZooKeeperPort, 'minSessionTimeoutMs' | 'maxSessionTimeoutMs'> {
  const least = minSessionTimeoutMs(timing)
  const timeout = (key: string, min: number, missing: number): number => {
    const what = 'a session timeout in ms'
    const value = bag[key]
    if (value === undefined) return missing
    return integerOption(value, `zookeeper.${key}`, { min, max: maxSessionTimeoutMs, what })
  }
  const min = timeout('minSessionTimeoutMs', least, least)
  return {
    minSessionTimeoutMs: min,
    maxSessionTimeoutMs: timeout('maxSessionTimeoutMs', min, maxSessionTimeoutMs),
  }
}

function wordsOption(value: unknown): readonly string[] {
  if (value === undefined) return ['srvr', 'isro']
  const isWord = (word: unknown): word is string => fourLetterWords.some((one) => one === word)
  if (Array.isArray(value)) {
    if (value.includes('*')) return fourLetterWords
    if (value.every(isWord)) return value
  }
  const hint = `expected any of ${fourLetterWords.map((word) => show(word)).join(', ')}, or ['*']`
  throw badOption('zookeeper.fourLetterWords', value, hint)
}

function settingsOption(value: unknown): Readonly<Record<string, string | number>> {
  if (value === undefined) return {}
  const bag = requireBag(value, 'option zookeeper.settings')
  const settings: Record<string, string | number> = {}
  for (const [key, one] of Object.entries(bag)) {
    if (typeof one === 'number' || (typeof one === 'string' && !/[\r\n]/.test(one))) {
      settings[key] = one
    } else
      throw badOption(
        `zookeeper.settings.${key}`,
        one,
        'expected a number, or a string of one line',
      )
  }
  return settings
}

/** The ports for ZooKeeper clients. */
export interface ZooKeeperPorts {
  /** The port without TLS, if there is one. */
  readonly port: number | undefined
  /** The port with TLS, if there is one. */
  readonly securePort: number | undefined
  /** A warning, if other machines can use a port without authentication: see the option `requireAuth`. */
  readonly exposure?: string | undefined
}
