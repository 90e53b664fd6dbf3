/** Checks the options of `open`, before anything is opened, and fills in the defaults. */
import { createHmac } from 'node:crypto'
import { resolve } from 'node:path'
import {
  defaultLimits,
  defaultMaxSilentPeerMs,
  defaultTiming,
  type Limits,
  type Member,
  type PeerId,
  type Timing,
} from '@conclave/core/internal'
import type { Bytes, Call } from '@conclave/core'
import {
  badOption,
  badSecretOption,
  checkCall,
  checkCallOptions,
  integerOption,
  refuseUnknownKeys,
  requireBag,
  wordOption,
  type Bag,
} from '@conclave/runtime'
import type { ArchiveLocation } from '../archive/url/archive-options.ts'
import type { EnsembleTable } from '../archive/url/postgres-options.ts'
import type { AskPassword, DatabaseLogin } from '../archive/url/database-password.ts'
import { isPostgresUrl } from '../archive/url/postgres-url.ts'
import { warnOfWait, type WaitHandler } from '../platform/wait-reports.ts'
import { withoutEnsemble } from './development.ts'
import {
  backupOption,
  discoveryOption,
  requireLastingData,
  usesDiscovery,
  type Discovery,
  type EnsembleDiscovery,
} from './discovery-options.ts'
import { ensembleOption, peerIdOption, type EnsembleMember } from './member-options.ts'
import {
  discoveredNetwork,
  ignoredSecretsIn,
  listedNetwork,
  refuseNetworkOptions,
  type NetworkOptions,
} from './network-options.ts'
import { minEpochOption } from './min-token.ts'
import { maxSessionTimeoutMs, minSessionTimeoutMs } from './session-options.ts'
import { sendableLimitsOf } from './raised-limits.ts'
import type { LinkTlsOptions } from './tls-options.ts'
import { onWaitOption } from './wait-options.ts'
import { zooKeeperOption, type ZooKeeperOptions, type ZooKeeperPort } from './zookeeper-options.ts'

/** Options of `open`, for a peer with an id. Identical replicas use `ReplicaOptions`. */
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
   * A secret that all peers of the ensemble share, such as 32 random bytes. It authenticates and encrypts their connections.
   * Peers on different machines need `tls`, or a secret of at least 16 bytes that is no placeholder. A peer accepts each secret in a list: use a list to rotate the secret. A standalone peer ignores it.
   * Default: none.
   */
  readonly secret?: Bytes | readonly Bytes[] | undefined
  /** Protects the links between peers with your own certificates. Set it on all peers or on none. Default: none; the secret encrypts. */
  readonly tls?: LinkTlsOptions | undefined
  /**
   * Allows peers on different machines without `secret` and `tls`. Then anyone who reaches their ports can
   * change all data. Default: false.
   */
  readonly insecure?: boolean | undefined
  /**
   * The address to listen on, if it is not the one in `ensemble`: behind a NAT, or for all interfaces. Default: the
   * address in `ensemble`; with discovery, unless `ensemble.address` is set, all interfaces and the discovered port.
   * With shared storage as the ensemble, that is 7000, or a free port if 7000 is in use.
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
  /**
   * Keeps the data in shared storage, from which empty replicas restore it by themselves:
   * `'s3://bucket/shop'`, `'gs://bucket/shop'`, `'az://account/container/shop'`, `'postgres://user:password@host/shop'` or
   * `'file:///mnt/backups/shop'`. Give it to every replica. An empty string means none. Default: the shared storage in
   * `ensemble`, if that names one; otherwise none.
   */
  readonly backup?: string | undefined
  /**
   * Returns the current password for a `postgres://` URL in `ensemble` or `backup`, such as an IAM token. It is called for each new
   * connection, and ignored without such a URL. If it fails or takes more than 1 s, its previous result is tried.
   * Default: the file in the URL's `conclave.passwordFile`, or else the URL's password, or else `PGPASSWORD`.
   */
  readonly databasePassword?: ((login: DatabaseLogin) => string | PromiseLike<string>) | undefined
  /** Opens a port for ZooKeeper clients. Default: no port. */
  readonly zookeeper?: ZooKeeperOptions | undefined
  /**
   * For an ensemble that replaces another one: the highest fencing token that your database has stored, as a bigint, a
   * number or decimal text. All new tokens are above it. Give it to every peer; it can stay in the options. Default: 0.
   */
  readonly minToken?: bigint | number | string | undefined
  /**
   * The memory that this replica's container or machine has, in bytes; at least 64 MiB. Writes that would outgrow it are
   * refused. Set it where the container has no limit of its own, as on ECS or Fly.io. Default: the container's limit.
   */
  readonly maxMemoryBytes?: number | undefined
  /** Timeouts between peers. Keep the defaults unless you have measured a need. Default: those of `Timing`. */
  readonly timing?: Partial<Timing> | undefined
  /** Maximum sizes and counts. Keep the defaults unless you have measured a need. Default: those of `Limits`. */
  readonly limits?: Partial<Limits> | undefined
}

