/**
 * Decides when a member that is shutting down may stop.
 *
 * Invariant F5: the member stops once a quorum of the current voters has persisted a configuration that removes it, or
 * marks it as left. Until then, an election may still need its vote. It also stops if no quorum is reachable, or at its
 * deadline.
 *
 * A voter gets overtime, an extension of the deadline, while the data or the quorum would be lost with it.
 */
import {
  memberWith,
  votersOf,
  type Configuration,
  type Member,
} from '../../ensemble/configuration.ts'
import { quorumOf } from '../../ensemble/quorum.ts'
import type { PeerId } from '../../ids.ts'
import type { Announcement } from '../../step/announcement.ts'
import { afterSuccessorMs, defaultCloseMs, maxReserveMs } from '../support/timing.ts'

/**
 * The outcome of a departure:
 * - `released`: the other members have a quorum without this one.
 * - `last`: the member keeps its vote, and so many voters have left that the rest are no quorum.
 * - `unconfirmed`: the member keeps its vote, and the others may not know that it has left.
 */
export type DepartureResult = 'released' | 'last' | 'unconfirmed'

export class Departure {
  readonly sinceMs: number
  readonly #nearDeadlineMs: number
  /** The deadline without overtime. */
  readonly #regularUntilMs: number
  readonly #overtimeMs: number
  /** The current deadline, including the overtime granted so far. */
  #untilMs: number
  /** The first known configuration version that removes this member, or marks it as left. */
  #departureVersion = Infinity
  #isAnyVoterStaying = false

  constructor(nowMs: number, withinMs = defaultCloseMs, overtimeMs = 0) {
    // With 10 s: the deadline is near after 6 s and reached after 8 s, which leaves 2 s to hand over the leadership.
    const reserveMs = Math.min(withinMs / 5, maxReserveMs)
    this.sinceMs = nowMs
    this.#untilMs = nowMs + withinMs - reserveMs
    this.#nearDeadlineMs = this.#untilMs - reserveMs
    this.#regularUntilMs = this.#untilMs
    this.#overtimeMs = overtimeMs
  }

  /** True once the departure is committed. A quorum of voters must still confirm that it has persisted this. */
  get isCommitted(): boolean {
    return this.#departureVersion < Infinity
  }

  /** As of the last call of `isOver`. */
  get isAnyVoterStaying(): boolean {
    return this.#isAnyVoterStaying
  }

  /** Returns true once the deadline is so near that the leader should stop waiting for a replacement. */
  isNearDeadline(nowMs: number): boolean {
    return nowMs >= this.#nearDeadlineMs
  }

  isInOvertime(nowMs: number): boolean {
    return nowMs >= this.#regularUntilMs && this.#untilMs > this.#regularUntilMs
  }

  /** Extends the deadline into overtime, to avoid losing the data or the quorum. Returns false if no time is left. */
  extend(nowMs: number): boolean {
    const lastMs = this.#regularUntilMs + this.#overtimeMs
    this.#untilMs = Math.max(this.#untilMs, Math.min(nowMs + afterSuccessorMs, lastMs))
    return nowMs < this.#untilMs
  }

  /**
   * Returns true if the member may stop. `announcements` come from the peers of this ensemble, including `own`, and
   * `newest` is the newest configuration among them.
   */
  isOver(
    own: Announcement,
    announcements: readonly Announcement[],
    newest: Configuration,
    nowMs: number,
    { isGone, isLinked }: Record<'isGone' | 'isLinked', (member: Member) => boolean>,
  ): boolean {
    const member = memberWith(newest, own.directoryId)
    const isOut = member === undefined || member.hasLeft === true
    this.#departureVersion = isOut ? Math.min(this.#departureVersion, newest.version) : Infinity
    const stayingIds = announcements.flatMap(({ directoryId, isLeaving }) => {
      const other = memberWith(newest, directoryId)
      // The last announcement of a crashed voter also says that it stays.
      return !isLeaving && other?.role === 'voter' && isLinked(other) ? other.id : []
    })
    this.#isAnyVoterStaying = stayingIds.length > 0
    if (!isOut && member.role === 'voter' && !canContinue(stayingIds, newest)) this.extend(nowMs)
    const confirmedIds = announcements
      .filter((one) => one.isDurable && (one.configuration?.version ?? 0) >= this.#departureVersion)
      .flatMap(({ directoryId }) => memberWith(newest, directoryId)?.id ?? [])
    // When all replicas shut down together, some exit before this peer has probed them. Count them as confirmed: no
    // election follows that could need this peer's vote.
    const gone =
      own.isDurable && departureResultOf(own, newest) === 'last'
        ? newest.members.filter((one) => one.hasLeft === true && isGone(one)).map(({ id }) => id)
        : []
    return (
      quorumOf(newest.members).includes([...new Set([...confirmedIds, ...gone])]) ||
      nowMs >= this.#untilMs
    )
  }
}

/** Returns true if these voters need no other. One of a pair takes the casting vote. */
function canContinue(ids: readonly PeerId[], { members }: Configuration): boolean {
  return votersOf(members).length === 2 ? ids.length > 0 : quorumOf(members).includes(ids)
}

/** Returns the outcome of a member's departure, given the newest configuration that the member knows. */
export function departureResultOf(
  { directoryId }: Announcement,
  newest: Configuration,
): DepartureResult {
  const member = memberWith(newest, directoryId)
  if (member?.role !== 'voter') return 'released'
  if (member.hasLeft === undefined) return 'unconfirmed'
  const staying = newest.members.filter(({ hasLeft }) => hasLeft === undefined)
  return quorumOf(newest.members).includes(staying.map(({ id }) => id)) ? 'released' : 'last'
}
