/** Checks the options of `open`, before anything is opened, and fills in the defaults. */
import { resolve } from 'node:path'
import { TextEncoder } from 'node:util'
import {
  CoordinationError,
  defaultLimits,
  defaultTiming,
  isBytes,
  type Limits,
  type Member,
  type PeerId,
  type Timing,
} from '@conclave/core/internal'
import type { Bytes, Call } from '@conclave/core'
import type { PeerTls } from '@conclave/net'
import {
  badOption,
  checkCall,
  flagOption,
  hostOption,
  integerOption,
  portOption,
  refuseUnknownKeys,
  requireBag,
  wordOption,
  type Bag,
} from '@conclave/runtime'
import { warnOfWait, type WaitHandler } from '../platform/wait-reports.ts'
import {
  ensembleOption,
  isWildcard,
  peerIdOption,
  type EnsembleMember,
  type ListedMember,
} from './member-options.ts'
import { minEpochOption } from './min-token.ts'
import { maxSessionTimeoutMs, minSessionTimeoutMs } from './session-options.ts'
import { sendableLimitsOf } from './raised-limits.ts'
import { linkTlsOption, type LinkTlsOptions } from './tls-options.ts'
import { onWaitOption } from './wait-options.ts'
import { zooKeeperOption, type ZooKeeperOptions, type ZooKeeperPort } from './zookeeper-options.ts'

/** Options of `open`. */
export interface OpenOptions extends Call {
  /** The id of this peer, as `ensemble` lists it; from 1 to 255. */
  readonly id: number
  /** The directory for this peer's data. It is created if missing. Two peers cannot share one. */
  readonly dir: string
  /**
   * All peers of the ensemble, the same list on every peer. Use an odd number of voters: four tolerate one
   * failure, like three. With `'standalone'` there is one peer, no network, and no second copy of the data.
   */
  readonly ensemble: 'standalone' | readonly EnsembleMember[]
  /**
   * A secret that all peers of the ensemble share, such as 32 random bytes. Peers on different machines need
   * it, or `tls`. A peer with a list knows each secret in it: use one to change the secret. Default: none.
   */
  readonly secret?: Bytes | readonly Bytes[] | undefined
  /** Encrypts all links between peers. Every peer of the ensemble needs it, or none. Default: no TLS. */
  readonly tls?: LinkTlsOptions | undefined
  /**
   * Allows peers on different machines without `secret` and `tls`. Then anyone who reaches their ports can
   * change all data. Default: false.
   */
  readonly insecure?: boolean | undefined
  /**
   * The address to listen on, if it is not the one in `ensemble`: behind a NAT, or for all interfaces.
   * Default: the address in `ensemble`.
   */
  readonly listen?:
    | {
        /** The host name or IP address to listen on. Default: the host in `ensemble`. */
        readonly host?: string | undefined
        /** From 1 to 65,535. Default: the port in `ensemble`. */
        readonly port?: number | undefined
      }
    | undefined
  /**
   * Where the peer runs. `worker`: in its own thread, so that it keeps running while the application blocks
   * the event loop. `inline`: on the application's event loop, which makes calls faster. Default: `worker`.
   */
  readonly thread?: 'worker' | 'inline' | undefined
  /**
   * What happens to sessions while the application blocks the event loop. `expire`: they expire after their
   * timeout. `keep`: they live as long as the peer; not for an inline peer. Default: `expire`.
   */
  readonly onAppStall?: 'expire' | 'keep' | undefined
  /**
   * Receives a sentence that says why a call of this peer waits, such as `ready()` or `session()`: after 5 s, and then
   * once for each new reason. Default: a warning of the process, with the code `CONCLAVE_WAITING`.
   */
  readonly onWait?: ((message: string) => void) | undefined
  /** Opens a port for ZooKeeper clients. Default: no port. */
  readonly zookeeper?: ZooKeeperOptions | undefined
  /**
   * For an ensemble that replaces another one: the highest fencing token that your database has stored, as a bigint, a
   * number or decimal text. All new tokens are above it. Give it to every peer; it can stay in the options. Default: 0.
   */
  readonly minToken?: bigint | number | string | undefined
  /** Timeouts between peers. Keep the defaults unless you have measured a need. Default: those of `Timing`. */
  readonly timing?: Partial<Timing> | undefined
  /** Maximum sizes and counts. Keep the defaults unless you have measured a need. Default: those of `Limits`. */
  readonly limits?: Partial<Limits> | undefined
}

/** The checked options, with all defaults. */
export interface PeerOptions {
  readonly id: PeerId
  readonly dir: string
  readonly members: readonly Member[]
  /** `null` for a standalone peer, which has no network. */
  readonly network: NetworkOptions | null
  readonly thread: 'worker' | 'inline'
  readonly timing: Timing
  readonly limits: Limits
  /** `null` without a port for ZooKeeper clients. */
  readonly zookeeper: ZooKeeperPort | null
  /** `null` if only calls with their own handler report why they wait. */
  readonly onWait: WaitHandler | null
  /** The lowest epoch for `minToken`; 0 without it. */
  readonly minEpoch: number
  readonly call: Call
}

