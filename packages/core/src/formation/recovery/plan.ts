/**
 * Decides whether replicas without volumes may recover or bootstrap their lost ensemble, and which replica does so.
 * `hold.ts` enforces the waiting period.
 *
 * Invariants:
 * - F14: enough replicas answer, all have `volumes=false`, and they have neither a leader nor a quorum.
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
  /** The number of listed replicas whose process is restarting, and that the hold does not wait for. They count as present. */
  readonly restartingCount: number
  /** Those of `replicas` that discovery lists. */
  readonly listed: readonly Answer[]
  /** The quorum according to this peer's log. */
  readonly quorum: Quorum
  readonly voterCount: number
  /** The replica that restores the archive, if only corrupt stores are left and the archive can replace them (B8). */
  readonly restorer: Announcement | undefined
  /** The number of replicas that is enough to restore the archive (B9). */
  readonly enoughCount: number
}

/** Plans a recovery if any replica has data, otherwise a bootstrap. Returns the reason if neither is allowed. */
export function planRecovery(candidates: RecoveryCandidates): RecoveryPlan | RecoveryBlocker {
  const { replicas, listed } = candidates
  const withLeader = replicas.find(({ leader }) => leader !== 0)
  if (withLeader !== undefined) return { type: 'replica-has-leader', address: withLeader.address }
  // Only replicas with `volumes=false` announce `healing`.
  const withVolumes = replicas.find(({ healing }) => healing === undefined)
  if (withVolumes !== undefined)
    return { type: 'replica-has-volumes', address: withVolumes.address }
  if (listed.length === 0) return { type: 'none-listed' }
  if (candidates.restorer !== undefined) return planBootstrap(candidates)
  const withData = replicas.filter(({ hasData }) => hasData)
  return withData.length > 0 ? planFromData(candidates, withData) : planBootstrap(candidates)
}

/**
 * Chooses the intact replica with the newest log. Refuses if the replicas belong to unrelated ensembles, still use a
 * static member list, could elect a leader normally, or are too few.
 */
function planFromData(
  { own, replicas, restartingCount, quorum, voterCount }: RecoveryCandidates,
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
  const stayed = configuration.members.filter(({ hasLeft }) => hasLeft === undefined)
  // Few members mean that the service was scaled down, unless one that had left is back. Then it was stopped one by
  // one, and those that stayed longer have newer data.
  const hasReturned = ({ ensembleId, directoryId }: Announcement): boolean =>
    ensembleId === actor.ensembleId && !stayed.some((one) => one.directoryId === directoryId)
  const size = withData.some(hasReturned) ? Infinity : stayed.length
  const needed = Math.min(own.founderCount || voterCount, size)
  const found = replicas.length + restartingCount
  if (found < needed) return { type: 'too-few-to-recover', found, needed }
  const isUrgent = survivors.every((one) => one.isLeaving || compareData(one, actor) < 0)
  return { type: 'recover', actor, isUrgent }
}

/**
 * Chooses the first listed replica, once `founderCount` replicas (the `bootstrap` option) are present and none is closing.
 * An archive with a chain turns that bootstrap into a restore.
 */
function planBootstrap({
  own,
  replicas,
  restartingCount,
  listed,
  restorer,
  enoughCount,
}: RecoveryCandidates): RecoveryPlan | RecoveryBlocker {
  const leaving = replicas.find(({ isLeaving }) => isLeaving)
  if (leaving !== undefined) return { type: 'replica-closing', address: leaving.address }
  const { founderCount } = own
  const actor = restorer ?? listed[0]
  if (founderCount === 0) return { type: 'bootstrap-off', problem: null }
  const found = listed.length + restartingCount
  const needed = Math.min(founderCount, enoughCount)
  if (actor === undefined || needed > found) {
    return { type: 'too-few-to-bootstrap', found, needed }
  }
  const mismatched = listed.find((one) => one.founderCount !== founderCount)
  if (mismatched !== undefined) return { type: 'settings-mismatch', address: mismatched.address }
  return { type: 'bootstrap', actor, isUrgent: false }
}

function newestFirst(a: Announcement, b: Announcement): number {
  return compareData(b, a) || (a.directoryId < b.directoryId ? -1 : 1)
}
