/**
 * Recovery starts a new ensemble from the data of one survivor after the quorum is lost. This file has the steps that
 * are the same for a stopped and a running peer: probing the other replicas, and turning the store into the seed, the
 * first member of the new ensemble. The storage package rewrites the directory.
 */
import type { Zxid } from '@conclave/core'
import {
  CoordinationError,
  formatAddress,
  isOutdated,
  isWildcard,
  messageOf,
  recoveryRefusal,
  silentAnnouncement,
  type Announcement,
  type Configuration,
  type MemberAddress,
  type Replica,
  type Survivor,
} from '@conclave/core/internal'
import { Prober } from '@conclave/net'
import {
  CorruptionError,
  seedStore,
  type RestartNote,
  type SeedOfStore,
  type StoppedStore,
} from '@conclave/storage'
import { machineClock } from '@conclave/runtime'
import type { ArchiveLocation } from '../../archive/url/archive-options.ts'
import type { PeerOptions } from '../../options/options.ts'
import { newDirectoryId, systemEntropy } from '../../platform/entropy.ts'
import { openArchive } from '../../archive/open-archive.ts'

/** The result of `recover`. */
export interface Recovered {
  /** The id of the new ensemble. */
  readonly ensembleId: number
  /** The id of the previous ensemble. Its peers stop when they meet a peer of the new one. */
  readonly formerEnsembleId: number
  /** The survivor's last write. Later writes are lost, even if they were acknowledged. */
  readonly lastZxid: Zxid
  /** The number of sessions that were ended, with their ephemeral znodes and locks. */
  readonly sessionCount: number
  /** The addresses that did not answer, except the survivor's own. */
  readonly silent: readonly string[]
  /** The folder that has the previous files. Delete it when you no longer need them. */
  readonly keptIn: string
  /** True if the peer was running. It opens the new ensemble by itself. */
  readonly wasRunning?: boolean
}

/** The options of `seedFrom`. */
export interface Seeding {
  /** The lowest epoch that the new ensemble may begin with. */
  readonly minEpoch: number
  /** Returns the addresses that did not answer. Throws if the survivor must not be recovered. */
  readonly check: (survivor: Survivor) => Promise<readonly string[]> | readonly string[]
  /** Refuses a survivor whose data is older than that of this archive. */
  readonly archive?: ArchiveLocation | null
  /** The new ensemble's id and first epoch. Only an automatic recovery sets them. */
  readonly chosen?: SeedOfStore['chosen']
  /** Returns the notice for the operator, given the id of the new ensemble. */
  readonly restart?: (ensembleId: number) => RestartNote
}

/** Makes the store the seed of a new ensemble, and closes it. Rejects like `recover`. */
export async function seedFrom(store: StoppedStore, seeding: Seeding): Promise<Recovered> {
  try {
    const found = await store.readLog()
    const former = store.configurationIn(found)
    if (former === null) throw noData(store.path)
    const { currentEpoch: epoch, tail } = found.state
    const survivor = { configuration: former, id: store.peerIdIn(former), epoch, last: tail.last }
    const silent = await seeding.check(survivor)
    const state = await store.load(found)
    if (seeding.archive) await refuseOutdated(store.path, seeding.archive, state.replica, former)
    const { ensembleId, keptIn } = await seedStore(store, state, {
      former,
      directoryId: newDirectoryId(systemEntropy),
      minEpoch: seeding.minEpoch,
      chosen: seeding.chosen,
      restart: seeding.restart,
      clock: machineClock,
    })
    const lost = { lastZxid: tail.last, sessionCount: state.replica.sessions.size }
    return { ensembleId, formerEnsembleId: former.ensembleId, ...lost, silent, keptIn }
  } catch (error) {
    throw corruptionError(store.path, error)
  } finally {
    await store.close()
  }
}

/** An archive that does not answer is no obstacle: the operator may be recovering from its outage too. */
async function refuseOutdated(
  dir: string,
  location: ArchiveLocation,
  replica: Replica,
  former: Configuration,
): Promise<void> {
  const archive = openArchive(location)
  const reading = await archive
    .readHead()
    .then((one) => archive.withTail(one))
    .catch(() => null)
  archive.place.close()
  if (!reading?.head || !isOutdated(replica, former, reading.head)) return
  throw notRecovered(
    dir,
    `the data at ${location.label} is newer. Start all replicas on empty directories, so that they restore it; or use force`,
  )
}

/**
 * Probes the discovered replicas and the previous members, and returns the addresses that do not answer. Throws if an
 * answer shows that recovery is unsafe (F8).
 */
export async function askOthers(
  survivor: Survivor,
  { dir, network }: Pick<PeerOptions, 'dir' | 'network'>,
  lookup: Promise<readonly MemberAddress[]>,
): Promise<readonly string[]> {
  const discovered = await lookup.catch((error: unknown) => {
    throw unknownState(dir, messageOf(error))
  })
  const others = survivor.configuration.members.filter(({ id }) => id !== survivor.id)
  const known = [...discovered, ...others.flatMap(({ address }) => address ?? [])]
  const addresses = new Map(known.map((one) => [formatAddress(one), one]))
  const prober = new Prober({ tls: network?.tls ?? null, secret: network?.secret ?? '' })
  const own = silentAnnouncement(newDirectoryId(systemEntropy))
  const answers: [MemberAddress, Announcement][] = []
  const silent: string[] = []
  const probes = [...addresses].map(async ([name, address]) => {
    const result = isWildcard(address.host) ? null : await prober.probe(address, own)
    if (result !== null && 'announcement' in result) answers.push([address, result.announcement])
    else if (result?.isRefused === true) return result.failure
    else silent.push(name)
    return null
  })
  const failure = (await Promise.all(probes)).find((one) => one !== null)
  const refusal = recoveryRefusal(survivor, answers)
  if (refusal !== null) throw notRecovered(dir, refusal)
  if (failure !== undefined) throw unknownState(dir, failure)
  const itself = survivor.configuration.members.find(({ id }) => id === survivor.id)?.address
  return silent.filter((name) => itself === undefined || name !== formatAddress(itself)).sort()
}

export function notRecovered(dir: string, why: string): CoordinationError {
  return new CoordinationError('CONFIG_MISMATCH', `${dir} is not recovered: ${why}`, { path: dir })
}

export function unknownState(dir: string, why: string): CoordinationError {
  const message = `${dir} is not recovered, because a quorum may still run: ${why}. Pass the replicas' secret or certificates; or stop them, or use force`
  return new CoordinationError('PEER_REFUSED', message, { path: dir })
}

export function noData(dir: string): CoordinationError {
  const message = `${dir} has no data of an ensemble: recover the directory of a replica that has some`
  return new CoordinationError('DIR_FOREIGN', message, { path: dir })
}

/** Returns a `CorruptionError` as `STORAGE_FAILED`, and any other error as it is. */
export function corruptionError(
  path: string,
  error: unknown,
  lastResort = 'If there is none, run `conclave salvage`',
): unknown {
  if (!(error instanceof CorruptionError)) return error
  return new CoordinationError(
    'STORAGE_FAILED',
    `the data in ${path} is corrupt: ${error.message}. Use the directory of another peer, or a backup. ${lastResort}`,
    { path, cause: error },
  )
}
