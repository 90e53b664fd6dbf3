/**
 * Decides when a closing member may go.
 *
 * Invariant F5: it goes once a quorum of the present voters has on disk that it is removed, or marked as left. Before
 * that, an election may still need its vote. It also goes if there is no quorum to ask, or its time is over.
 */
import { memberWith, type Configuration } from '../ensemble/configuration.ts'
import { quorumOf } from '../ensemble/quorum.ts'
import type { Announcement } from '../step/announcement.ts'

/** Leaves time for a handover within the 10 s of `close()`. */
const maxLeavingMs = 8_000

export class Departure {
  readonly #untilMs: number
  /** The first version that is known to need this member no more. */
  #version = Infinity

  constructor(nowMs: number) {
    this.#untilMs = nowMs + maxLeavingMs
  }

  /** True once the departure is committed. Then only the voters' knowledge of it is missing. */
  get isCommitted(): boolean {
    return this.#version < Infinity
  }

  /** `fellows` are the announcements of this ensemble, `own` included; `newest` is their newest configuration. */
  isOver(
    own: Announcement,
    fellows: readonly Announcement[],
    newest: Configuration,
    nowMs: number,
  ): boolean {
    const member = memberWith(newest, own.directoryId)
    const isOut = member === undefined || member.hasLeft === true
    this.#version = isOut ? Math.min(this.#version, newest.version) : Infinity
    const knowing = fellows
      .filter((one) => one.isDurable && (one.configuration?.version ?? 0) >= this.#version)
      .flatMap(({ directoryId }) => memberWith(newest, directoryId)?.id ?? [])
    return quorumOf(newest.members).includes(knowing) || nowMs >= this.#untilMs
  }
}
