/** Checks the options of `connect`, and fills in the defaults. */
import { defaultLimits } from '@conclave/core/internal'
import type { Bytes } from '@conclave/core'
import { Chroot, defaultClientLimits, type Credentials, type SaslLogin } from '@conclave/zookeeper'
import type { ConnectionOptions } from 'node:tls'
import {
  badOption,
  badSecretOption,
  checkCall,
  durationOption,
  integerOption,
  refuseUnknownKeys,
  requireBag,
} from '@conclave/runtime'
import { requireSockets } from '../../platform/restrictions.ts'
import type { JaasFile } from '../../options/jaas-file.ts'
import { saslLoginOption, type SaslCredentials } from '../../options/sasl-options.ts'
import { clientTlsOption } from '../../options/tls-options.ts'
import { refuseWeakDigests } from '../../options/weak-credentials.ts'
import { onWaitOption, type WaitOptions } from '../../options/wait-options.ts'
import { warnOfWait, type WaitHandler } from '../../platform/wait-reports.ts'
import { digestOf, credentialBytes } from '../session-credentials.ts'
import { parseConnectString, type Ensemble } from './connect-string.ts'

/** Options of `connect`. */
export interface ConnectOptions extends WaitOptions {
  /**
   * Time without a heartbeat until the session expires, in ms; from 1 to 2,147,483,647. The servers can grant
   * another time: see `session.timeoutMs`. Default: 10,000.
   */
  readonly sessionTimeoutMs?: number | undefined
  /**
   * How long the owner of a lock gets to stop its work, in ms: `certain()` and the signals of locks abort this much
   * earlier than safety requires. Capped at a fifth of the granted session timeout. Default: 0.
   */
  readonly graceMs?: number | undefined
  /** Identities of the session, for ACLs that name them. Default: none. */
  readonly auth?:
    | readonly {
        /** The scheme, such as `digest`. */
        readonly scheme: string
        /** The credentials; for `digest`, `user:password`. */
        readonly proof: Bytes
      }[]
    | undefined
  /**
   * The user with which each connection authenticates by SASL (DIGEST-MD5), or the JAAS file that names it. Default: no
   * SASL.
   */
  readonly sasl?: SaslCredentials | JaasFile | undefined
  /** Connects with TLS: `true`, or options of `tls.connect` in `node:tls`. Default: no TLS. */
  readonly tls?: true | ConnectionOptions | undefined
  /**
   * Maximum size of a request, in bytes; from 1,024 to 1,073,741,824. Use the value of the servers'
   * `jute.maxbuffer`. Default: 1,048,575, as in ZooKeeper.
   */
  readonly maxFrameBytes?: number | undefined
}

/** The servers and the checked options, with all defaults. */
export interface ResolvedConnect extends Ensemble {
  readonly sessionTimeoutMs: number
  readonly graceMs: number
  readonly proofs: readonly Credentials[]
  readonly sasl: SaslLogin | undefined
  readonly tls: ConnectionOptions | undefined
  readonly maxFrameBytes: number
  /** Maximum backoff between two attempts to connect. */
  readonly maxBackoffMs: number
  readonly onWait: WaitHandler
}

/** The maximum backoff for a local socket: a retry is cheap, and the peer can be back at any moment. */
const maxLocalBackoffMs = 50
/** The same after a replica has let the client in, and then closed the connection. */
const maxFoundBackoffMs = 1_000
const defaultSessionTimeoutMs = 10_000
const maxSessionTimeoutMs = 2 ** 31 - 1
const leastFrameBytes = 1_024
const mostFrameBytes = 2 ** 30

/**
 * Checks the arguments of `connect`. Throws `BAD_OPTION`, or `BAD_ARGUMENT` for invalid
 * credentials.
 */
export function resolveConnect(servers: unknown, options: unknown): ResolvedConnect {
  return resolve(options, () => parseConnectString(servers))
}

/** The same for a client that finds the replicas of a service by itself. */
export function resolveFound(options: unknown): ResolvedConnect {
  const resolved = resolve(options, () => ({ servers: [], chroot: new Chroot('/') }))
  if (resolved.tls === undefined) return { ...resolved, maxBackoffMs: maxFoundBackoffMs }
  const advice = "it is for a port for ZooKeeper clients; pass the replicas' tls beside ensemble"
  throw badSecretOption('tls', resolved.tls, advice)
}

function resolve(options: unknown, ensembleOf: () => Ensemble): ResolvedConnect {
  requireSockets()
  const bag = options === undefined ? {} : requireBag(options, 'the second argument of connect()')
  const known = [
    'sessionTimeoutMs',
    'graceMs',
    'auth',
    'sasl',
    'tls',
    'maxFrameBytes',
    'signal',
    'timeoutMs',
    'onWait',
  ]
  refuseUnknownKeys(bag, known)
  checkCall(bag)
  const { sessionTimeoutMs, graceMs = 0, maxFrameBytes } = bag
  const ensemble = ensembleOf()
  const isLocal = ensemble.servers.some((server) => 'name' in server)
  if (isLocal && bag['tls'] !== undefined) {
    throw badSecretOption('tls', bag['tls'], 'leave it out: the bytes do not leave this machine')
  }
  return {
    ...ensemble,
    maxBackoffMs: isLocal ? maxLocalBackoffMs : defaultClientLimits.maxBackoffMs,
    sessionTimeoutMs:
      sessionTimeoutMs === undefined
        ? defaultSessionTimeoutMs
        : durationOption(sessionTimeoutMs, 'sessionTimeoutMs', 1, maxSessionTimeoutMs),
    graceMs: durationOption(graceMs, 'graceMs', 0, maxSessionTimeoutMs),
    onWait: onWaitOption(bag['onWait']) ?? warnOfWait,
    proofs: authOption(bag['auth']),
    sasl: saslLoginOption(bag['sasl']),
    tls: tlsOption(bag['tls']),
    maxFrameBytes:
      maxFrameBytes === undefined
        ? defaultClientLimits.maxFrameBytes
        : integerOption(maxFrameBytes, 'maxFrameBytes', {
            min: leastFrameBytes,
            max: mostFrameBytes,
            what: 'bytes',
          }),
  }
}

/** Checks the option `auth`. Throws `BAD_OPTION` and `BAD_ARGUMENT`. */
export function authOption(value: unknown): readonly Credentials[] {
  if (value === undefined) return []
  if (!Array.isArray(value))
    throw badSecretOption('auth', value, 'expected an array of { scheme, proof }')
  const credentials = value.map((one: unknown) => {
    const bag = requireBag(one, 'an item of option auth')
    refuseUnknownKeys(bag, ['scheme', 'proof'], 'auth.')
    const { scheme, proof } = bag
    if (typeof scheme !== 'string' || scheme === '') {
      throw badOption('auth.scheme', scheme, "expected a scheme, like 'digest'")
    }
    const bytes = credentialBytes(proof, defaultLimits.maxProofBytes)
    if (scheme === 'digest') digestOf(bytes)
    return { scheme, proof: bytes }
  })
  refuseWeakDigests(
    credentials.flatMap(({ scheme, proof }) => (scheme === 'digest' ? [proof] : [])),
  )
  return credentials
}

function tlsOption(value: unknown): ConnectionOptions | undefined {
  if (value === undefined) return undefined
  if (value === true) return {}
  if (typeof value === 'object' && value !== null) return clientTlsOption(value)
  throw badSecretOption('tls', value, 'expected true or options of tls.connect, or leave it out')
}
