/**
 * The owner's lease, if the archive is also the registry. DNS keeps listing replicas behind a partition, but a registry
 * does not. So a member that has lost its leader claims the head once that is silent, and the leader must have paused by then.
 *
 * A member claims no sooner than `claimAfterMs` plus the longest session after each of these, so each renews the lease:
 * - a write of the head, from the time at which it was sent;
 * - a round of pings that every member has answered, from its start. That does not stop a replica which is no member,
 *   so `bucketOutage=stop` does without it.
 *
 * The lease belongs to the ensemble. Its peers pass it on in the answers to probes, so a new leader needs no archive.
 *
 * Invariants: U1 a partition between members never makes two owners; U7 an ensemble that may have been replaced first
 * tries the archive; U8 with `bucketOutage=stop`, only the head renews the lease; U15 no lease outlasts a final head.
 */
import type { Member } from '../../ensemble/configuration.ts'
import type { Replica } from '../../state/replica.ts'
import type { Announcement } from '../../step/announcement.ts'
import type { ArchiveOptions } from '../../step/archive.ts'
import type { ZabState } from '../../zab/state.ts'
import type { Zab } from '../../zab/zab.ts'
import { persistLeaderTimeMs } from '../support/timing.ts'
import type { Claim } from './claim.ts'
import type { HeadAccess } from './head-access.ts'
import type { HeadWatch } from './head-watch.ts'
import type { MarkerAccess } from './marker-access.ts'
import { isFinalHead, ownerOf } from './own-data.ts'
import {
  finalHoldMs,
  lapseMs,
  leaseMs,
  maxClockJumpMs,
  maxPollGapMs,
  maxRestartGapMs,
  pollMs,
  retryMs,
  usualSessionMs,
} from './timing.ts'
import type { WatchFile } from './watch-file.ts'

