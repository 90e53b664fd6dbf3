/**
 * Manual recovery after a quorum is permanently lost: makes a survivor (a peer with data) the seed (the only voter) of
 * a new ensemble. A stopped peer's directory is changed directly, and a running peer gets a request. peer/opening/recovery.ts
 * has the steps.
 */
import type { Bytes } from '@conclave/core'
import { CoordinationError, formatAddress, messageOf } from '@conclave/core/internal'
import { readIdentity, replaceFile } from '@conclave/storage'
import {
  flagOption,
  refuseUnknownKeys,
  requireBag,
  machineClock,
  type Bag,
} from '@conclave/runtime'
import {
  backupOption,
  discoveryOption,
  type EnsembleDiscovery,
} from '../../options/discovery-options.ts'
import { minEpochOption } from '../../options/min-token.ts'
import { protectionOption } from '../../options/network-options.ts'
import { dirOption } from '../../options/options.ts'
import type { LinkTlsOptions } from '../../options/tls-options.ts'
import { lookUp } from '../../peer/discovery/look-up.ts'
import { noData, unknownState, type Recovered } from '../../peer/opening/recovery.ts'
import { recoverStopped, type Recovery } from '../../peer/opening/stopped-recovery.ts'
import { recoveryPath } from '../../peer/ports/socket-files.ts'
import { HostRequests } from '../../http/host-requests.ts'
import { recoveryOrderIn } from '../../peer/opening/recovery-order.ts'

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
   * The highest fencing token that your database has stored, as a bigint, a number or decimal text. New tokens are
   * above those of the previous ensemble anyway; set this if another survivor was recovered before. Default: 0.
   */
  readonly minToken?: bigint | number | string | undefined
  /** The option `backup` of the replicas, so that a survivor with older data is refused. Default: none. */
  readonly backup?: string | undefined
  /** Recovers without asking the other replicas. Two ensembles may work afterwards. Default: false. */
  readonly force?: boolean | undefined
}

/** A recovery order expires after this time, because the quorum may have returned since. */
const orderValidMs = 60 * 60 * 1_000

/**
 * Makes the directory of a peer the seed of a new ensemble: it is the only voter, until replicas with empty directories
 * join. The data is that of its log, without sessions.
 *
 * A running peer with discovery probes the other replicas using its own options, and reopens by itself. A stopped peer
 * must be opened with discovery afterwards, even if it used to be standalone or had a static list of members.
 *
 * A quorum behind a network partition goes undetected: stop those replicas first. A rejection changes no data:
 *
 * - `CONFIG_MISMATCH`: a quorum, a survivor with a newer log, or an ensemble that was already recovered answers; the shared storage has newer data; or the
 *   peer runs and has a leader, even with `force`.
 * - `PEER_REFUSED`: a replica refuses the secret or the certificate, or discovery fails, so nothing is known.
 * - `DIR_LOCKED`: the peer runs without discovery. Stop it, or use `orderRecovery`.
 * - `DIR_FOREIGN`, `STORAGE_FAILED`: the directory has no data, or corrupt data.
 */
export async function recover(options: RecoverOptions): Promise<Recovered> {
  const bag = requireBag(options, 'the argument of recover()')
  refuseUnknownKeys(bag, ['dir', 'ensemble', 'secret', 'tls', 'minToken', 'backup', 'force'])
  const discovery = bag['ensemble'] === undefined ? null : discoveryOption(bag['ensemble'])
  const protection = protectionOption(bag, discovery?.source ?? { type: 'list', addresses: [] })
  const network = { listen: {}, addresses: [], ...protection }
  const recovery = {
    ...orderOption(bag),
    discovery,
    network,
    archive: backupOption(bag['backup'], discovery),
  }
  return recoverStopped(recovery).catch((error: unknown) => {
    if (!(error instanceof CoordinationError) || error.code !== 'DIR_LOCKED') throw error
    return recoverRunning(recovery, options.minToken?.toString(), error)
  })
}

/**
 * Lets the next start of this directory's peer do what `recover` does, with the options of that start. The peer may
 * still run, and nothing changes until its process restarts. The order is void after an hour. If the recovery is
 * refused, the peer starts as it is, and `onWait` receives the reason.
 */
export async function orderRecovery(
  options: Pick<RecoverOptions, 'dir' | 'minToken' | 'force'>,
): Promise<void> {
  const bag = requireBag(options, 'the argument of orderRecovery()')
  refuseUnknownKeys(bag, ['dir', 'minToken', 'force'])
  const { dir, minEpoch, force } = orderOption(bag)
  const ensembleId = (await readIdentity(dir))?.ensembleId ?? 0
  if (ensembleId === 0) throw noData(dir)
  const order = { ensembleId, minEpoch, force, untilMs: machineClock.wallMs() + orderValidMs }
  await replaceFile(recoveryOrderIn(dir), `${JSON.stringify(order)}\n`)
}

function orderOption({ dir, minToken, force }: Bag): Pick<Recovery, 'dir' | 'minEpoch' | 'force'> {
  return {
    dir: dirOption(dir),
    minEpoch: minEpochOption(minToken),
    force: flagOption(force, 'force'),
  }
}

/** Asks the running peer to recover itself. Rejects with `locked` if it is unreachable, or does not support that. */
async function recoverRunning(
  recovery: Recovery,
  minToken: string | undefined,
  locked: CoordinationError,
): Promise<Recovered> {
  const { dir, force } = recovery
  const found = force
    ? []
    : await lookUp(recovery).catch((error: unknown) => {
        throw unknownState(dir, messageOf(error))
      })
  const body = { minToken, force, addresses: found.map(formatAddress) }
  const asked = { what: `recover ${dir}`, path: recoveryPath, body, isChange: true, isUrgent: true }
  const { signal: never } = new AbortController()
  try {
    return (await new HostRequests(dir, machineClock, never, () => never).json(
      asked,
      {},
    )) as Recovered
  } catch (error) {
    if (!(error instanceof CoordinationError)) throw error
    const isUnreached = error.code === 'PEER_CLOSED' && error.outcome === 'not-applied'
    throw isUnreached || error.code === 'UNIMPLEMENTED' ? locked : error
  }
}
