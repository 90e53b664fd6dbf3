/**
 * Makes a stopped survivor the seed of a new ensemble, when a quorum is gone for good. This file asks the other replicas
 * whether that is so; the storage package changes the directory.
 */
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Bytes, Zxid } from '@conclave/core'
import {
  CoordinationError,
  formatAddress,
  isWildcard,
  messageOf,
  recoveryRefusal,
  silentAnnouncement,
  type Announcement,
  type MemberAddress,
  type Survivor,
} from '@conclave/core/internal'
import { Prober } from '@conclave/net'
import { readIdentity, replaceFile, seedStore, StoppedStore } from '@conclave/storage'
import { flagOption, refuseUnknownKeys, requireBag, systemClock, type Bag } from '@conclave/runtime'
import { discoveryOption, type EnsembleDiscovery } from '../../options/discovery-options.ts'
import { minEpochOption } from '../../options/min-token.ts'
import { protectionOption } from '../../options/network-options.ts'
import { dirOption, type PeerOptions } from '../../options/options.ts'
import type { LinkTlsOptions } from '../../options/tls-options.ts'
import { lookUp } from '../../peer/look-up.ts'
import { newDirectoryId, systemEntropy } from '../../platform/entropy.ts'
import { corruptionError } from './read-directory.ts'

/** Options of `recover`. Give `ensemble`, `secret` and `tls` as for `open`, so that it can ask the other replicas. */
export interface RecoverOptions {
  /** The directory of the survivor. */
  readonly dir: string
  /** Where the replicas are. Default: only the addresses of the previous members are asked. */
  readonly ensemble?: string | readonly string[] | EnsembleDiscovery | undefined
  /** The secret of the replicas. Default: none. */
  readonly secret?: Bytes | readonly Bytes[] | undefined
  /** The certificates of the replicas. Default: no TLS. */
  readonly tls?: LinkTlsOptions | undefined
  /**
   * The highest fencing token that your database has stored, as a bigint, a number or decimal text. New tokens are above
   * those of the previous ensemble anyway; give it if another survivor was recovered before. Default: 0.
   */
  readonly minToken?: bigint | number | string | undefined
  /** Recovers without asking the other replicas. Two ensembles may work afterwards. Default: false. */
  readonly force?: boolean | undefined
}

/** The result of `recover`. */
export interface Recovered {
  /** The id of the new ensemble. */
  readonly ensembleId: number
  /** The id of the previous one, whose peers stop when they meet one of the new ensemble. */
  readonly formerEnsembleId: number
  /** The last write that the survivor had. Later ones that the previous ensemble has confirmed are lost. */
  readonly lastZxid: Zxid
  /** The number of sessions that were ended, with their ephemeral znodes and locks. */
  readonly sessionCount: number
  /** The addresses that did not answer, without that of the survivor. */
  readonly silent: readonly string[]
  /** The folder that has the previous files. Delete it when you no longer need them. */
  readonly keptIn: string
}

type Recovery = Pick<PeerOptions, 'dir' | 'discovery' | 'network' | 'minEpoch'> & {
  readonly force: boolean
}

/** The file with which `orderRecovery` tells the next start. */
const orderName = 'recover-order.json'
/** An older order is void: the quorum may have returned since. */
const orderValidMs = 60 * 60 * 1_000

/**
 * Makes the directory of a stopped peer the seed of a new ensemble. Open it with discovery then: it is the only voter,
 * until replicas with empty directories join. The data is that of its log, without sessions. It also works for the directory
 * of a standalone peer or of a listed ensemble.
 *
 * It cannot see a quorum that is only cut off: stop those replicas first. If it rejects, the data is unchanged:
 *
 * - `CONFIG_MISMATCH`: a quorum, a survivor with a newer log, or an ensemble that was already recovered answers.
 * - `PEER_REFUSED`: a replica refuses the secret or the certificate, or discovery fails, so nothing is known.
 * - `DIR_LOCKED`: the peer still runs. Stop it, or use `orderRecovery`.
 * - `DIR_FOREIGN`, `STORAGE_FAILED`: the directory has no data, or corrupt data.
 */
export async function recover(options: RecoverOptions): Promise<Recovered> {
  const bag = requireBag(options, 'the argument of recover()')
  refuseUnknownKeys(bag, ['dir', 'ensemble', 'secret', 'tls', 'minToken', 'force'])
  const discovery = bag['ensemble'] === undefined ? null : discoveryOption(bag['ensemble'])
  const protection = protectionOption(bag, discovery?.source ?? { type: 'list', addresses: [] })
  const network = { listen: {}, addresses: [], ...protection }
  return recoverWith({ ...orderOption(bag), discovery, network })
}

