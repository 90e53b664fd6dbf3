/**
 * The leader's lease on the head, wherever a chain may replace the data. A replica cannot tell a storage that is down from a cut
 * link, behind which another replica claims the head. So only a write of the head renews the lease, from the time at which it was sent.
 *
 * Writes need no lease, because the head's version fences them (B12). Reads and sessions do.
 *
 * Invariants: U1 a leader serves only under a lease, which every claimant outwaits; U8 so no two ensembles serve at once; U15 beyond that it confirms sessions only for
 * the grace in its head, for which a successor keeps them.
 */
import type { Replica } from '../../../state/replica.ts'
import type { Announcement } from '../../../step/announcement.ts'
import type { ArchiveOptions, Head } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import type { HeadAccess } from '../head/head-access.ts'
import { ownerOf, profileOf } from '../head/own-data.ts'
import { maxClockJumpMs, paceOf, usualSessionMs } from '../support/timing.ts'

interface LeaseParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly access: HeadAccess
  readonly replica: () => Replica
}

export class Lease {
  /** The longest session timeout that every claimant is known to wait for. */
  sessionMs = usualSessionMs
  readonly #parts: LeaseParts
  /** The lease holds only in this epoch. */
  #epoch = 0
  #untilMs = -Infinity
  #graceMs = 0
  /** The end of the last lease that any leader of the ensemble is known to have had. */
  #heardUntilMs = -Infinity
  #hasLeaderNone = false
  #wallAheadMs = Infinity
  /** The monotonic clock stops while a machine sleeps, so nothing from before this time counts. */
  #awakeSinceMs = -Infinity

  constructor(parts: LeaseParts) {
    this.#parts = parts
  }

  get leftMs(): number {
    return Math.max(0, Math.floor(this.#endMs - this.#parts.state.nowMs))
  }

  /** For announcements, by which an ensemble that serves beats one that does not (U6). */
  get heardMs(): number {
    return Math.max(0, Math.floor(this.#heardUntilMs - this.#parts.state.nowMs))
  }

  /** A longer session suspends the lease until the next renewal, so that it takes no lock which would outlast a claim. */
  get isHeld(): boolean {
    return this.leftMs > 0 && this.#coversSessions
  }

  /** True during the grace. */
  get keepsSessions(): boolean {
    const { state } = this.#parts
    const isInTime = state.nowMs < this.#endMs + this.#graceMs
    return isInTime && this.#coversSessions
  }

  /** True on a follower whose leader has said that it has no lease. */
  get hasLeaderNone(): boolean {
    return this.#hasLeaderNone && this.heardMs === 0 && this.#parts.zab.isFollowing
  }

  tick(wallMs: number): void {
    const { nowMs } = this.#parts.state
    if (wallMs - nowMs - this.#wallAheadMs > maxClockJumpMs) {
      this.#untilMs = this.#heardUntilMs = -Infinity
      this.#awakeSinceMs = nowMs
    }
    this.#wallAheadMs = wallMs - nowMs
    // The next head omits a session that has ended.
    this.sessionMs = Math.min(this.sessionMs, this.#longestSessionMs)
  }

  /** Another peer's lease counts from the start of the probe, because the answer may have waited long. */
  onProbed({ ensembleId, id, leader, ownership }: Announcement, askedMs: number): void {
    if (ensembleId !== this.#parts.state.ensembleId) return
    if (leader !== 0 && leader === id) this.#hasLeaderNone = ownership?.leaseMs === 0
    if (ownership === undefined || ownership.leaseMs === 0 || askedMs < this.#awakeSinceMs) return
    this.#heardUntilMs = Math.max(this.#heardUntilMs, askedMs + ownership.leaseMs)
  }

  /** Call this when sending a head, which may take effect even if the request fails. */
  onSending(head: Head): void {
    this.#graceMs = Math.min(this.#graceMs, profileOf(head)?.graceMs ?? 0)
  }

  onHeadAccessed(): void {
    const { state, zab, options, access } = this.#parts
    const { written: head, writtenMs } = access
    if (head?.claimant !== 0 || head.isClosed || ownerOf(head) !== state.ensembleId) return
    if (head.epoch !== state.currentEpoch || zab.role !== 'leader') return
    if (writtenMs < this.#awakeSinceMs) return
    const wasHeld = this.isHeld
    this.#epoch = head.epoch
    this.#untilMs = this.#heardUntilMs = writtenMs + paceOf(options).leaseMs
    this.#graceMs = profileOf(head)?.graceMs ?? 0
    this.sessionMs = Math.max(usualSessionMs, head.sessionMs)
    // The reads that have waited need a round.
    if (!wasHeld) zab.requestRound()
  }

  get #endMs(): number {
    return this.#epoch === this.#parts.state.currentEpoch ? this.#untilMs : -Infinity
  }

  get #coversSessions(): boolean {
    return this.#longestSessionMs <= this.sessionMs
  }

  get #longestSessionMs(): number {
    return Math.max(usualSessionMs, this.#parts.replica().sessions.longestTimeoutMs)
  }
}
