/**
 * Decides whether replicas with a registry may recover or bootstrap their lost ensemble, and which replica does so.
 * `hold.ts` enforces the waiting period.
 *
 * Invariants:
 * - F14: all replicas that answer use the registry, and they have neither a leader nor a quorum.
 * - F15: recovery uses the newest log, and the replicas bootstrap only if none has data.
 */
import { isBound, memberWith } from '../../ensemble/configuration.ts'
import type { Quorum } from '../../ensemble/quorum.ts'
import type { Announcement } from '../../step/announcement.ts'
import type { Answer } from '../membership/bootstrap.ts'
import type { RecoveryBlocker } from '../support/obstacle.ts'
import { compareData, compareLineages } from './lineage.ts'

export interface RecoveryPlan {
  readonly type: 'recover' | 'bootstrap'
  /** The replica that performs the recovery or bootstrap. */
  readonly actor: Announcement
  /** True if every replica with the newest log is closing, so that the data is lost unless the hold is short (F19). */
  readonly isUrgent: boolean
}

export interface RecoveryCandidates {
  readonly own: Announcement
  /** All participating replicas, including `own`. */
  readonly replicas: readonly Announcement[]
  /** Those of `replicas` that discovery lists. */
  readonly listed: readonly Answer[]
  /** The quorum according to this peer's log. */
  readonly quorum: Quorum
  /** The replica that restores the archive, if only corrupt stores are left and the archive can replace them (B8). */
  readonly restorer: Announcement | undefined
}

/** Plans a recovery if any replica has data, otherwise a bootstrap. Returns the reason if neither is allowed. */
export function planRecovery(candidates: RecoveryCandidates): RecoveryPlan | RecoveryBlocker {
  const { replicas, listed } = candidates
  const withLeader = replicas.find(({ leader }) => leader !== 0)
  if (withLeader !== undefined) return { type: 'replica-has-leader', address: withLeader.address }
  // Only replicas with a registry announce `healing`. The others are left from a move to it.
  const withVolumes = replicas.find(({ healing }) => healing === undefined)
  if (withVolumes !== undefined)
    return { type: 'replica-has-volumes', address: withVolumes.address }
  const [first] = listed
  if (first === undefined) return { type: 'none-listed' }
  if (candidates.restorer !== undefined) return planBootstrap(candidates, candidates.restorer)
  const withData = replicas.filter(({ hasData }) => hasData)
  return withData.length > 0 ? planFromData(candidates, withData) : planBootstrap(candidates, first)
}

/**
 * Chooses the intact replica with the newest log. Refuses if the replicas belong to unrelated ensembles, still use a
 * static member list, or could elect a leader normally.
 */
function planFromData(
  { own, quorum }: RecoveryCandidates,
  withData: readonly Announcement[],
): RecoveryPlan | RecoveryBlocker {
  const survivors = withData.filter(({ healing }) => healing?.isDamaged === false).sort(newestFirst)
  const [actor] = survivors
  if (actor === undefined) return { type: 'all-stores-corrupt' }
  const unrelated = survivors.find((one) => compareLineages(one, actor) === null)
  if (unrelated !== undefined) {
    return { type: 'several-ensembles', ensembleIds: [actor.ensembleId, unrelated.ensembleId] }
  }
  const { configuration } = actor
  if (configuration === null || !isBound(configuration)) return { type: 'static-member-list' }
  // Only the actor checks for a quorum: its log is the newest, so it has every configuration that an election needs.
  const voting = survivors
    .filter((one) => one.ensembleId === actor.ensembleId && one.healing?.isSuperseded === false)
    .flatMap(({ directoryId }) => memberWith(configuration, directoryId)?.id ?? [])
  if (actor === own && quorum.includes(voting)) return { type: 'quorum-running' }
  const isUrgent = survivors.every((one) => one.isLeaving || compareData(one, actor) < 0)
  return { type: 'recover', actor, isUrgent }
}

/** Chooses the replica that begins, unless one is closing. An archive with a chain turns that bootstrap into a restore. */
function planBootstrap(
  { own, replicas, listed }: RecoveryCandidates,
  actor: Announcement,
): RecoveryPlan | RecoveryBlocker {
  const leaving = replicas.find(({ isLeaving }) => isLeaving)
  if (leaving !== undefined) return { type: 'replica-closing', address: leaving.address }
  const mismatched = listed.find((one) => one.founderCount !== own.founderCount)
  if (mismatched !== undefined) return { type: 'settings-mismatch', address: mismatched.address }
  return { type: 'bootstrap', actor, isUrgent: false }
}

function newestFirst(a: Announcement, b: Announcement): number {
  return compareData(b, a) || (a.directoryId < b.directoryId ? -1 : 1)
}