/**
 * Lets the next start of this directory's peer do what `recover` does, with the options of that start. The peer may still
 * run. Use it where a directory does not outlive its container's pod, and restart only the process. The order is void
 * after an hour. If the recovery is refused, the peer starts as it is, and `onWait` receives the reason.
 */
export async function orderRecovery(
  options: Pick<RecoverOptions, 'dir' | 'minToken' | 'force'>,
): Promise<void> {
  const bag = requireBag(options, 'the argument of orderRecovery()')
  refuseUnknownKeys(bag, ['dir', 'minToken', 'force'])
  const { dir, minEpoch, force } = orderOption(bag)
  const ensembleId = (await readIdentity(dir))?.ensembleId ?? 0
  if (ensembleId === 0) throw noData(dir)
  const order = { ensembleId, minEpoch, force, untilMs: systemClock.wallMs() + orderValidMs }
  await replaceFile(join(dir, orderName), `${JSON.stringify(order)}\n`)
}

/** Carries out an order, before the directory is opened. Rejects like `open` if the directory cannot be used. */
export async function recoverIfOrdered(options: PeerOptions): Promise<void> {
  const { dir, onWait } = options
  const file = join(dir, orderName)
  const order = await readFile(file, 'utf8')
    .then((text) => Object(JSON.parse(text)) as Bag)
    .catch(() => null)
  if (order === null) return
  const isOurs = order['ensembleId'] === (await readIdentity(dir))?.ensembleId
  try {
    if (isOurs && !(systemClock.wallMs() <= Number(order['untilMs']))) {
      throw new CoordinationError('CONFIG_MISMATCH', 'the order is more than an hour old')
    }
    const minEpoch = Math.max(options.minEpoch, Number(order['minEpoch']) || 0)
    if (isOurs) await recoverWith({ ...options, minEpoch, force: order['force'] === true })
  } catch (error) {
    if (error instanceof CoordinationError && error.code === 'DIR_LOCKED') throw error
    onWait?.(`the recovery that was ordered for ${dir} is not done: ${messageOf(error)}`)
  }
  await rm(file, { force: true })
}

function orderOption({ dir, minToken, force }: Bag): Pick<Recovery, 'dir' | 'minEpoch' | 'force'> {
  return {
    dir: dirOption(dir),
    minEpoch: minEpochOption(minToken),
    force: flagOption(force, 'force'),
  }
}

async function recoverWith(recovery: Recovery): Promise<Recovered> {
  const { dir, minEpoch, force } = recovery
  const store = await StoppedStore.open(dir)
  try {
    const found = await store.readLog()
    const former = store.configurationIn(found)
    if (former === null) throw noData(dir)
    const { currentEpoch: epoch, tail } = found.state
    const survivor = { configuration: former, id: store.peerIdIn(former), epoch, last: tail.last }
    const silent = force ? [] : await askOthers(survivor, recovery)
    const state = await store.load(found)
    const directoryId = newDirectoryId(systemEntropy)
    const seed = { former, directoryId, minEpoch, clock: systemClock }
    const { ensembleId, keptIn } = await seedStore(store, state, seed)
    const lost = { lastZxid: tail.last, sessionCount: state.replica.sessions.size }
    return { ensembleId, formerEnsembleId: former.ensembleId, ...lost, silent, keptIn }
  } catch (error) {
    throw corruptionError(dir, error)
  } finally {
    await store.close()
  }
}

/** Probes the discovered replicas and the previous members, and returns those that do not answer. Throws a refusal (F8). */
async function askOthers(survivor: Survivor, recovery: Recovery): Promise<readonly string[]> {
  const { dir, network } = recovery
  const discovered = await lookUp(recovery).catch((error: unknown) => {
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
  if (refusal !== null) {
    throw new CoordinationError('CONFIG_MISMATCH', `${dir} is not recovered: ${refusal}`, {
      path: dir,
    })
  }
  if (failure !== undefined) throw unknownState(dir, failure)
  const itself = survivor.configuration.members.find(({ id }) => id === survivor.id)?.address
  return silent.filter((name) => itself === undefined || name !== formatAddress(itself)).sort()
}

function unknownState(dir: string, why: string): CoordinationError {
  const message = `${dir} is not recovered, because a quorum may still run: ${why}. Pass the replicas' secret or certificates; or stop them, or use force`
  return new CoordinationError('PEER_REFUSED', message, { path: dir })
}

function noData(dir: string): CoordinationError {
  const message = `${dir} has no data of an ensemble: recover the directory of a replica that has some`
  return new CoordinationError('DIR_FOREIGN', message, { path: dir })
}
