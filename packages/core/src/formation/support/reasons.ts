/** Turns an `Obstacle` into a sentence for the status: what the peer waits for, why, and what an operator can do. */
import { formatAddress } from '../../ensemble/configuration.ts'
import type { Reason, RoutineStep } from '../../step/reason.ts'
import { nameOf } from './notices.ts'
import type {
  DiscoveryProblem,
  RecoveryObstacle,
  Leaderless,
  Obstacle,
  RecoveryBlocker,
  SearchObstacle,
} from './obstacle.ts'

const lostQuorumAdvice =
  'if replicas are gone for good, see "Losing a quorum" in docs/deployments/volumes.md'

const routineSteps: Partial<Record<Obstacle['type'], RoutineStep>> = {
  'awaiting-lookup': 'starting',
  'awaiting-answer': 'starting',
  'bootstrap-pending': 'starting',
  joining: 'joining',
  'awaiting-admission': 'joining',
  'awaiting-stable-voters': 'joining',
}

/** Returns the obstacle as the status shows it. */
export function reasonOf(obstacle: Obstacle): Reason {
  return { reason: describe(obstacle), routineStep: routineSteps[obstacle.type] ?? null }
}

/** Returns what the peer waits for, and what to do about it. */
export function describe(obstacle: Obstacle): string {
  switch (obstacle.type) {
    case 'joining':
      return `joins ensemble ${String(obstacle.ensembleId)}`
    case 'awaiting-admission':
      return `asks the leader of ensemble ${String(obstacle.ensembleId)} to admit this peer`
    case 'awaiting-migration':
      // The "listed members" are those of the static member list from which the ensemble is migrating.
      return `ensemble ${String(obstacle.ensembleId)} admits newcomers once all its listed members use discovery`
    case 'awaiting-stable-voters':
      return 'is synced, and waits until it votes, or all voters are synced'
    case 'unreachable-from-leader': {
      const at = obstacle.at === undefined ? 'any address' : formatAddress(obstacle.at)
      return `is synced, but the leader, peer ${String(obstacle.leader)}, has not reached it at ${at}: let the other replicas connect to that address, or correct ensemble.address`
    }
    case 'superseded':
    case 'abstaining':
    case 'recovery-pending':
    case 'recovery-blocked':
      return describeRecovery(obstacle)
    case 'leaderless':
      return describeLeaderless(obstacle)
    default:
      return describeSearch(obstacle)
  }
}

/** Describes a pending bootstrap of replicas whose archive has data. */
export function describePendingRestore(inMs: number): string {
  return `no replica with data answers: the data is restored from the shared storage ${describeDelay(inMs)}, unless one returns`
}

/** Describes a lost quorum while the registry at `label` does not answer either. Returns `null` for other obstacles. */
export function describeRegistryOutage(obstacle: Obstacle, label: string): string | null {
  if (obstacle.type !== 'recovery-blocked' || obstacle.missing.length === 0) return null
  const { blocker, missing } = obstacle
  const voters = `voter ${missing.join(', ')}`
  if (blocker.type === 'awaiting-lookup')
    return `does not reach ${voters}, and waits for an answer from ${label}. It needs either one to resume`
  if (blocker.type !== 'lookup-failed') return null
  return `reaches neither ${voters} nor ${label}, and needs either one to resume. The request to the shared storage has failed: ${blocker.failure}`
}

/** Rounds up to 5 s, because every change of the status text is reported. */
function describeDelay(ms: number): string {
  return `in about ${String(5 * Math.max(1, Math.ceil(ms / 5_000)))} s`
}

function describeLeaderless({
  ensembleId,
  missing,
  hasQuorum,
  networkProblem,
}: Leaderless): string {
  const name = `ensemble ${String(ensembleId)} has no leader`
  if (hasQuorum) {
    return `${name}, although a quorum of its voters runs: check that they can connect to each other`
  }
  if (missing.length === 0) {
    return `${name}, because too many voters have corrupt stores: run \`conclave recover --dir\` on the replica with the newest data`
  }
  const silent = `${name}, and voters ${missing.join(', ')} do not answer`
  if (networkProblem !== null) return `${silent}: ${networkProblem}; ${lostQuorumAdvice}`
  return (
    `${silent}: start a quorum of its voters on their directories; if their disks are gone for good, run ` +
    '`conclave recover --dir` on the survivor with the newest data'
  )
}