interface LeaseParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly access: HeadAccess
  readonly watch: HeadWatch
  readonly file: WatchFile
  readonly claim: Claim
  readonly marker: MarkerAccess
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
  /** True if a write of the head has renewed the lease. */
  isByHead = false
  readonly #parts: LeaseParts
  #untilMs = -Infinity
  /** When the lease was last renewed, even before a restart or a sleep. */
  #renewedMs = -Infinity
  /** The last epoch in which this peer has renewed the lease itself, and the one in which it has surrendered it since. */
  #renewedIn = 0
  #surrenderedIn = 0
  #outageMs = 0
  #nextPersistMs = -Infinity
  #tickMs: number | undefined
  #round: Round | null = null
  #hasLeaderNone = false
  #wallAheadMs = Infinity
  /** The monotonic clock stops while a machine sleeps, so nothing from before this time counts. */
  #awakeSinceMs = -Infinity

  constructor(parts: LeaseParts) {
    this.#parts = parts
  }

  get leftMs(): number {
    if (this.#isVoid || (this.#needsHead && !this.isByHead)) return 0
    return Math.max(0, Math.floor(this.#untilMs - this.#parts.state.nowMs))
  }

  /** A longer session suspends the lease until the next renewal, so that it takes no lock which would outlast a claim. */
  get isHeld(): boolean {
    return this.leftMs > 0 && this.#longestSessionMs <= this.sessionMs
  }

  /** How long this peer has led while its requests failed, since the lease was last renewed (U7). */
  get outageMs(): number {
    return this.#outageMs
  }

  /** True on a leader that has sent a final head. In its epoch, only another write of the head renews the lease. */
  get isSurrendered(): boolean {
    const { state, zab } = this.#parts
    return zab.servedLearners !== null && this.#surrenderedIn === state.currentEpoch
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
    const { state, zab, access } = this.#parts
    const { nowMs } = state
    if (this.#tickMs === undefined) this.#recall(wallMs)
    const [gapMs, sleptMs] = [nowMs - (this.#tickMs ?? nowMs), wallMs - nowMs - this.#wallAheadMs]
    if (sleptMs > maxClockJumpMs) {
      this.#untilMs = -Infinity
      this.#awakeSinceMs = nowMs
      this.#renewedMs -= sleptMs
    }
    if (Math.max(gapMs, sleptMs) >= maxPollGapMs) this.#noteOutage(0)
    else if (access.failure !== undefined && zab.role === 'leader')
      this.#noteOutage(Math.min(this.#outageMs + gapMs, leaseMs))
    this.#tickMs = nowMs
    this.#wallAheadMs = wallMs - nowMs
    // The next head omits a session that has ended.
    this.sessionMs = Math.min(this.sessionMs, this.#longestSessionMs)
  }

  /** Adopts the lease of another peer. It counts from the start of the probe, because the answer may have waited long. */
  onProbed({ ensembleId, id, leader, ownership }: Announcement, askedMs: number): void {
    if (ensembleId !== this.#parts.state.ensembleId) return
    if (leader !== 0 && leader === id) this.#hasLeaderNone = ownership?.leaseMs === 0
    if (ownership === undefined || ownership.leaseMs === 0) return
    this.#extend(askedMs, ownership.leaseMs, ownership.sessionMs, ownership.isByHead === true)
  }

  maybeRenewByHead(): void {
    const { state, access } = this.#parts
    const head = access.written
    if (head?.claimant !== 0 || head.isClosed || ownerOf(head) !== state.ensembleId) return
    if (isFinalHead(head)) return
    this.#extend(access.writtenMs, leaseMs, head.sessionMs, true)
    this.#renewedIn = Math.max(this.#renewedIn, head.epoch)
    this.#surrenderedIn = 0
  }

  /** Call this when sending a final head, which may take effect even if the request fails. */
  surrender(): void {
    this.#surrenderedIn = this.#parts.state.currentEpoch
  }

  /** Only for a leader that nothing else pauses. */
  maybeRenewByRound(): void {
    const { state, watch, claim } = this.#parts
    if (this.#needsHead || this.isSurrendered) return
    const round = this.#round
    if (round?.epoch !== state.currentEpoch || round.sessionMs !== this.#longestSessionMs)
      return this.#beginRound()
    if (this.missed.length > 0 || (this.leftMs === 0 && !this.#isArchiveDown)) return
    // This peer is a member too, and an earlier claim of it would spare it the hold. Followers forget both while they follow.
    claim.forget()
    watch.discardHold()
    if (!watch.mayEcho()) return
    this.#extend(round.startMs, leaseMs, round.sessionMs, false)
    this.#renewedIn = round.epoch
    this.#beginRound()
  }

  /** Continues from the peer's last run. Each run tries the archive for some seconds itself, and an old outage does not count. */
  #recall(wallMs: number): void {
    const { state, options } = this.#parts
    const ageMs = wallMs - (state.options.formation?.ledAtMs ?? -Infinity)
    if (ageMs >= 0) this.#renewedMs = state.nowMs - ageMs
    const { outageMs = 0, writtenAtMs = -Infinity } = options.watched ?? {}
    if (Math.abs(wallMs - writtenAtMs) < maxRestartGapMs)
      this.#noteOutage(Math.min(outageMs, leaseMs - retryMs))
  }

  /** Stores the outage in steps of `pollMs`. */
  #noteOutage(ms: number): void {
    const isStep = Math.floor(ms / pollMs) !== Math.floor(this.#outageMs / pollMs)
    this.#outageMs = ms
    if (isStep) this.#parts.file.write()
  }

  /** Any member may still have a copy of the lease that an earlier leader has surrendered, and pass it on. */
  get #isVoid(): boolean {
    const { state, zab, marker } = this.#parts
    if (this.isSurrendered) return true
    const isInherited = zab.role === 'leader' && this.#renewedIn !== state.currentEpoch
    return isInherited && marker.applied?.isFinal === true
  }

  get #needsHead(): boolean {
    return this.#parts.options.stopsInOutage && this.#parts.zab.role === 'leader'
  }

  /**
   * An expired lease needs the archive if that answers. One failure proves little after a long stop: the replicas may have
   * been replaced, and a network that has just started often fails at first.
   */
  get #isArchiveDown(): boolean {
    const { state, access, marker } = this.#parts
    const safeMs = marker.applied?.isFinal === true ? finalHoldMs : lapseMs
    if (state.nowMs - this.#renewedMs >= safeMs && this.#outageMs < leaseMs) return false
    return access.failedMs >= Math.max(this.#awakeSinceMs, state.nowMs - leaseMs)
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

  #extend(fromMs: number, forMs: number, sessionMs: number, isByHead: boolean): void {
    const { state } = this.#parts
    if (fromMs < this.#awakeSinceMs || (this.#needsHead && !isByHead)) return
    const isUsable = this.isByHead || !this.#needsHead
    if (isUsable && fromMs + forMs <= this.#untilMs) return
    this.#untilMs = fromMs + forMs
    this.#renewedMs = this.#untilMs - leaseMs
    this.isByHead = isByHead
    this.sessionMs = Math.max(usualSessionMs, sessionMs)
    this.#noteOutage(0)
    if (state.nowMs < this.#nextPersistMs) return
    this.#nextPersistMs = state.nowMs + persistLeaderTimeMs
    state.outbox.add({ type: 'persist-leader-time', wallMs: this.#renewedMs + this.#wallAheadMs })
  }
}