/** Options of `open`, for identical replicas: those of `OpenOptions` without an id. */
export interface ReplicaOptions extends Omit<OpenOptions, 'id' | 'ensemble'> {
  /** Leave it out: the ensemble gives out the ids. Default: 1 for a standalone peer. */
  readonly id?: undefined
  /**
   * How the replicas find each other: an `EnsembleDiscovery`, or just the value of its `discover`, such as
   * `'s3://bucket/shop'`, `'postgres://user:password@host/shop'` or `'dns://shop.internal:7000?volumes=true'`. They form an ensemble and
   * replace its members by themselves. Pass `'standalone'` for a single peer without a network.
   */
  readonly ensemble: string | readonly string[] | EnsembleDiscovery
}

/** The checked options, with all defaults. */
export interface PeerOptions {
  /** The server id. With discovery it is 0, and `members` is empty. */
  readonly id: PeerId
  readonly dir: string
  /** True if `join` or an adapter got no `ensemble`, which only happens in development. */
  readonly lacksEnsemble: boolean
  readonly discovery: Discovery | null
  readonly members: readonly Member[]
  /** `null` for a standalone peer, which has no network. */
  readonly network: NetworkOptions | null
  readonly thread: 'worker' | 'inline'
  readonly timing: Timing
  /** How far the failure timeout may grow. `undefined` if `timing.silentPeerMs` is given, which then stays fixed. */
  readonly maxSilentPeerMs: number | undefined
  readonly limits: Limits
  /** The names of the limits that the application has set. Measurements of memory and disk do not replace these. */
  readonly givenLimits: readonly string[]
  readonly maxMemoryBytes: number | undefined
  /** The option `backup`. */
  readonly archive: ArchiveLocation | null
  /** The option `secret` of a standalone peer. It only shows that the peer belongs to the ensemble in its archive. */
  readonly ignoredSecrets?: readonly Uint8Array[] | undefined
  /** `null` without a port for ZooKeeper clients. */
  readonly zookeeper: ZooKeeperPort | null
  /** `null` if only calls with their own handler report why they wait. */
  readonly onWait: WaitHandler | null
  /** The lowest epoch for `minToken`; 0 without it. */
  readonly minEpoch: number
  readonly call: Call
  /** `Status.pausedSinceMs` of the run that has stopped to replace the store. */
  readonly pausedSinceMs?: number | undefined
}

/** An inline peer gets a longer failure timeout, because it shares the event loop with the application. */
const inlineTiming: Timing = { ...defaultTiming, silentPeerMs: 3_000 }

const openKeys = [
  'id',
  'dir',
  'ensemble',
  'replica',
  'secret',
  'tls',
  'insecure',
  'listen',
  'thread',
  'onAppStall',
  'onWait',
  'backup',
  'databasePassword',
  'zookeeper',
  'minToken',
  'maxMemoryBytes',
  'timing',
  'limits',
  'signal',
  'timeoutMs',
]

/** Checks the options of `open`. Throws `BAD_OPTION` for the first invalid one. */
export function resolveOptions(given: unknown): PeerOptions {
  const options = resolveSharedOptions(given)
  if (options.discovery !== null) requireLastingData(options.discovery)
  return options
}

/** Checks them as far as a client shares them with a replica. */
export function resolveSharedOptions(given: unknown): PeerOptions {
  const bag = requireBag(given, 'the argument of open()')
  const { replica = true } = bag
  if (replica !== true) {
    const hint =
      'a peer is always a replica; pass these options to join(), or as the source of an adapter'
    throw badOption('replica', replica, hint)
  }
  refuseUnknownKeys(bag, openKeys)
  checkCall(bag)
  const options = bag as { readonly [K in keyof OpenOptions]: unknown }
  const dir = dirOption(options.dir)
  const thread = threadOption(bag)
  const timing = timingOption(options.timing, thread === 'inline' ? inlineTiming : defaultTiming)
  const limits = limitsOption(options.limits)
  const zookeeper = zooKeeperOption(options.zookeeper, timing)
  const onWait = onWaitOption(options.onWait) ?? warnOfWait
  const minEpoch = minEpochOption(options.minToken)
  const isFixed = (options.timing as OpenOptions['timing'])?.silentPeerMs !== undefined
  const maxSilentPeerMs = isFixed ? undefined : defaultMaxSilentPeerMs
  const rest = {
    dir,
    lacksEnsemble: Reflect.get(bag, withoutEnsemble) === true,
    thread,
    timing,
    maxSilentPeerMs,
    limits,
    givenLimits: Object.keys(numbersOption(options.limits, 'limits', Object.keys(defaultLimits))),
    maxMemoryBytes: memoryOption(options.maxMemoryBytes),
    zookeeper,
    onWait,
    minEpoch,
    call: given as Call,
  }
  const membership = membershipOptions(bag)
  // A single-member ensemble replicates nothing, so the size limit of links does not apply.
  const sendable = membership.members.length === 1 ? limits : sendableLimitsOf(limits)
  const archive = backupOption(options.backup, membership.discovery)
  return withPassword(
    { ...rest, ...membership, archive, limits: sendable },
    options.databasePassword,
  )
}

