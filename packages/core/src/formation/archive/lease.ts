/**
 * The owner's lease, if the archive is also the registry. DNS keeps listing replicas behind a partition, but a registry
 * does not. So a member that has lost its leader claims the head once that is silent, and the leader must have paused by then.
 *
 * A member claims no sooner than `claimAfterMs` plus the longest session after each of these, so each renews the lease:
 * - a write of the head, from the time at which it was sent;
 * - a round of pings that every member has answered, from its start.
 *
 * The lease belongs to the ensemble. Its peers pass it on in the answers to probes, so a new leader needs no archive.
 *
 * Invariant U1: a partition between the members that the head names never makes two owners.
 */
import type { Member } from '../../ensemble/configuration.ts'
import type { Replica } from '../../state/replica.ts'
import type { Announcement } from '../../step/announcement.ts'
import type { ZabState } from '../../zab/state.ts'
import type { Zab } from '../../zab/zab.ts'
import type { HeadAccess } from './head-access.ts'
import type { HeadWatch } from './head-watch.ts'
import { ownerOf } from './own-data.ts'
import { leaseMs, maxClockJumpMs, usualSessionMs } from './timing.ts'

export interface LeaseParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly access: HeadAccess
  readonly watch: HeadWatch
  readonly replica: () => Replica
}

/** A round of pings that this leader waits for. */
interface Round {
  readonly epoch: number
  readonly number: number
  readonly startMs: number
  readonly sessionMs: number
  /** A member waits for a long session only if its log has that session, and so this zxid. */
  readonly loggedUpTo: number
}

export class Lease {
  /** The longest session timeout that every claimant is known to wait for. */
  sessionMs = usualSessionMs
  readonly #parts: LeaseParts
  #untilMs = -Infinity
  #round: Round | null = null
  #hasLeaderNone = false
  #wallAheadMs = Infinity
  /** The monotonic clock stops while a machine sleeps, so nothing from before this time counts. */
  #awakeSinceMs = -Infinity

  constructor(parts: LeaseParts) {
    this.#parts = parts
  }

  get leftMs(): number {
    return Math.max(0, Math.floor(this.#untilMs - this.#parts.state.nowMs))
  }

  /** A longer session suspends the lease until the next renewal, so that it takes no lock which would outlast a claim. */
  get isHeld(): boolean {
    return this.leftMs > 0 && this.#longestSessionMs <= this.sessionMs
  }

  /** True on a follower whose leader has said that it has no lease. */
  get hasLeaderNone(): boolean {
    return this.#hasLeaderNone && this.leftMs === 0 && this.#parts.zab.isFollowing
  }

  /** On a leader: the members that have not answered the current round. */
  get missed(): readonly Member[] {
    const { state, zab } = this.#parts
    const { number = Infinity, loggedUpTo = 0 } = this.#round ?? {}
    const removed = (state.configurations.before?.members ?? []).filter(
      ({ id }) => !state.members.some((one) => one.id === id),
    )
    return [...state.members, ...removed].filter(({ id, hasLeft }) => {
      const { round = 0, ackedUpTo = 0 } = zab.servedLearners?.get(id) ?? {}
      return id !== state.id && hasLeft !== true && (round < number || ackedUpTo < loggedUpTo)
    })
  }

  tick(wallMs: number): void {
    const { nowMs } = this.#parts.state
    if (wallMs - nowMs > this.#wallAheadMs + maxClockJumpMs) {
      this.#untilMs = -Infinity
      this.#awakeSinceMs = nowMs
    }
    this.#wallAheadMs = wallMs - nowMs
    // The next head omits a session that has ended.
    this.sessionMs = Math.min(this.sessionMs, this.#longestSessionMs)
  }

  /** Adopts the lease of another peer. It counts from the start of the probe, because the answer may have waited long. */
  onProbed({ ensembleId, id, leader, ownership }: Announcement, askedMs: number): void {
    if (ensembleId !== this.#parts.state.ensembleId) return
    if (leader !== 0 && leader === id) this.#hasLeaderNone = ownership?.leaseMs === 0
    if (ownership !== undefined) this.#extend(askedMs, ownership.leaseMs, ownership.sessionMs)
  }

  maybeRenewByHead(): void {
    const { state, access } = this.#parts
    const head = access.written
    if (head?.claimant === 0 && !head.isClosed && ownerOf(head) === state.ensembleId)
      this.#extend(access.writtenMs, leaseMs, head.sessionMs)
  }

  /** Only for a leader that nothing else pauses. */
  maybeRenewByRound(): void {
    const { state, access, watch } = this.#parts
    const round = this.#round
    if (round?.epoch !== state.currentEpoch || round.sessionMs !== this.#longestSessionMs)
      return this.#beginRound()
    // Replicas that were all stopped may have been replaced, so an expired lease needs the archive if that answers.
    const hasArchiveFailed = access.failedMs >= Math.max(this.#awakeSinceMs, state.nowMs - leaseMs)
    if (this.missed.length > 0 || (this.leftMs === 0 && !hasArchiveFailed)) return
    // This peer is a member too. Followers clear their watch while they follow.
    watch.restartHold()
    this.#extend(round.startMs, leaseMs, round.sessionMs)
    this.#beginRound()
  }

  get #longestSessionMs(): number {
    return Math.max(usualSessionMs, this.#parts.replica().sessions.longestTimeoutMs)
  }

  #beginRound(): void {
    const { state, zab, replica } = this.#parts
    const sessionMs = this.#longestSessionMs
    this.#round = {
      epoch: state.currentEpoch,
      number: this.isHeld ? zab.nextRound() : zab.requestRound(),
      startMs: state.nowMs,
      sessionMs,
      loggedUpTo: sessionMs > usualSessionMs ? replica().lastApplied : 0,
    }
    if (!this.isHeld) state.outbox.stepAgain()
  }

  #extend(fromMs: number, forMs: number, sessionMs: number): void {
    if (fromMs < this.#awakeSinceMs || fromMs + forMs <= this.#untilMs) return
    this.#untilMs = fromMs + forMs
    this.sessionMs = Math.max(usualSessionMs, sessionMs)
  }
}
