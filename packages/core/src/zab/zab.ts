/**
 * Zab consensus: the only place where a phase changes. A peer is in ELECTION, or follows, or leads.
 * Each of these is one object that holds all its state and is replaced as a whole, so nothing stale
 * survives. DISCOVERY, SYNCHRONIZATION and BROADCAST are phases of following and of leading.
 *
 *   Election ──► Leading ──► Election       elected; then cannot lead, loses its quorum or hands over
 *   Election ──► Following ──► Election     another peer leads; then it falls silent or refuses
 *
 * The paper is Junqueira, Reed, Serafini: "Zab: High-performance broadcast for primary-backup
 * systems" (DSN 2011). Names are those of ZooKeeper and of its TLA+ specification.
 */
import type { CoreStatus } from '../step/effects.ts'
import type { Configuration, Member } from '../ensemble/configuration.ts'
import type { DirectoryId, PeerId } from '../ids.ts'
import type { Agreement } from './agreement.ts'
import type { Replica } from '../state/replica.ts'
import type { Zxid } from '../zxid.ts'
import { Election, type Elected, type Notification, type RoundCounter } from './election.ts'
import { Following } from './following.ts'
import type { FollowerInfo, Learner } from './learner.ts'
import type { LearnerSync } from './learner-sync.ts'
import { Leading } from './leading.ts'
import { isSaveMessage, type Message, type Role } from '../step/messages.ts'
import type { Page } from '../state/page.ts'
import type { PageEnd } from '../zxid.ts'
import type { ZabState } from './state.ts'
import type { UnsavedPages } from './unsaved-pages.ts'

/** The reason for a peer's first election. Only that one is routine. */
const startReason = 'starts'

type Phase = Election | Following | Leading

const impostorReason = 'a number on this link is no longer bound to its directory'

export class Zab implements Agreement {
  readonly #state: ZabState
  /** The ensemble id to use if this peer founds an ensemble. */
  readonly #ensembleId: number
  readonly #rounds: RoundCounter = { round: 0 }
  /** FOLLOWERINFO from linked peers that elected this one before it knew of its election. */
  readonly #earlyFollowerInfos = new Map<PeerId, FollowerInfo>()
  #phase: Phase
  #lastReason = startReason
  /** When the last election has ended. */
  #electedMs = 0
  /** The configuration in force when the links were last checked against it. */
  #checkedConfiguration: Configuration | null = null
  /** True if another peer is to lead: this one is no candidate in the next election. */
  #standsAsideNext = false
  #closing = false
  #finished = false

  constructor(state: ZabState, ensembleId: number) {
    this.#state = state
    this.#ensembleId = ensembleId
    this.#phase = new Election(state, this.#rounds, 0)
  }

