/**
 * Automatic recovery for peers with `volumes=false`. After the quorum is lost, and all replicas have agreed on that for
 * a waiting period (the hold), one replica starts a new ensemble, the successor. Peers of the old ensemble stop voting,
 * set their files aside, and join the successor.
 *
 *   restart-plan.ts  whether the replicas may recover, and which replica does so
 *   restart-hold.ts  the hold
 *   absences.ts      how unresponsive addresses affect the hold
 *   clearance.ts     when a peer may vote after a start, or after agreeing to a recovery
 *   lineage.ts       which of two ensembles takes precedence
 *   epochs.ts        where the epochs of a new ensemble begin
 *
 * Invariants F14 to F19: docs/internals/PROTOCOL.md.
 */
import type { Configuration, MemberAddress } from '../ensemble/configuration.ts'
import type { Random } from '../random.ts'
import type { Announcement, HealingClaims } from '../step/announcement.ts'
import type { FormationOptions } from '../step/recovered-state.ts'
import type { Reopening } from '../step/reopening.ts'
import type { Zab } from '../zab/zab.ts'
import { awaitsIntroduction, foundersAmong, renewalCause } from './bootstrap.ts'
import type { Heard } from './discovered-peers.ts'
import type { VoteBlocker, Obstacle, RestartBlock } from './obstacle.ts'
import { briefStopMs, fullStopMs, leaderlessMs, noteLedMs, takeBackMs } from './timing.ts'
import { voteBlockerOf, possibleRivals, type Abstention } from './clearance.ts'
import { bootstrapEpoch, clockEpochOf, epochsSkippedByRestart, recoveredIdOf } from './epochs.ts'
import { Hold, type HoldParts, type Pending } from './restart-hold.ts'
import { beats } from './lineage.ts'
import { isSeed } from './recovery.ts'

export interface HealingParts extends HoldParts {
  readonly zab: Zab
  readonly random: Random
  readonly options: FormationOptions
}

/** What the peer must do now. */
export type RecoveryAction =
  | Reopening
  | { readonly type: 'found'; readonly configuration: Configuration }

export class Healing {
  readonly #parts: HealingParts
  readonly #hold: Hold
  /** The recovery that is counting down, or the reason why none can start. `null` while the peer has a leader. */
  #restart: Pending | RestartBlock | null = null
  /** A replica of an ensemble that takes precedence over this peer's, preferably a replica with a leader. */
  #successor: Heard | undefined
  /** Since when and why the peer does not vote. `null` while it may vote. */
  #abstention: (Abstention & { readonly blocker: VoteBlocker | null }) | null
  /** When a leader was last known. */
  #leaderSeenMs: number | undefined
  #nextPersistMs = -Infinity
  #isFirstStep = true
  #heardEpoch = 0
  #wallMs = 0

  constructor(parts: HealingParts) {
    this.#parts = parts
    this.#hold = new Hold(parts)
    this.#abstention = parts.state.isBound
      ? { sinceMs: -Number.MAX_VALUE, followsBriefStop: false, blocker: { type: 'no-lookup' } }
      : null
  }

