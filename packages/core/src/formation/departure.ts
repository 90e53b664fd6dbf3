/**
 * Decides when a closing member may go.
 *
 * Invariant F5: it goes once a quorum of the present voters has on disk that it is removed, or marked as left. Before
 * that, an election may still need its vote. It also goes if there is no quorum to ask, or its time is over.
 *
 * The last voters may get overtime, because the data would end with them.
 */
import { memberWith, type Configuration, type Member } from '../ensemble/configuration.ts'
import { quorumOf } from '../ensemble/quorum.ts'
import type { Announcement } from '../step/announcement.ts'
import { afterSuccessorMs, defaultCloseMs, maxReserveMs } from './timing.ts'

/**
 * How a member goes. `released`: the others have a quorum without it. `last`: it keeps its vote, and so do too many others
 * that have left. `unconfirmed`: it keeps its vote, and the others may not know that it is gone.
 */
export type DepartureResult = 'released' | 'last' | 'unconfirmed'

export class Departure {
  readonly sinceMs: number
  readonly #nearDeadlineMs: number
  readonly #regularUntilMs: number
  readonly #overtimeMs: number
  #untilMs: number
  /** The first version that is known to need this member no more. */
  #version = Infinity

  constructor(nowMs: number, withinMs = defaultCloseMs, overtimeMs = 0) {
    const reserveMs = Math.min(withinMs / 5, maxReserveMs)
    this.sinceMs = nowMs
    this.#untilMs = nowMs + withinMs - reserveMs
    this.#nearDeadlineMs = this.#untilMs - reserveMs
    this.#regularUntilMs = this.#untilMs
    this.#overtimeMs = overtimeMs
  }

  /** True once the departure is committed. Then only the voters' knowledge of it is missing. */
  get isCommitted(): boolean {
    return this.#version < Infinity
  }

  /** Returns true if the leader should wait no longer for something better than what it can do now. */
  isNearDeadline(nowMs: number): boolean {
    return nowMs >= this.#nearDeadlineMs
  }

  isInOvertime(nowMs: number): boolean {
    return nowMs >= this.#regularUntilMs && this.#untilMs > this.#regularUntilMs
  }

  /** Takes overtime, because the data would end with this peer. Returns false if no time is left. */
  extend(nowMs: number): boolean {
    const lastMs = this.#regularUntilMs + this.#overtimeMs
    this.#untilMs = Math.max(this.#untilMs, Math.min(nowMs + afterSuccessorMs, lastMs))
    return nowMs < this.#untilMs
  }

  /** `announcements` are those of this ensemble, `own` included; `newest` is their newest configuration. */
  isOver(
    own: Announcement,
    announcements: readonly Announcement[],
    newest: Configuration,
    nowMs: number,
    isGone: (member: Member) => boolean,
  ): boolean {
    const member = memberWith(newest, own.directoryId)
    const isOut = member === undefined || member.hasLeft === true
    this.#version = isOut ? Math.min(this.#version, newest.version) : Infinity
    const stays = (one: Announcement): boolean =>
      !one.isLeaving && memberWith(newest, one.directoryId)?.role === 'voter'
    if (!isOut && member.role === 'voter' && !announcements.some(stays)) this.extend(nowMs)
    const knowing = announcements
      .filter((one) => one.isDurable && (one.configuration?.version ?? 0) >= this.#version)
      .flatMap(({ directoryId }) => memberWith(newest, directoryId)?.id ?? [])
    // In a full stop the others go too, often before this peer has asked them. No election follows that could need it.
    const gone =
      own.isDurable && departureResultOf(own, newest) === 'last'
        ? newest.members.filter((one) => one.hasLeft === true && isGone(one)).map(({ id }) => id)
        : []
    return (
      quorumOf(newest.members).includes([...new Set([...knowing, ...gone])]) ||
      nowMs >= this.#untilMs
    )
  }
}

/** Returns how the member with this announcement goes, if `newest` is the last configuration that it knows. */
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
