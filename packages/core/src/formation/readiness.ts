/**
 * Determines why a peer that has chosen its ensemble is not ready.
 *
 * Peers describe their state to each other in announcements; `own` is this peer's. A peer has the server id 0 until the
 * leader admits it. reasons.ts has the status text for each `Obstacle`.
 *
 * Invariant F6: a newcomer is ready once its leader has reached it, and either it votes or all voters are synced.
 */
import { isBound, memberWith, votersOf, type Configuration } from '../ensemble/configuration.ts'
import { quorumOf } from '../ensemble/quorum.ts'
import type { EnsembleId, PeerId } from '../ids.ts'
import type { Announcement } from '../step/announcement.ts'
import type { ZabState } from '../zab/state.ts'
import type { Neighbours } from './neighbours.ts'
import { nameOf } from './notices.ts'
import type { Obstacle } from './obstacle.ts'
import type { Heard } from './discovered-peers.ts'
import { leaderlessMs, reachMs } from './timing.ts'

/** What a peer knows of the ensemble that it has chosen. */
export interface Chosen {
  readonly own: Announcement
  readonly ensembleId: EnsembleId
  readonly newest: Configuration | null
  readonly announcements: readonly Heard[]
  /** An introduced peer of another ensemble that has a leader. */
  readonly rival: Heard | undefined
}

/**
 * Returns why this peer, synced since `syncedMs`, is not ready yet, or `null`. Readiness tells a rolling deploy that it
 * may stop the next replica. `id` and `heard` are the leader's server id and last announcement.
 */
export function joiningObstacle(
  own: Announcement,
  { id, heard }: { readonly id: PeerId; readonly heard: Heard | undefined },
  syncedMs: number,
): Obstacle | null {
  if (id === own.id) return null
  if (heard === undefined || heard.atMs <= syncedMs) return { type: 'unstable' }
  if (heard.reached?.includes(own.boot) === false) {
    const isLate = heard.atMs - syncedMs > reachMs
    return isLate ? { type: 'unreached', leader: id, at: own.address } : { type: 'unstable' }
  }
  const member = memberWith(own.configuration, own.directoryId)
  const votes = member?.role === 'voter' && member.hasLeft === undefined
  return votes || heard.isStable ? null : { type: 'unstable' }
}

/**
 * Returns why the peer has had no leader since `sinceMs`. While another peer has a leader, or an election may still be
 * running, only a newcomer has an obstacle, and a member gets `null`. After that, the result names the voters that do
 * not answer.
 */
export function leaderObstacle(
  state: ZabState,
  neighbours: Neighbours,
  { own, ensembleId, newest, announcements, rival }: Chosen,
  sinceMs: number,
): Obstacle | null {
  const { id, nowMs } = state
  const running = announcements.filter(({ atMs }) => nowMs - atMs < leaderlessMs)
  if (running.some(({ leader }) => leader !== 0)) {
    return id === 0 ? { type: isBound(newest) ? 'applying' : 'unbound', ensembleId } : null
  }
  if (nowMs - sinceMs < leaderlessMs) return id === 0 ? { type: 'joining', ensembleId } : null
  const members = id === 0 ? (newest?.members ?? []) : state.members
  // Without volumes, a member runs without its server id until it may vote (F16).
  const withheld = [own, ...running]
    .filter(({ healing, ensembleId: its }) => healing !== undefined && its === ensembleId)
    .flatMap(({ directoryId }) => memberWith(newest, directoryId)?.id ?? [])
  const present = [id, ...state.links, ...running.map((one) => one.id), ...withheld]
  const voters = id === 0 ? votersOf(members) : state.voters
  const missing = voters.filter((voter) => !present.includes(voter))
  return {
    type: 'leaderless',
    ensembleId,
    missing,
    hasQuorum: (id === 0 ? quorumOf(members) : state.quorum).includes(present),
    networkProblem:
      rival === undefined
        ? neighbours.networkProblemAmong(members.filter((one) => missing.includes(one.id)))
        : `${nameOf(rival.address)} belongs to ensemble ${String(rival.ensembleId)}, which has a leader`,
  }
}