function describeSearch(obstacle: SearchObstacle): string {
  switch (obstacle.type) {
    case 'bootstrap-off':
      return `no ensemble answers, and bootstrap is false${obstacle.problem === null ? '' : `: ${describeDiscoveryProblem(obstacle.problem)}`}`
    case 'data-seen-earlier': {
      const fact = 'an ensemble with data has answered earlier, so no new one is begun'
      if (obstacle.networkProblem !== null)
        return `${fact}: ${obstacle.networkProblem}; ${lostQuorumAdvice}`
      return (
        `${fact}: start its peers again, or run \`conclave recover --dir\` on a survivor; to begin without that ` +
        'data, stop all replicas and empty their directories'
      )
    }
    case 'too-few-to-bootstrap':
      return `a new ensemble needs more replicas, discovery finds ${String(obstacle.found)} of ${String(obstacle.needed)}: start more, and let discovery also return those that are not ready; a service with fewer replicas gives their number as ensemble.bootstrap`
    case 'self-not-listed':
      return 'discovery does not return this peer, so it waits for an ensemble of the others'
    case 'not-reached':
      return `no other replica has reached this one at ${obstacle.at === undefined ? 'any address' : formatAddress(obstacle.at)} yet: if that lasts, let them connect to that address, or set ensemble.address`
    case 'settings-mismatch':
      return `${formatAddress(obstacle.address)} has other settings: give every replica the same voters and bootstrap`
    case 'view-mismatch':
      return `${formatAddress(obstacle.address)} does not find the same replicas as this peer yet`
    case 'bootstrap-pending':
      return `bootstrap: ${String(obstacle.count)} replicas agree`
    case 'several-ensembles':
      return `the ensembles ${obstacle.ensembleIds.join(' and ')} answer under one name: stop the replicas of all but one, and empty their directories`
    case 'probe-failed':
      return `every discovered address must answer, but ${obstacle.failure}${probeAdvice(obstacle)}`
    default:
      return describeDiscoveryProblem(obstacle)
  }
}

function describeDiscoveryProblem(problem: DiscoveryProblem): string {
  switch (problem.type) {
    case 'awaiting-lookup':
      return 'waits for discovery'
    case 'lookup-failed':
      return `discovery fails: ${problem.failure}`
    case 'awaiting-answer':
      return `waits for an answer of ${formatAddress(problem.address)}`
    case 'probe-failed':
      return problem.failure
    case 'name-mismatch':
      return `discovery lists ${formatAddress(problem.address)}, which has data under the name ${JSON.stringify(problem.name)}: correct ensemble.name, or let discovery list only this service`
  }
}

/** In these texts, "to start again" means automatic recovery. */
function describeRecovery(obstacle: RecoveryObstacle): string {
  switch (obstacle.type) {
    case 'superseded':
      return `ensemble ${String(obstacle.by)} has replaced this peer's: once it serves in a higher epoch, this peer sets its files aside and joins it`
    case 'abstaining':
      // "Another line of it" is a related ensemble: an ancestor, or the result of another recovery.
      return `does not vote until it knows that its ensemble was not replaced: ${nameOf(obstacle.rivalAt)} belongs to another line of it`
    case 'recovery-pending': {
      const time = describeDelay(obstacle.inMs)
      return obstacle.how === 'recover'
        ? `the quorum is lost: ${time}, the ensemble starts again with the data of ${nameOf(obstacle.address)}, unless its voters return`
        : `no replica has data any more: ${time}, they begin a new ensemble, unless one with data returns`
    }
    case 'recovery-blocked': {
      const { missing, blocker } = obstacle
      const lost =
        missing.length > 0 ? `voters ${missing.join(', ')} do not answer` : 'no ensemble answers'
      return `${lost}, and the replicas cannot start again by themselves yet: ${describeBlocker(blocker)}`
    }
  }
}

function describeBlocker(blocker: RecoveryBlocker): string {
  switch (blocker.type) {
    case 'quorum-running':
      return 'a quorum of the voters runs; check that they can connect to each other'
    case 'replica-has-leader':
      return `${nameOf(blocker.address)} has a leader; if that is another ensemble, replace the replicas of the one that you do not need`
    case 'replica-has-volumes':
      return `${nameOf(blocker.address)} does not have the shared storage as its ensemble; give every replica that URL, or ${lostQuorumAdvice}`
    case 'replica-closing':
      return `${nameOf(blocker.address)} is closing`
    case 'replica-disagrees':
      return `${nameOf(blocker.address)} does not find the same replicas as this peer, or is blocked; see its status`
    case 'none-listed':
      return 'the shared storage lists no replica'
    case 'all-stores-corrupt':
      return 'the only stores with data were corrupt; restore a backup, or replace those replicas to begin without data'
    case 'static-member-list':
      return `not all members have used discovery; ${lostQuorumAdvice}`
    default:
      return describeSearch(blocker)
  }
}

/**
 * Returns advice for a failed probe. A failed handshake (`isRefused`) needs none, because its message has the cause.
 * Otherwise nothing listens on the port (`isVacant`), or the machine is silent.
 */
function probeAdvice({
  isRefused,
  isVacant,
}: DiscoveryProblem & { readonly type: 'probe-failed' }): string {
  if (isRefused) return ''
  return isVacant
    ? '. If that replica crashes at every start, repair it in place, which keeps its directory'
    : '. If its machine is dead, remove that replica, so that discovery stops listing it'
}
