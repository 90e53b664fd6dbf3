/**
 * Determines why a peer that has chosen its ensemble is not ready.
 *
 * Peers describe their state to each other in announcements; `own` is this peer's. A peer has the server id 0 until the
 * leader admits it. reasons.ts has the status text for each `Obstacle`.
 *
 * Invariant F6: a newcomer is ready once its leader has reached it, and either it votes or all voters are synced.
 */
import { isBound, memberWith, votersOf, type Configuration } from '../../ensemble/configuration.ts'
import { quorumOf } from '../../ensemble/quorum.ts'
import type { EnsembleId, PeerId } from '../../ids.ts'
import { compareLogs, votersAwaitedBy, type Announcement } from '../../step/announcement.ts'
import type { ZabState } from '../../zab/state.ts'
import type { Neighbours } from '../discovery/neighbours.ts'
import { nameOf } from '../support/notices.ts'
import type { Obstacle } from '../support/obstacle.ts'
import type { Heard } from '../discovery/discovered-peers.ts'
import { leaderlessMs, reachMs } from '../support/timing.ts'

/** What a peer knows of the ensemble that it has chosen. */
export interface Chosen {
  readonly own: Announcement
  readonly ensembleId: EnsembleId
  readonly newest: Configuration | null
  readonly announcements: readonly Heard[]
  /** A discovered peer that belongs to another ensemble, and has a leader. */
  readonly rival: Heard | undefined
}

/**
 * Returns why this peer, which is synced with its leader, is not ready yet, or `null`. Readiness tells a rolling deploy
 * that it may stop the next replica. `id` and `heard` are the leader's server id and last announcement.
 */
export function joiningObstacle(
  own: Announcement,
  { id, heard }: { readonly id: PeerId; readonly heard: Heard | undefined },
  syncedSinceMs: number,
): Obstacle | null {
  if (id === own.id) return null
  if (heard === undefined || heard.atMs <= syncedSinceMs) return { type: 'awaiting-stable-voters' }
  if (!heard.reached.includes(own.boot)) {
    const isLate = heard.atMs - syncedSinceMs > reachMs
    return isLate
      ? { type: 'unreachable-from-leader', leader: id, at: own.address }
      : { type: 'awaiting-stable-voters' }
  }
  const member = memberWith(own.configuration, own.directoryId)
  const votes = member?.role === 'voter' && member.hasLeft === undefined
  return votes || heard.isStable ? null : { type: 'awaiting-stable-voters' }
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
    return id === 0
      ? { type: isBound(newest) ? 'awaiting-admission' : 'awaiting-migration', ensembleId }
      : null
  }
  if (nowMs - sinceMs < leaderlessMs) return id === 0 ? { type: 'joining', ensembleId } : null
  const members = id === 0 ? (newest?.members ?? []) : state.members
  // A member with a registry (it announces `healing`) has the server id 0 until it may vote (F16). It is running all
  // the same, so look up its id by its directory.
  const abstainingIds = [own, ...running]
    .filter(({ healing, ensembleId: its }) => healing !== undefined && its === ensembleId)
    .flatMap(({ directoryId }) => memberWith(newest, directoryId)?.id ?? [])
  const present = [id, ...state.links, ...running.map((one) => one.id), ...abstainingIds]
  const voters = id === 0 ? votersOf(members) : state.voters
  // A peer with a later configuration in its log elects nobody with an older log, and needs its own quorum (F21).
  const blocked = [own, ...running].filter(
    (one) => compareLogs(one, own) >= 0 && votersAwaitedBy(one, present).length > 0,
  )
  const voteless = [...blocked, ...[own, ...running].filter(({ isDamaged }) => isDamaged)]
  const votelessIds = voteless.map((one) => one.id || memberWith(newest, one.directoryId)?.id)
  const awaited = blocked.flatMap((one) => votersAwaitedBy(one, present))
  const missing = [...new Set([...voters, ...awaited])].filter((one) => !present.includes(one))
  const electors = present.filter((one) => !votelessIds.includes(one))
  return {
    type: 'leaderless',
    ensembleId,
    missing,
    hasQuorum: (id === 0 ? quorumOf(members) : state.quorum).includes(electors),
    networkProblem:
      rival === undefined
        ? neighbours.networkProblemAmong(members.filter((one) => missing.includes(one.id)))
        : `${nameOf(rival.address)} belongs to ensemble ${String(rival.ensembleId)}, which has a leader`,
  }
}
