/**
 * Automatic recovery for peers with a registry. After the quorum is lost, and all replicas have agreed on that for
 * a waiting period (the hold), one replica starts a new ensemble, the successor. Peers of the old ensemble stop voting,
 * set their files aside, and join the successor.
 *
 * Peers exchange announcements of their state, and `own` is this peer's. Only peers with a registry announce the
 * field `healing`, their recovery state. `discovered.heard` has the last announcement of every peer that made contact.
 * `discovered.introduced` is the trusted part: the peers that our discovery lists, or whose discovery lists us.
 *
 *   plan.ts            whether the replicas may recover, and which replica does so
 *   hold.ts            the hold
 *   lineage.ts         which of two ensembles takes precedence
 *   epochs.ts          where the epochs of a new ensemble begin
 *
 * Invariants F14 to F19: docs/internals/PROTOCOL.md.
 */
import type { Configuration, MemberAddress } from '../../ensemble/configuration.ts'
import type { Random } from '../../random.ts'
import type { Announcement, HealingClaims } from '../../step/announcement.ts'
import type { FormationOptions } from '../../step/recovered-state.ts'
import type { Reopening } from '../../step/reopening.ts'
import type { Zab } from '../../zab/zab.ts'
import { awaitsIntroduction, foundersAmong, dataLostCause } from '../membership/bootstrap.ts'
import type { Heard } from '../discovery/discovered-peers.ts'
import type { Obstacle, RecoveryBlocker } from '../support/obstacle.ts'
import { freshProbeMs, fullStopMs, leaderlessMs, takeBackMs } from '../support/timing.ts'
import { bootstrapEpoch, clockEpochOf, epochsSkippedByRecovery, recoveredIdOf } from './epochs.ts'
import { Hold, type HoldParts, type PendingRecovery } from './hold.ts'
import { beats, compareData } from './lineage.ts'
import { isSeed } from './manual.ts'

export interface AutoRecoveryParts extends HoldParts {
  readonly zab: Zab
  readonly random: Random
  readonly voterCount: number
  readonly options: FormationOptions
}

/** What the peer must do now: reopen its store (to recover, or to move its files), or bootstrap an ensemble. */
export type RecoveryAction =
  | Reopening
  | { readonly type: 'bootstrap'; readonly configuration: Configuration }

export class AutoRecovery {
  readonly #parts: AutoRecoveryParts
  readonly #hold: Hold
  /** The recovery that is counting down, or the reason why none can start. `null` while the peer has a leader. */
  #holdResult: PendingRecovery | RecoveryBlocker | null = null
  /** A replica of an ensemble that takes precedence over this peer's, preferably a replica with a leader. */
  #successor: Heard | undefined
  /** Set while the peer does not vote. `rival` is the replica of a related ensemble that it waits for. */
  #abstention: { readonly rival?: Heard } | null
  /** While this peer's files are set aside: when another replica last had a leader. */
  #leaderSeenMs: number | undefined
  /** The highest epoch that this peer has heard of, in any ensemble. */
  #heardEpoch = 0
  #wallMs = 0

  constructor(parts: AutoRecoveryParts) {
    this.#parts = parts
    this.#hold = new Hold(parts)
    // A member starts by abstaining, because its ensemble may have been recovered while it was stopped. That applies
    // only if discovery manages the members (`isBound`: server ids are bound to data directories).
    this.#abstention = parts.state.isBound ? {} : null
  }