  get role(): Role {
    if (this.#phase instanceof Leading) return 'leader'
    if (!(this.#phase instanceof Following)) return 'looking'
    return this.#state.isVoter ? 'follower' : 'observer'
  }

  /** The zxid after which the log must keep all pages for learners, or `null`. */
  get pinned(): Zxid | null {
    return this.#phase instanceof Leading ? this.#phase.pinned : null
  }

  /** True if this peer is synced with another peer that leads. */
  get isFollowing(): boolean {
    return this.#phase instanceof Following && this.#phase.phase === 'broadcast'
  }

  /** That other peer, or 0. */
  get followed(): PeerId {
    return this.#phase instanceof Following && this.isFollowing ? this.#phase.leader : 0
  }

  get receivesSnapshot(): boolean {
    return this.#phase instanceof Following && this.#phase.receivesSnapshot
  }

  get status(): CoreStatus {
    const phase = this.#phase
    const { id, currentEpoch, damaged, membership, configuration } = this.#state
    const looking = phase instanceof Election
    return {
      id,
      role: this.role,
      phase: phase.phase,
      leader: looking ? 0 : phase instanceof Following ? phase.leader : id,
      epoch: currentEpoch,
      ready: phase.phase === 'broadcast',
      hasJoined: true,
      missingVoters: looking && this.#state.mayFound ? phase.missingVoters : [],
      damaged,
      membership,
      configurationVersion: configuration?.version ?? 0,
      isReconfiguring: this.#state.configurations.before !== null,
      reason: this.#reasonWith(looking ? `${phase.reason} (${this.#lastReason})` : phase.reason),
      routineStep: looking && this.#lastReason !== startReason ? null : phase.routineStep,
    }
  }

  #reasonWith(reason: string): string {
    const { membership, configuration } = this.#state
    if (membership !== 'none' || configuration === null) return reason
    return `${reason}; no member by version ${String(configuration.version)} of the configuration`
  }

  get readIndex(): Zxid {
    return this.#phase instanceof Leading ? this.#phase.readIndex : this.#state.lastCommitted
  }

  nextRound(): number {
    return this.#phase instanceof Leading ? this.#phase.nextRound() : 0
  }

  requestRound(): number {
    return this.#phase instanceof Leading ? this.#phase.requestRound() : 0
  }

  hasSyncedQuorum(members: readonly Member[]): boolean {
    return this.#phase instanceof Leading && this.#phase.hasSyncedQuorum(members)
  }

  /** The synced learners of this peer; empty if it does not lead. */
  get syncedLearners(): readonly PeerId[] {
    return this.#phase instanceof Leading ? this.#phase.syncedLearners : []
  }

  /** The learners, if this peer is an established leader that is not handing over; otherwise `null`. */
  get servedLearners(): ReadonlyMap<PeerId, Readonly<Learner>> | null {
    return this.#phase instanceof Leading ? this.#phase.servedLearners : null
  }

  /** On a leader whose commits wait for the shared storage: also before it is established, and while it hands over. */
  get unsaved(): UnsavedPages | null {
    return this.#phase instanceof Leading ? this.#phase.unsaved : null
  }

  /** Changes this peer's server id, and closes all its links. Does nothing on a leader, which must hand over first. */
  renumber(id: PeerId): void {
    const state = this.#state
    if (id === state.id || this.#phase instanceof Leading) return
    const reason = id === 0 ? 'is no member any more' : startReason
    for (const peer of [...state.links]) state.disconnect(peer, reason)
    this.#earlyFollowerInfos.clear()
    state.id = id
    this.#startElection(reason)
    state.machine.renumber(id)
  }

  /** Gives up this peer's server id at once, even if it leads. */
  resign(): void {
    if (this.#phase instanceof Leading) this.#startElection('resigns')
    this.renumber(0)
  }

  /** Ends this leader's epoch gracefully. It may be elected again. */
  endEpoch(): void {
    if (this.#phase instanceof Leading) this.#phase.handOver()
    this.#settle()
  }

  /** Adopts a newer committed configuration of this ensemble. Only a peer in ELECTION ("looking") needs to. */
  learnOf(configuration: Configuration | null): void {
    if (!(this.#phase instanceof Election) || this.#closing) return
    this.#state.learnOf(configuration)
    this.#dropImpostors()
  }

  /** The time until which no tick is needed. */
  get restsUntilMs(): number {
    return this.#phase instanceof Election || this.#closing ? -Infinity : this.#phase.restsUntilMs
  }

  onTick(): void {
    this.#tickPhase()
    this.#settle()
    const successor = this.#phase instanceof Leading ? this.#phase.stepStarvation() : null
    if (successor !== null) this.handOver(successor)
  }

  onLinkUp(peer: PeerId, directoryId?: DirectoryId, isIndirect = false): void {
    const state = this.#state
    state.linkUp(peer, directoryId)
    if (isIndirect) state.indirectLinks.add(peer)
    this.#earlyFollowerInfos.delete(peer)
    if (state.id === 0 || state.isImpostor(peer)) state.disconnect(peer, impostorReason)
    else if (this.#phase instanceof Election) this.#phase.onLinkUp(peer)
    else this.#notify(peer, false)
  }

  onLinkDown(peer: PeerId, reason: string): void {
    if (!this.#state.isLinked(peer)) return
    this.#state.linkDown(peer)
    this.#forget(peer, reason)
    this.#settle()
  }

  onMessage(from: PeerId, message: Message): void {
    // Ignore messages from a link that this peer has already broken.
    if (!this.#state.isLinked(from) || message.type === 'report' || isSaveMessage(message)) return
    if (message.type === 'exiting') return void this.#state.exitedMs.set(from, this.#state.nowMs)
    if (message.type === 'notification') this.#onNotification(from, message)
    else if (this.#phase instanceof Leading) this.#phase.onMessage(from, message)
    else if (message.type === 'follower-info') this.#onFollowerInfo(from, message)
    else if (this.#phase instanceof Following && this.#phase.leader === from) {
      this.#phase.onMessage(message)
    }
    this.#settle()
  }

  onSynced(seq: number): void {
    this.#state.onSynced(seq)
    if (this.#phase instanceof Election) this.#tickPhase()
    else this.#phase.onSynced(seq)
    this.#settle()
  }

  onLogRead(reader: number, pages: readonly Page[]): void {
    this.#notifySyncs((sync) => {
      sync.onLogRead(reader, pages)
    })
  }

  onLogReadFailed(reader: number, reason: string): void {
    this.#notifySyncs((sync) => {
      sync.onLogReadFailed(reader, reason)
    })
  }

  onStoreProgress(): void {
    if (this.#phase instanceof Following) this.#phase.onStoreProgress()
  }

  onSnapshotOpened(transfer: number, at: PageEnd): void {
    this.#notifySyncs((sync) => {
      sync.onSnapshotOpened(transfer, at)
    })
  }

  onSnapshotRead(transfer: number, number: number, bytes: Uint8Array, last: boolean): void {
    this.#notifySyncs((sync) => {
      sync.onSnapshotRead(transfer, number, bytes, last)
    })
  }

  onSnapshotWritten(transfer: number, number: number): void {
    if (this.#phase instanceof Following) this.#phase.onChunkWritten(transfer, number)
  }

  onSnapshotReceived(transfer: number, replica: Replica): void {
    if (this.#phase instanceof Following) this.#phase.onSnapshotReceived(transfer, replica)
    this.#settle()
  }

  onSnapshotFailed(transfer: number, reason: string): void {
    this.#notifySyncs((sync) => {
      sync.onSnapshotFailed(transfer, reason)
    })
    if (this.#phase instanceof Following) this.#phase.onSnapshotFailed(transfer, reason)
    this.#settle()
  }

  /** Returns true if this peer leads, and finds that one short of CPU. */
  isStarved(peer: PeerId): boolean {
    return this.#phase instanceof Leading && this.#phase.starvation.isStarved(peer)
  }

  /** Hands over the leadership, if there is another voter, and lets another peer be elected: `successor`, if given. */
  handOver(successor?: PeerId): void {
    if (!(this.#phase instanceof Leading) || this.#state.voters.length < 2) return
    this.#standsAsideNext = true
    this.#phase.handOver(successor ?? this.#phase.starvation.successor)
    this.#settle()
  }

  /** Hands over the leadership if it has it, then emits `finish-close`. */
  close(): void {
    this.#closing = true
    if (this.#phase instanceof Leading) this.#phase.handOver(this.#phase.starvation.successor)
    this.#settle()
  }

  endStep(): void {
    this.#state.applyCommitted()
    if (!(this.#phase instanceof Election)) this.#phase.endStep()
    this.#settle()
    if (this.#closing && !this.#finished && this.#phase instanceof Election) {
      if (!this.#state.allSynced) return
      this.#finished = true
      this.#state.output.add({ type: 'finish-close' })
    }
  }

  /** True for a closing peer that only waits for its disk: no peer should vote for it now. */
  get #isAwaitingClose(): boolean {
    return this.#closing && this.#phase instanceof Election
  }

  #tickPhase(): void {
    if (this.#state.checksSilence && !this.#isAwaitingClose) this.#phase.onTick()
  }

  #notifySyncs(notify: (sync: LearnerSync) => void): void {
    if (this.#phase instanceof Leading) this.#phase.onStore(notify)
    this.#settle()
  }

  /** Forgets what a peer has said on a link that is gone. */
  #forget(peer: PeerId, reason: string): void {
    this.#earlyFollowerInfos.delete(peer)
    const phase = this.#phase
    if (!(phase instanceof Following)) phase.onLinkDown(peer)
    else if (phase.leader === peer) this.#startElection(`the link to the leader broke: ${reason}`)
  }

  /** F1: after a configuration change, disconnects peers whose server id now belongs to another data directory. */
  #dropImpostors(): void {
    const state = this.#state
    if (state.configuration === this.#checkedConfiguration) return
    this.#checkedConfiguration = state.configuration
    for (const peer of [...state.links].filter((one) => state.isImpostor(one))) {
      state.disconnect(peer, impostorReason)
      this.#forget(peer, impostorReason)
    }
  }

  #onNotification(from: PeerId, message: Notification): void {
    this.learnOf(message.configuration)
    const phase = this.#phase
    if (phase instanceof Election) {
      if (!this.#closing && this.#state.isLinked(from)) phase.onNotification(from, message)
      return
    }
    if (message.asks) this.#notify(from, false)
    if (phase instanceof Following && phase.leader === from && !this.#stillLeads(phase, message)) {
      this.#startElection(`peer ${String(from)} does not lead`)
      // The notification may have overtaken the COMMIT of a configuration, which is now lost with the link. If that
      // configuration removes the sender, this may be the last chance to learn of it.
      this.learnOf(message.configuration)
    }
  }

  /**
   * Returns false if a notification from this peer's leader shows that the sender no longer leads. A `looking`
   * notification from the round that elected the leader, or an earlier one, may be harmless: the leader did not know
   * yet that it had won, or the notification was overtaken by LEADERINFO, which travels on the link's other connection.
   */
  #stillLeads(phase: Following, { role, round, vote }: Notification): boolean {
    if (role === 'leader') return true
    if (role !== 'looking' || round > phase.round) return false
    return phase.epoch !== 0 || vote.leader === phase.leader
  }

  #onFollowerInfo(from: PeerId, info: FollowerInfo): void {
    if (this.#phase instanceof Election) this.#earlyFollowerInfos.set(from, info)
    else this.#state.disconnect(from, `peer ${String(this.#state.id)} does not lead`)
  }

  /** Performs phase transitions until the current phase is stable. */
  #settle(): void {
    this.#dropImpostors()
    const phase = this.#phase
    if (phase instanceof Election) {
      const elected = phase.elected
      if (elected === null || this.#closing) return
      this.#electedMs = this.#state.nowMs
      if (elected.type === 'lead') this.#lead(elected.founding)
      else this.#follow(elected)
      this.#settle()
    } else if (phase.ended !== null) {
      this.#startElection(phase.ended)
    } else if (this.#closing && phase instanceof Following && !this.#returnsLease(phase)) {
      this.#startElection('closes')
    }
  }

  /** Returns true until the leader's ping shows that it has got the read lease back. Otherwise its commits would wait. */
  #returnsLease({ phase }: Following): boolean {
    const { id, heldLease, notedLeases } = this.#state
    return phase === 'broadcast' && (heldLease.isAsked || notedLeases.leftMs(id) > 0)
  }

  #lead(founding: boolean): void {
    const infos = new Map(
      [...this.#earlyFollowerInfos].filter(([peer]) => this.#state.isLinked(peer)),
    )
    this.#earlyFollowerInfos.clear()
    this.#phase = new Leading(this.#state, founding ? this.#ensembleId : null, infos)
  }

  #follow(elected: Extract<Elected, { type: 'follow' }>): void {
    const { id } = this.#state
    for (const peer of this.#earlyFollowerInfos.keys()) {
      this.#state.disconnect(peer, `peer ${String(id)} follows ${String(elected.leader)}`)
    }
    this.#earlyFollowerInfos.clear()
    this.#phase = new Following(this.#state, elected)
  }

  /** Leaves the current phase and starts an election. Closes the links to the former leader or learners. */
  #startElection(reason: string): void {
    const phase = this.#phase
    this.#lastReason = reason
    if (phase.phase === 'discovery' || phase.phase === 'synchronization') {
      this.#state.silence.onFailedAttempt(this.#electedMs, this.#state.nowMs)
    }
    if (phase instanceof Following) {
      if (phase.successor !== null) this.#standsAsideNext = phase.successor !== this.#state.id
      phase.close()
      this.#state.disconnect(phase.leader, reason)
    } else if (phase instanceof Leading) {
      phase.close(reason)
    }
    this.#state.heldLease.onLeaderGone()
    this.#state.machine.dropLeader()
    this.#state.locks?.onLeaderGone()
    const { nowMs, options } = this.#state
    const standsAsideUntilMs = this.#standsAsideNext ? nowMs + options.timing.silentPeerMs : 0
    this.#standsAsideNext = false
    this.#phase = new Election(this.#state, this.#rounds, standsAsideUntilMs)
    this.#tickPhase()
  }

  /** Tells a looking or newly linked peer which leader to follow. */
  #notify(to: PeerId, asks: boolean): void {
    const phase = this.#phase
    if (phase instanceof Election) return
    const { id, currentEpoch, history, mayFound, remembers, configurations } = this.#state
    const leader = phase instanceof Following ? phase.leader : id
    this.#state.send(to, {
      type: 'notification',
      role: this.role,
      round: this.#rounds.round,
      vote: { leader, epoch: currentEpoch, last: history.end.last },
      established: phase.phase === 'broadcast',
      leadingEpoch: phase.epoch,
      empty: mayFound,
      votes: remembers,
      asks,
      configuration: configurations.committed,
    })
  }
}