/** Checks the option `databasePassword`, and adds it to the login of the database, if there is one. */
function withPassword(options: PeerOptions, given: unknown): PeerOptions {
  if (given === undefined) return options
  if (typeof given !== 'function') {
    const hint =
      'expected a function that returns the password; put a fixed one into the URL, or into PGPASSWORD'
    throw badSecretOption('databasePassword', given, hint)
  }
  const { archive: plain, discovery } = options
  if (plain?.place.type !== 'postgres') return options
  const login = { ...plain.place.login, askPassword: given as AskPassword }
  const archive = { ...plain, place: { ...plain.place, login } }
  if (discovery?.source.type !== 'registry') return { ...options, archive }
  const source = { ...discovery.source, location: archive }
  return { ...options, archive, discovery: { ...discovery, source } }
}

/** Returns the option `databasePassword`, if a database uses it. */
export function askPasswordOf({ archive }: PeerOptions): AskPassword | undefined {
  return archive?.place.type === 'postgres' ? archive.place.login.askPassword : undefined
}

/** Returns the table that the option `ensemble` names, if that is a database's URL. */
export function databaseOf({ discovery, network }: PeerOptions): EnsembleTable | undefined {
  const place = discovery?.source.type === 'registry' ? discovery.source.location.place : undefined
  if (place?.type !== 'postgres') return undefined
  const fingerprints = (network?.secret ?? []).map((secret) =>
    createHmac('sha256', secret).update('conclave outbox').digest('hex').slice(0, 16),
  )
  return { ...place, fingerprints }
}

/** Checks `id` and `ensemble`, and the options of the network that they need. */
function membershipOptions(
  bag: Bag,
): Pick<PeerOptions, 'id' | 'members' | 'discovery' | 'network' | 'ignoredSecrets'> {
  const { id: givenId, ensemble } = bag
  // With an id, an array is meant as a list of members.
  if (usesDiscovery(ensemble) && !(Array.isArray(ensemble) && givenId !== undefined)) {
    const discovery = discoveryOption(ensemble)
    if (givenId !== undefined) {
      throw badOption('id', givenId, 'with discovery the directory is the identity; leave id out')
    }
    return { id: 0, members: [], discovery, network: discoveredNetwork(bag, discovery) }
  }
  if (ensemble === 'standalone') {
    const id = givenId === undefined ? 1 : peerIdOption(givenId, 'id')
    refuseNetworkOptions(bag)
    return {
      id,
      members: [{ id, role: 'voter' }],
      discovery: null,
      network: null,
      ignoredSecrets: ignoredSecretsIn(bag),
    }
  }
  const listed = ensembleOption(ensemble, givenId)
  const id = peerIdOption(givenId, 'id')
  const self = listed.find((member) => member.id === id)
  if (self === undefined) {
    const ids = listed.map((member) => member.id).join(', ')
    throw badOption('id', id, `ensemble lists only the ids ${ids}; add it there, or correct id`)
  }
  const members = [...listed].sort((a, b) => a.id - b.id)
  return { id, members, discovery: null, network: listedNetwork(bag, listed, self) }
}

/** Returns true if closing the peer does more than stop it, so that only the last process that shares it may do so. */
export function hasDeparture({ discovery, archive }: PeerOptions): boolean {
  return discovery !== null || archive !== null
}

/** Checks options that have only `signal` and `timeoutMs`. */
export function resolveCall(given: unknown): Call {
  const { signal, timeoutMs }: Call = checkCallOptions(given)
  return { signal, timeoutMs }
}

/** Throws `BAD_OPTION` for a database's URL. An error of the file system would show its password. */
export function refuseDatabaseUrl(key: string, path: unknown, expected: string): void {
  if (isPostgresUrl(path)) throw badOption(key, path, `expected ${expected}, not a database's URL`)
}

/** Checks the path of a data directory, and returns it as an absolute one. */
export function dirOption(value: unknown): string {
  refuseDatabaseUrl('dir', value, 'the path of a directory')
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

function memoryOption(value: unknown): number | undefined {
  if (value === undefined) return undefined
  const range = { min: 64 * 2 ** 20, max: Number.MAX_SAFE_INTEGER, what: 'a size in bytes' }
  return integerOption(value, 'maxMemoryBytes', range)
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