export interface NetworkOptions {
  readonly listen: { readonly host: string; readonly port: number }
  /** The listed addresses of all peers, including this one. */
  readonly addresses: readonly {
    readonly id: PeerId
    readonly host: string
    readonly port: number
  }[]
  /** `null` only on loopback, with `tls`, or when `insecure` says so. */
  readonly secret: readonly Uint8Array[] | null
  /** `null` for links without encryption. */
  readonly tls: PeerTls | null
  readonly insecure: boolean
}

/** Longer than usual: a busy application delays the peer on its event loop. */
const inlineTiming: Timing = { ...defaultTiming, silentPeerMs: 3_000 }

const openKeys = [
  'id',
  'dir',
  'ensemble',
  'secret',
  'tls',
  'insecure',
  'listen',
  'thread',
  'onAppStall',
  'onWait',
  'zookeeper',
  'minToken',
  'timing',
  'limits',
  'signal',
  'timeoutMs',
]

/** Checks the options of `open`. Throws `BAD_OPTION` for the first invalid one. */
export function resolveOptions(given: unknown): PeerOptions {
  const bag = requireBag(given, 'the argument of open()')
  refuseUnknownKeys(bag, openKeys)
  checkCall(bag)
  const options = bag as { readonly [K in keyof OpenOptions]: unknown }
  const id = peerIdOption(options.id, 'id')
  const dir = dirOption(options.dir)
  const thread = threadOption(bag)
  const timing = timingOption(options.timing, thread === 'inline' ? inlineTiming : defaultTiming)
  const limits = limitsOption(options.limits)
  const zookeeper = zooKeeperOption(options.zookeeper, timing)
  const onWait = onWaitOption(options.onWait) ?? warnOfWait
  const minEpoch = minEpochOption(options.minToken)
  const rest = { thread, timing, limits, zookeeper, onWait, minEpoch, call: given as Call }
  if (options.ensemble === 'standalone') {
    refuseNetworkOptions(bag)
    return { id, dir, members: [{ id, role: 'voter' }], network: null, ...rest }
  }
  const listed = ensembleOption(options.ensemble, id)
  const self = listed.find((member) => member.id === id)
  if (self === undefined) {
    const ids = listed.map((member) => member.id).join(', ')
    throw badOption('id', id, `ensemble lists only the ids ${ids}; add it there, or correct id`)
  }
  const members = [...listed].sort((a, b) => a.id - b.id)
  const network = networkOptions(bag, listed, self)
  // A peer that lists only itself sends its writes to nobody, like a standalone one.
  const sendable = members.length === 1 ? limits : sendableLimitsOf(limits)
  return { id, dir, members, network, ...rest, limits: sendable }
}

/** Checks options that have only `signal` and `timeoutMs`. */
export function resolveCall(given: unknown): Call {
  if (given === undefined) return {}
  const bag = requireBag(given, 'the last argument')
  refuseUnknownKeys(bag, ['signal', 'timeoutMs'])
  checkCall(bag)
  return given as Call
}

/** Checks the path of a data directory, and returns it as an absolute one. */
export function dirOption(value: unknown): string {
  if (typeof value === 'string' && value !== '' && !value.includes('\0')) return resolve(value)
  throw badOption('dir', value, 'expected the path of a directory for this peer only')
}

function threadOption(bag: Bag): 'worker' | 'inline' {
  const thread = wordOption(bag['thread'], 'thread', ['worker', 'inline']) ?? 'worker'
  const onAppStall = wordOption(bag['onAppStall'], 'onAppStall', ['expire', 'keep'])
  if (thread === 'inline' && onAppStall === 'keep') {
    const hint =
      "an inline peer stops while the event loop is blocked: leave thread out, or pass 'expire'"
    throw badOption('onAppStall', onAppStall, hint)
  }
  return thread
}

/** Refuses network options of a standalone peer, which has no network. */
function refuseNetworkOptions(bag: Bag): void {
  for (const key of ['listen', 'secret', 'tls', 'insecure']) {
    if (bag[key] === undefined) continue
    throw new CoordinationError(
      'BAD_OPTION',
      `option ${key} is given, but ensemble is 'standalone', which has no network: leave ${key} out, or list the peers in ensemble`,
    )
  }
}

function networkOptions(
  bag: Bag,
  listed: readonly ListedMember[],
  self: ListedMember,
): NetworkOptions {
  const listen = listenOption(bag['listen'], self)
  const secret = secretOption(bag['secret'])
  const tls = bag['tls'] === undefined ? null : linkTlsOption(bag['tls'])
  const insecure = flagOption(bag['insecure'], 'insecure')
  const addresses = listed.map(({ id, address }) => ({ id, ...address }))
  const network = { listen, addresses, secret, tls, insecure }
  refuseExposure(network, listed)
  return network
}