  /** Returns the `healing` field of this peer's announcement. */
  announcedState(hasData: boolean): HealingClaims {
    const { state, options } = this.#parts
    return {
      holdMs: this.#hold.holdMs,
      hasAgreed: this.pending?.inMs === 0,
      isDamaged: state.damaged !== null,
      isSuperseded: options.isSuperseded,
      heardEpoch: this.#heardEpoch,
      clockEpoch: clockEpochOf(this.#wallMs),
      dataView: this.#hold.dataView,
      leftMs: this.pending?.inMs ?? null,
      isEmpty: (!hasData || state.damaged !== null) && options.hasSetAside !== true,
    }
  }

  get mayVote(): boolean {
    return this.#abstention === null
  }

  /** The automatic recovery that is counting down, if any. */
  get pending(): PendingRecovery | null {
    return this.#holdResult !== null && 'actor' in this.#holdResult ? this.#holdResult : null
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
    this.#raiseEpochs(own, introduced)
    const successors = introduced.filter((one) => beats(one, own))
    this.#successor = successors.find((one) => this.#hasLiveLeader(one)) ?? successors[0]
    const awaitsSuccessorData = this.#parts.options.hasSetAside === true && !own.hasData
    // Empty replicas need no hold: see membership/lone-start.ts.
    const startsAlone = ![own, ...introduced].some(({ hasData }) => hasData)
    const needsHold = own.leader === 0 && !awaitsSuccessorData && !startsAlone
    if (!needsHold) this.#hold.end()
    this.#holdResult = needsHold ? this.#hold.step(own) : null
    this.#decideVote(own)
    if (own.isLeaving) return this.#maybeStartEnsemble(own)
    if (awaitsSuccessorData) return this.#maybeTakeBack(introduced)
    return this.#maybeSetAside(own) ?? this.#maybeStartEnsemble(own)
  }

  /**
   * Returns true if this peer, shutting down since `closingMs`, has no leader and holds the last copy of the newest data
   * that other replicas could get (F19).
   */
  isLastCopy(own: Announcement, closingMs: number): boolean {
    const { state, discovered } = this.#parts
    if (own.leader !== 0 || !own.hasData || state.damaged !== null) return false
    // The seed (the only voter) of a just recovered ensemble has not discovered the other replicas yet.
    if (isSeed(own.configuration) && this.#successor === undefined) return true
    const staying = discovered.introduced.filter(
      ({ isLeaving, atMs }) => !isLeaving && state.nowMs - atMs < leaderlessMs,
    )
    // Another replica keeps the data if it has a leader, or an intact store that is no older. In the second case it must
    // have answered well after this shutdown began: replicas that are stopped together must not rely on each other.
    const isIntact = ({ hasData, healing }: Heard): boolean =>
      hasData && healing?.isDamaged !== true
    const hasCopy = (one: Heard): boolean => isIntact(one) && compareData(one, own) >= 0
    const keepsData = (one: Heard): boolean =>
      one.leader !== 0 || (hasCopy(one) && one.atMs > closingMs + fullStopMs)
    if (staying.some(keepsData)) return false
    return this.#hold.isRunning || !staying.every(isIntact)
  }

  /**
   * Replaces `obstacle`, the reason why the peer is not ready, if recovery explains the wait better. In order of
   * priority: a successor has a leader; a recovery is counting down; a recovery is needed but blocked; the peer
   * abstains.
   */
  amend(obstacle: Obstacle | null): Obstacle | null {
    const { pending } = this
    const holdResult = this.#holdResult
    const rival = this.#abstention?.rival
    const isEnsembleLost = obstacle?.type === 'leaderless' || obstacle?.type === 'data-seen-earlier'
    if (this.#successor?.leader) return { type: 'superseded', by: this.#successor.ensembleId }
    // Report no countdown for a first bootstrap, which does not wait for the hold.
    if (pending !== null && (isEnsembleLost || pending.type === 'recover')) {
      const { type: how, actor, inMs } = pending
      return { type: 'recovery-pending', how, address: actor.address, inMs }
    }
    const hasQuorum = obstacle?.type === 'leaderless' && obstacle.hasQuorum
    if (isEnsembleLost && !hasQuorum && holdResult !== null && !('actor' in holdResult)) {
      const missing = obstacle.type === 'leaderless' ? obstacle.missing : []
      return { type: 'recovery-blocked', missing, blocker: holdResult }
    }
    if (rival !== undefined && (hasQuorum || obstacle?.type === 'joining')) {
      return { type: 'abstaining', rivalAt: rival.address }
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

  /**
   * Stops voting if the ensemble is superseded, or the hold has elapsed. Otherwise resumes voting, unless a peer of a related
   * ensemble must stop first (F16). The lease keeps a replaced ensemble from serving, so no answer is awaited (U1).
   */
  #decideVote(own: Announcement): void {
    const { state, zab, discovered, options } = this.#parts
    // A peer that has only just made contact counts too, because the next lookup may still introduce it. It may have seen
    // this one abstain, and begun to vote.
    const possiblePeers = (): Heard[] =>
      discovered.heard.filter(
        (one) => discovered.introduced.includes(one) || state.nowMs - one.firstMs < freshProbeMs,
      )
    const isBeaten =
      this.#successor !== undefined ||
      (own.leader === 0 && possiblePeers().some((one) => beats(one, own)))
    if (isBeaten || this.pending?.inMs === 0 || options.isSuperseded) {
      this.#abstention = {}
      zab.resign()
    } else if (this.#abstention !== null) {
      // A peer with a server id votes. Only one that announces `healing` resigns by itself.
      const rival = possiblePeers().find(
        (one) => beats(one, own) || (beats(own, one) && one.id !== 0 && !!one.healing),
      )
      this.#abstention = rival === undefined ? null : { rival }
    }
  }

  #hasLiveLeader({ leader, atMs }: Heard): boolean {
    return leader !== 0 && this.#parts.state.nowMs - atMs < leaderlessMs
  }

  /**
   * Sets this peer's files aside, so that it can join the successor, once the successor has a leader. A successor with
   * a registry raises its epoch above this peer's (`#raiseEpochs`), so in that case wait for the higher epoch too
   * (F17).
   */
  #maybeSetAside(own: Announcement): RecoveryAction | null {
    const successor = this.#successor
    if (successor === undefined || !this.#hasLiveLeader(successor)) return null
    const raisesItsEpoch = successor.healing !== undefined
    if (raisesItsEpoch && successor.epoch <= own.epoch) return null
    return { type: 'set-aside', successorId: successor.ensembleId }
  }

  /**
   * Restores the files that were set aside if the successor is lost before this peer syncs: they may be the only data
   * (F15).
   */
  #maybeTakeBack(introduced: readonly Heard[]): RecoveryAction | null {
    const { nowMs } = this.#parts.state
    const { listing, lookupProblem } = this.#parts.discovered
    // A settled successor looks for nobody, so its silence says nothing until this peer can find it.
    const isBlind = listing === null || lookupProblem !== null
    const mayLive = isBlind || introduced.some((one) => this.#hasLiveLeader(one))
    if (this.#leaderSeenMs === undefined || mayLive) this.#leaderSeenMs = nowMs
    return nowMs - this.#leaderSeenMs >= takeBackMs ? { type: 'take-back' } : null
  }

  /** Starts the new ensemble if the hold has elapsed on all replicas, and they have chosen this peer (the actor). */
  #maybeStartEnsemble(own: Announcement): RecoveryAction | null {
    const { state, random, discovered, voterCount } = this.#parts
    const { pending } = this
    if (pending?.inMs !== 0 || !pending.isConfirmed || pending.actor.boot !== own.boot) return null
    if (pending.type === 'recover') {
      const ensembleId = recoveredIdOf(this.#wallMs, random.uint32())
      return { type: 'recover', ensembleId, epoch: state.epochFloor + epochsSkippedByRecovery }
    }
    if (awaitsIntroduction(discovered, state.nowMs)) return null
    // Some replicas may still announce the id of an ensemble whose data is lost. Empty replicas join the lowest id, so
    // the new id must be below all announced ids.
    const announcedIds = [own, ...discovered.heard].map((one) => one.ensembleId || Infinity)
    const ensembleId = Math.max(1, random.identifier() % Math.min(...announcedIds))
    const members = foundersAmong(pending.listed, voterCount)
    const configuration = { ensembleId, version: 1, members, cause: dataLostCause, supersedes: [] }
    return { type: 'bootstrap', configuration }
  }
}
