/** Checks the options of `ensemble()`, and makes the options of each peer from them. */
import { defaultVoterCount, type Limits, type Timing } from '@conclave/core/internal'
import {
  badOption,
  epochMsOf,
  flagOption,
  integerOption,
  isPointInTime,
  refuseUnknownKeys,
  requireBag,
  type PointInTime,
} from '@conclave/runtime'
import type { EnsembleDiscovery } from 'conclave'
import { resolveOptions, type PeerOptions } from 'conclave/internal-engine'
import { memoryBackup } from './memory-archive.ts'
import { defaultStartMs } from './virtual-time.ts'

/** Options of `ensemble`. */
export interface EnsembleOptions {
  /** Number of peers, from 1 to 9. Without `bucket` and `discovery`, all are voters, with the ids 1, 2 and so on. Default: 3. */
  readonly peers?: number | undefined
  /**
   * Makes the peers identical replicas whose `ensemble` is shared storage in memory. They recover by themselves, as in
   * production. Implies `discovery` and `backup`. Default: false, but true with `backup` and fewer peers than voters.
   */
  readonly bucket?: boolean | undefined
  /**
   * Makes the peers identical replicas with volumes that discover each other, with these options of `ensemble`. The test can then
   * `add` and `replace` replicas. Default: false.
   */
  readonly discovery?: boolean | Pick<EnsembleDiscovery, 'voters' | 'replaceAfterMs'> | undefined
  /** With `discovery`: gives the replicas the option `backup`, with shared storage in memory. See `replaceAll`. Default: false. */
  readonly backup?: boolean | undefined
  /**
   * The source of all randomness, an integer from 0. The same test with the same seed runs the same way.
   * Default: 1.
   */
  readonly seed?: number | undefined
  /**
   * What the wall clock shows at the start: a date, or ms since 1970. Default: 2023-11-14T22:13:20Z.
   */
  readonly startsAt?: PointInTime | number | undefined
  /**
   * Lets virtual time pass no faster than real time, for code that waits for a real database or timer while it has a lock.
   * Default: false.
   */
  readonly realTime?: boolean | undefined
  /** The option `timing` of `open`, for every peer. Default: those of `Timing`. */
  readonly timing?: Partial<Timing> | undefined
  /** The option `limits` of `open`, for every peer. Default: those of `Limits`. */
  readonly limits?: Partial<Limits> | undefined
}

/** The checked options of an ensemble. */
export interface EnsembleSettings {
  readonly seed: number
  readonly startMs: number
  readonly isRealTime: boolean
  readonly peers: readonly PeerOptions[]
  /** `ensemble()` waits until each peer reports this `failuresTolerated`. */
  readonly toleratedCount: number
}

/** The host of every peer. */
export const memoryHost = 'memory'

const maxPeers = 9
const startBounds = { min: 0, max: Date.UTC(10_000, 0), what: 'a Date, or ms since 1970' }

/** Checks the options of `ensemble()`. Throws `BAD_OPTION` for the first invalid one. */
export function resolveEnsembleOptions(given: EnsembleOptions = {}): EnsembleSettings {
  const bag = requireBag(given, 'the argument of ensemble()')
  refuseUnknownKeys(bag, [
    'peers',
    'bucket',
    'discovery',
    'backup',
    'seed',
    'startsAt',
    'realTime',
    'timing',
    'limits',
  ])
  const { peers = 3, seed = 1, timing, limits } = given
  const count = integerOption(peers, 'peers', {
    min: 1,
    max: maxPeers,
    what: 'the number of peers',
  })
  const replica = replicaOf(given, count)
  integerOption(seed, 'seed', { min: 0, max: Number.MAX_SAFE_INTEGER, what: 'a seed' })
  const ids = Array.from({ length: count }, (_, index) => index + 1)
  const ensemble = ids.map((id) => ({ id, host: memoryHost, port: id }))
  const { startsAt = defaultStartMs } = given
  return {
    seed,
    startMs: integerOption(
      isPointInTime(startsAt) ? epochMsOf(startsAt) : startsAt,
      'startsAt',
      startBounds,
    ),
    isRealTime: flagOption(given.realTime, 'realTime'),
    peers: ids.map((id) => replica ?? inMemory({ id, ensemble, timing, limits })),
    toleratedCount: toleratedCountOf(replica, count),
  }
}

/** The first replica of a bucket begins alone, so the others are ready shortly before they can continue without it. */
function toleratedCountOf(replica: PeerOptions | null, count: number): number {
  if (replica?.discovery?.source.type !== 'registry') return 0
  const voterCount = Math.min(count, replica.discovery.voters ?? defaultVoterCount)
  return voterCount === 2 ? 1 : Math.floor((voterCount - 1) / 2)
}

/** Returns the options that all `count` peers share as replicas, or `null` if the peers are listed. */
function replicaOf(given: EnsembleOptions, count: number): PeerOptions | null {
  const isBucket = flagOption(given.bucket, 'bucket')
  const { discovery = isBucket, timing, limits } = given
  const policy = typeof discovery === 'boolean' ? {} : requireBag(discovery, 'option discovery')
  refuseUnknownKeys(policy, ['voters', 'replaceAfterMs'], 'discovery.')
  const backup = flagOption(given.backup, 'backup') ? memoryBackup : undefined
  if (isBucket && (discovery === false || given.backup === false))
    throw badOption('bucket', true, 'it implies discovery and backup; leave those out')
  if (discovery === false) {
    if (backup === undefined) return null
    throw badOption('backup', true, 'it needs discovery: true')
  }
  const replica = replicaOptions(policy, { timing, limits, backup })
  const isFew = count < (replica.discovery?.voters ?? defaultVoterCount)
  // With enough peers, `backup` alone recovers no lost quorum: tests rely on an outage that lasts until they end it.
  if (isBucket || (isFew && backup !== undefined && given.bucket === undefined))
    return replicaOptions({ ...policy, discover: memoryBackup }, { timing, limits })
  return isFew
    ? replicaOptions({ ...policy, bootstrap: count }, { timing, limits, backup })
    : replica
}

/** Returns the options of a replica. `discover` is a placeholder: the test ensemble supplies the addresses. */
export function replicaOptions(
  policy: Partial<EnsembleDiscovery>,
  others: Pick<EnsembleOptions, 'timing' | 'limits'> & {
    readonly backup?: string | undefined
    readonly secret?: readonly string[] | undefined
  },
): PeerOptions {
  const source = policy.discover === undefined && { discover: () => [], volumes: true }
  return inMemory({ ensemble: { ...source, ...policy }, ...others })
}

function inMemory(options: object): PeerOptions {
  const resolved = resolveOptions({ dir: 'memory', insecure: true, ...options })
  // No reports of long waits: tests cause them on purpose. `TestEnsemble` warns of calls that never finish.
  return { ...resolved, thread: 'inline', onWait: null }
}