/**
 * Throws `BAD_OPTION` if peers on other machines could connect without a secret, a certificate, or the
 * application's word that this is intended. A member at a wildcard address is on no other machine that
 * this peer could reach; that peer checks where it listens itself.
 */
export function refuseExposure(
  { listen, secret, tls, insecure }: NetworkOptions,
  places: readonly { readonly address?: { readonly host: string } }[],
): void {
  const hosts = places.flatMap(({ address }) => (address === undefined ? [] : [address.host]))
  const reached = [...hosts.filter((host) => !isWildcard(host)), listen.host]
  const exposed = reached.find((host) => !isLoopback(host))
  if (secret !== null || tls !== null || exposed === undefined || insecure) return
  throw new CoordinationError(
    'BAD_OPTION',
    `option secret is missing, but other machines can reach ${exposed}: give every peer the same secret, or use tls, or pass insecure: true on a private network`,
  )
}

function listenOption(
  value: unknown,
  self: ListedMember,
): { readonly host: string; readonly port: number } {
  const { host, port } = self.address
  if (value === undefined) return { host, port }
  const bag = requireBag(value, 'option listen')
  refuseUnknownKeys(bag, ['host', 'port'], 'listen.')
  return {
    host: bag['host'] === undefined ? host : hostOption(bag['host'], 'listen.host'),
    port: bag['port'] === undefined ? port : portOption(bag['port'], 'listen.port'),
  }
}

/** Checks the secret. Errors do not show its value: they end up in logs. */
function secretOption(value: unknown): readonly Uint8Array[] | null {
  if (value === undefined) return null
  if (Array.isArray(value) && value.length > 0) return value.map(secretBytes)
  return [secretBytes(value)]
}

function secretBytes(value: unknown): Uint8Array {
  if (typeof value === 'string' && value !== '') return new TextEncoder().encode(value)
  if (isBytes(value) && value.length > 0) return Uint8Array.from(value)
  throw new CoordinationError(
    'BAD_OPTION',
    'option secret is empty, or of another type: give every peer the same string or Uint8Array',
  )
}

/** Returns true if only this machine can reach the address. */
function isLoopback(host: string): boolean {
  return (
    host.toLowerCase() === 'localhost' ||
    /^(::ffff:)?127\.\d{1,3}\.\d{1,3}\.\d{1,3}$/i.test(host) ||
    /^(0{0,4}:){1,7}0{0,3}1$/.test(host)
  )
}

function timingOption(value: unknown, missing: Timing): Timing {
  const timing = { ...missing, ...numbersOption(value, 'timing', Object.keys(missing)) }
  const { heartbeatMs, silentPeerMs, electionSettleMs } = timing
  if (silentPeerMs < 3 * heartbeatMs) {
    const hint = `expected at least three times heartbeatMs, which is ${String(heartbeatMs)}`
    throw badOption('timing.silentPeerMs', silentPeerMs, hint)
  }
  if (electionSettleMs >= silentPeerMs) {
    const hint = `expected less than silentPeerMs, which is ${String(silentPeerMs)}`
    throw badOption('timing.electionSettleMs', electionSettleMs, hint)
  }
  if (minSessionTimeoutMs(timing) > maxSessionTimeoutMs) {
    const hint = `expected at most ${String(maxSessionTimeoutMs / 3)}: session timeouts are at least three times as long, and at most ${String(maxSessionTimeoutMs)}`
    throw badOption('timing.silentPeerMs', silentPeerMs, hint)
  }
  return timing
}

function limitsOption(value: unknown): Limits {
  const limits = { ...defaultLimits, ...numbersOption(value, 'limits', Object.keys(defaultLimits)) }
  if (limits.maxCounter > defaultLimits.maxCounter) {
    const hint = `expected at most ${String(defaultLimits.maxCounter)}, the largest counter of a zxid`
    throw badOption('limits.maxCounter', limits.maxCounter, hint)
  }
  return limits
}

/** Checks options that are all positive integers. */
function numbersOption(
  value: unknown,
  key: string,
  known: readonly string[],
): Readonly<Record<string, number>> {
  if (value === undefined) return {}
  const bag = requireBag(value, `option ${key}`)
  refuseUnknownKeys(bag, known, `${key}.`)
  const numbers: Record<string, number> = {}
  for (const name of known) {
    if (bag[name] === undefined) continue
    numbers[name] = integerOption(bag[name], `${key}.${name}`, {
      min: 1,
      max: Number.MAX_SAFE_INTEGER,
      what: 'a limit',
    })
  }
  return numbers
}