  /** Returns the recovery state that this peer announces to other peers. */
  claims(hasData: boolean): HealingClaims {
    const { state, options } = this.#parts
    return {
      view: this.#hold.view,
      holdMs: this.#hold.holdMs,
      hasAgreed: this.pending?.inMs === 0,
      isDamaged: state.damaged !== null,
      isSuperseded: options.isSuperseded,
      heardEpoch: this.#heardEpoch,
      clockEpoch: clockEpochOf(this.#wallMs),
      dataView: this.#hold.dataView,
      leftMs: this.pending?.inMs ?? null,
      isEmpty: !hasData && options.hasSetAside !== true,
    }
  }

  get mayVote(): boolean {
    return this.#abstention === null
  }

  /** The automatic recovery that is counting down, if any. */
  get pending(): Pending | null {
    return this.#restart !== null && 'actor' in this.#restart ? this.#restart : null
  }

  /** The addresses to keep probing during the hold. */
  get watched(): readonly MemberAddress[] {
    return this.#hold.addresses
  }

  /**
   * Advances the hold, and decides whether this peer may vote. `own` is the state that the peer announces. Returns an
   * action if the peer must set its files aside, restore them, or start the new ensemble.
   */
  step(own: Announcement, wallMs: number): RecoveryAction | null {
    const { introduced } = this.#parts.discovered
    this.#wallMs = wallMs
    if (this.#isFirstStep) this.#measureDowntime()
    this.#raiseEpochs(own, introduced)
    const successors = introduced.filter((one) => beats(one, own))
    this.#successor = successors.find((one) => this.#hasLiveLeader(one)) ?? successors[0]
    const awaitsSuccessorData = this.#parts.options.hasSetAside === true && !own.hasData
    if (own.leader !== 0 || awaitsSuccessorData) this.#hold.end()
    this.#restart = own.leader !== 0 || awaitsSuccessorData ? null : this.#hold.step(own)
    this.#decideVote(own)
    this.#maybePersistLeaderTime(own)
    if (own.isLeaving) return this.#maybeRestart(own)
    if (awaitsSuccessorData) return this.#maybeTakeBack(introduced)
    return this.#maybeSetAside(own) ?? this.#maybeRestart(own)
  }

  /**
   * Returns true if this peer, shutting down since `closingMs`, has no leader and holds the last copy of the data that
   * empty replicas could get (F19).
   */
  isLastCopy(own: Announcement, closingMs: number): boolean {
    const { state, discovered } = this.#parts
    if (own.leader !== 0 || !own.hasData || state.damaged !== null) return false
    // The seed (the only voter) of a just recovered ensemble has not discovered the other replicas yet.
    if (isSeed(own.configuration) && this.#successor === undefined) return true
    const staying = discovered.introduced.filter(
      ({ isLeaving, atMs }) => !isLeaving && state.nowMs - atMs < leaderlessMs,
    )
    // Survivors that are stopped together must not rely on each other, nor on a corrupt store.
    const keepsData = ({ hasData, leader, atMs, healing }: Heard): boolean =>
      leader !== 0 || (hasData && atMs > closingMs + fullStopMs && healing?.isDamaged !== true)
    if (staying.some(keepsData)) return false
    return this.#hold.isRunning || staying.some(({ hasData }) => !hasData)
  }

  /** Replaces the general obstacle with a more specific one if automatic recovery explains the wait. */
  amend(obstacle: Obstacle | null): Obstacle | null {
    const { pending } = this
    const restart = this.#restart
    const blocker = this.#abstention?.blocker ?? null
    const isLost = obstacle?.type === 'leaderless' || obstacle?.type === 'seen-data'
    if (this.#successor?.leader) return { type: 'superseded', by: this.#successor.ensembleId }
    // Report no countdown for a first bootstrap, which does not wait for the hold.
    if (pending !== null && (isLost || pending.type === 'recover')) {
      const { type: how, actor, inMs } = pending
      return { type: 'restarting', how, address: actor.address, inMs }
    }
    const hasQuorum = obstacle?.type === 'leaderless' && obstacle.hasQuorum
    if (isLost && !hasQuorum && restart !== null && !('actor' in restart)) {
      const missing = obstacle.type === 'leaderless' ? obstacle.missing : []
      return { type: 'restart-blocked', missing, block: restart }
    }
    if (blocker !== null && (hasQuorum || obstacle?.type === 'joining')) {
      return { type: 'abstaining', blocker }
    }
    return obstacle
  }

  /**
   * Makes this peer's next epoch exceed all epochs that it has heard of (F18). If an ensemble that loses to ours has an
   * equal or higher epoch, ends the current epoch to get above it (F17).
   */
  #raiseEpochs(own: Announcement, introduced: readonly Heard[]): void {
    const { state, zab } = this.#parts
    for (const { epoch, healing } of [own, ...introduced]) {
      this.#heardEpoch = Math.max(this.#heardEpoch, epoch, healing?.heardEpoch ?? 0)
    }
    const clocks = [own, ...introduced].map(({ healing }) => healing?.clockEpoch ?? 0)
    state.knownEpoch = own.hasData ? this.#heardEpoch : bootstrapEpoch(clocks, this.#heardEpoch) - 1
    const loserHasReachedEpoch = introduced.some((one) => beats(own, one) && one.epoch >= own.epoch)
    if (loserHasReachedEpoch && own.leader !== 0) zab.endEpoch()
  }

  #measureDowntime(): void {
    this.#isFirstStep = false
    const stoppedMs = this.#wallMs - (this.#parts.options.ledAtMs ?? -Infinity)
    const followsBriefStop = stoppedMs >= 0 && stoppedMs < briefStopMs
    this.#abstention &&= { ...this.#abstention, followsBriefStop }
  }

  /** Periodically persists the time while there is a leader, so that the next start can measure its downtime. */
  #maybePersistLeaderTime(own: Announcement): void {
    const { nowMs, outbox, checksSilence } = this.#parts.state
    // In the first step after a process pause, `own.leader` may be stale.
    if (own.leader === 0 || !this.mayVote || !checksSilence || nowMs < this.#nextPersistMs) return
    this.#nextPersistMs = nowMs + noteLedMs
    outbox.add({ type: 'note-led', wallMs: this.#wallMs })
  }

  /**
   * Stops voting if the ensemble is superseded, or the hold has elapsed. Otherwise resumes voting once clearance.ts
   * allows it.
   */
  #decideVote(own: Announcement): void {
    const { state, zab, discovered, options } = this.#parts
    const { nowMs } = state
    // A successor that starts at the same time may have seen this peer abstain, and begun to vote itself (F16).
    const isBeaten =
      this.#successor !== undefined ||
      (own.leader === 0 && possibleRivals(discovered, nowMs).some((one) => beats(one, own)))
    if (isBeaten || this.pending?.inMs === 0 || options.isSuperseded) {
      this.#abstention = { sinceMs: nowMs, followsBriefStop: false, blocker: null }
      zab.resign()
    } else if (this.#abstention !== null) {
      const blocker = voteBlockerOf(own, discovered, this.#abstention, nowMs)
      this.#abstention = blocker === null ? null : { ...this.#abstention, blocker }
    }
  }

  #hasLiveLeader({ leader, atMs }: Heard): boolean {
    return leader !== 0 && this.#parts.state.nowMs - atMs < leaderlessMs
  }

  /**
   * Sets this peer's files aside once the successor has a leader in a higher epoch (F17). A successor without
   * `volumes=false` never raises its epoch for this purpose, so its epoch is not checked.
   */
  #maybeSetAside(own: Announcement): RecoveryAction | null {
    const successor = this.#successor
    if (successor === undefined || !this.#hasLiveLeader(successor)) return null
    if (successor.healing !== undefined && successor.epoch <= own.epoch) return null
    return { type: 'set-aside', successorId: successor.ensembleId }
  }

  /**
   * Restores the files that were set aside if the successor is lost before this peer syncs: they may be the only data
   * (F15).
   */
  #maybeTakeBack(introduced: readonly Heard[]): RecoveryAction | null {
    const { nowMs } = this.#parts.state
    if (this.#leaderSeenMs === undefined || introduced.some((one) => this.#hasLiveLeader(one)))
      this.#leaderSeenMs = nowMs
    return nowMs - this.#leaderSeenMs >= takeBackMs ? { type: 'take-back' } : null
  }

  /** Starts the new ensemble if the hold has elapsed on all replicas, and they have chosen this peer (the actor). */
  #maybeRestart(own: Announcement): RecoveryAction | null {
    const { state, random, discovered, voterCount } = this.#parts
    const { pending } = this
    if (pending?.inMs !== 0 || !pending.isConfirmed || pending.actor.boot !== own.boot) return null
    if (pending.type === 'recover') {
      const ensembleId = recoveredIdOf(this.#wallMs, random.uint32())
      return { type: 'recover', ensembleId, epoch: state.epochFloor + epochsSkippedByRestart }
    }
    if (awaitsIntroduction(discovered, state.nowMs)) return null
    // Some replicas may still name an ensemble whose data is lost. Empty replicas join the lowest id, so the new id
    // must be below those.
    const entered = [own, ...discovered.heard].map((one) => one.ensembleId || Infinity)
    const ensembleId = Math.max(1, random.identifier() % Math.min(...entered))
    const members = foundersAmong(pending.listed, voterCount)
    const configuration = { ensembleId, version: 1, members, cause: renewalCause, supersedes: [] }
    return { type: 'found', configuration }
  }
}
