/**
 * The leader's side of the conversation with each learner, and the decisions that need all of them:
 *
 *   DISCOVERY         discovery.ts: choose an epoch; check that this history is the newest
 *   SYNCHRONIZATION   learner-sync.ts: each learner's history becomes the leader's, then NEWLEADER;
 *                     ACK-LD from a quorum, and the own disk → established, UPTODATE
 *   BROADCAST         broadcast.ts: PROPOSAL, ACK, COMMIT
 *
 * A learner is a follower or observer, and a page is a batch of txns. ACK-LD acknowledges NEWLEADER. A round is a
 * numbered ping by which a quorum confirms that this peer still leads.
 *
 * Learners come and go in every phase. The learner's side is in following.ts.
 *
 * Invariants: Z1, an epoch has one leader; Z11, an established leader has all that was committed;
 * Z14, a message out of place ends the link; Z19, a peer that lost its store counts only after UPTODATE.
 */
import { assert } from '../assert.ts'
import type { Member } from '../ensemble/configuration.ts'
import { quorumOf } from '../ensemble/quorum.ts'
import type { PeerId } from '../ids.ts'
import { isLockMessage } from '../step/lock-messages.ts'
import type { RoutineStep } from '../step/reason.ts'
import { formatZxid, type Zxid } from '../zxid.ts'
import { Broadcast } from './broadcast.ts'
import { Discovery, type FoundingId } from './discovery.ts'
import {
  countedIn,
  describeLeadership,
  newLearner,
  dropReasonOf,
  type FollowerInfo,
  type Learner,
  type Received,
  syncedAmong,
} from './learner.ts'
import { GrantedLeases } from './granted-leases.ts'
import { HandOver } from './hand-over.ts'
import { Heartbeat } from './heartbeat.ts'
import { LearnerSync } from './learner-sync.ts'
import type { ZabMessage } from '../step/messages.ts'
import { Starvation } from './starvation.ts'
import type { ZabState } from './state.ts'
import { UnsavedPages, warnOfUnsavedCommits } from './unsaved-pages.ts'

export class Leading {
  readonly starvation: Starvation
  readonly #state: ZabState
  readonly #learners = new Map<PeerId, Learner>()
  readonly #discovery: Discovery
  readonly #broadcast: Broadcast
  readonly #heartbeat: Heartbeat
  readonly #leases: GrantedLeases
  readonly #handOver: HandOver
  #phase: 'discovery' | 'synchronization' | 'broadcast' = 'discovery'
  /** The append that makes this peer's currentEpoch durable; infinite until there is one. */
  #epochSeq = Infinity
  #ownEpochDurable = false
  #ended: string | null = null
  /** The status text, cached because every step asks for it. Cleared when the phase or the set of learners changes. */
  #reason: string | null = null

  constructor(state: ZabState, founds: FoundingId, infos: ReadonlyMap<PeerId, FollowerInfo>) {
    this.#state = state
    this.#discovery = new Discovery(state, this.#learners, founds)
    this.#heartbeat = new Heartbeat(state, this.#learners)
    this.starvation = new Starvation(state, this.#learners)
    this.#leases = new GrantedLeases(state, this.#learners, this.#heartbeat, this.starvation)
    this.#broadcast = new Broadcast(state, this.#learners, this.#leases)
    this.#handOver = new HandOver(state, this.#learners)
    for (const [peer, info] of infos) this.#addLearner(peer, info)
    this.#discovery.maybeChooseEpoch()
  }

  get phase(): 'discovery' | 'synchronization' | 'broadcast' {
    return this.#phase
  }

  get epoch(): number {
    return this.#discovery.epoch
  }

  /** Why this leadership is over, or `null`. */
  get ended(): string | null {
    return this.#ended
  }

  get routineStep(): RoutineStep | null {
    return this.#phase === 'broadcast' || this.#handOver.isBegun ? null : 'becoming-leader'
  }

  get reason(): string {
    if (this.#handOver.isBegun) return 'hands over'
    this.#reason ??= describeLeadership(this.#phase, this.#learners.keys())
    return this.#reason
  }

  /** The log must keep all pages after this zxid, for learners in synchronization; or `null`. */
  get pinned(): Zxid | null {
    let pinned: Zxid | null = null
    for (const { sync } of this.#learners.values()) {
      const pin = sync?.pinned ?? null
      if (pin !== null && (pinned === null || pin < pinned)) pinned = pin
    }
    return pinned
  }

  /** An upper bound of the zxids that any peer has committed. */
  get readIndex(): Zxid {
    return this.#broadcast.readIndex
  }

  /** What waits for the shared storage, from the time when a quorum has this leader's history. `null` if commits do not wait for it. */
  get unsaved(): UnsavedPages | null {
    return this.#broadcast.unsaved
  }

  nextRound(): number {
    return this.#heartbeat.nextRound
  }

  requestRound(): number {
    return this.#heartbeat.requestRound()
  }

  /** Returns true if a quorum of these members could commit at once. */
  hasSyncedQuorum(members: readonly Member[]): boolean {
    const synced = countedIn(this.#learners.values(), 'synced')
    return quorumOf(members).includes([this.#state.id, ...synced])
  }

  /** The learners, while this peer is established and does not hand over; otherwise `null`. */
  get servedLearners(): ReadonlyMap<PeerId, Readonly<Learner>> | null {
    return this.#phase === 'broadcast' && !this.#handOver.isBegun ? this.#learners : null
  }

  get syncedLearners(): readonly PeerId[] {
    return syncedAmong(this.#learners.values())
  }

  /** The time until which no tick is needed. */
  get restsUntilMs(): number {
    const state = this.#state
    if (this.servedLearners === null || !state.allSynced) return -Infinity
    let untilMs = Math.min(this.#heartbeat.restsUntilMs, state.heldLease.restsUntilMs)
    if (this.#broadcast.outstandingCount > 0)
      untilMs = Math.min(untilMs, state.notedLeases.earliestMs)
    for (const { lastHeardMs } of this.#learners.values()) {
      untilMs = Math.min(untilMs, state.overdueAtMs(lastHeardMs))
    }
    return untilMs
  }

  onLinkDown(peer: PeerId): void {
    this.#forget(peer)
  }

  onTick(): void {
    const { options, diskWaitMs } = this.#state
    if (diskWaitMs > options.timing.diskStallMs) {
      this.#end(`the disk has not answered for ${String(Math.round(diskWaitMs))} ms`)
      return
    }
    for (const learner of [...this.#learners.values()]) {
      const reason = dropReasonOf(learner, this.#state)
      if (reason !== null) this.#drop(learner.peer, reason)
    }
    const established = this.#phase === 'broadcast'
    const lost = this.#heartbeat.checkQuorum(established, this.#discovery.needsAllVoters)
    if (lost === null) this.#heartbeat.onTick(this.epoch, established)
    else this.#end(lost)
  }

  /** Returns the successor, if this leader is starved and should hand over now. None could serve while the shared storage fails. */
  stepStarvation(): PeerId | null {
    if (this.servedLearners === null) return null
    const { isPaused, machine } = this.#state
    return this.starvation.step(
      () => !isPaused() && this.unsaved?.isStalled !== true && !machine.isReconfiguring,
    )
  }

  /** Handles the disk's confirmation of all log appends up to `seq`. */
  onSynced(seq: number): void {
    this.#discovery.onSynced(seq)
    this.#maybeSynchronize()
    if (seq >= this.#epochSeq) this.#ownEpochDurable = true
    if (!this.#ownEpochDurable) return
    this.#broadcast.noteDurable(this.#state.id, this.#state.history.durable.last)
    this.#maybeEstablish()
  }

  onMessage(from: PeerId, message: Exclude<ZabMessage, { type: 'notification' }>): void {
    if (message.type === 'follower-info') {
      this.#addLearner(from, message)
      this.#discovery.maybeChooseEpoch()
      return
    }
    const learner = this.#learners.get(from)
    if (learner === undefined) return
    const refusal = this.#onLearnerMessage(learner, message) ?? learner.sync?.failure ?? null
    if (refusal !== null) this.#drop(from, refusal)
  }

  /** Passes an answer of the store to each sync. Drops the learners whose sync has failed. */
  onStore(notify: (sync: LearnerSync) => void): void {
    for (const { peer, sync } of [...this.#learners.values()]) {
      if (sync === null) continue
      notify(sync)
      if (sync.failure !== null) this.#drop(peer, sync.failure)
    }
  }

  /** Steps down gracefully: accepts no new requests, commits the pending ones, and sends GOODBYE. */
  handOver(successor: PeerId | null = null): void {
    if (this.#handOver.isBegun) return
    if (this.#phase !== 'broadcast') {
      this.#end('hands over before it was established')
      return
    }
    this.#handOver.begin(successor)
    this.#leases.stopGranting()
  }

  /** Commits, proposes new pages, then begins a round if one is requested. */
  endStep(): void {
    const { machine } = this.#state
    if (this.#ended !== null) return
    this.#maybeEstablish()
    if (this.#phase !== 'broadcast') return
    this.#broadcast.advanceCommit()
    this.#broadcast.acknowledge()
    this.#broadcast.propose()
    this.#leases.step(this.#broadcast.quorumPosition)
    if (this.#heartbeat.endStep(this.epoch)) {
      machine.onRoundConfirmed(this.#heartbeat.confirmedRound)
      this.#leases.onRoundConfirmed(this.#heartbeat.confirmedRound, this.readIndex)
      for (const learner of this.#learners.values()) this.#maybeUpToDate(learner)
    }
    // A leader that is being removed keeps leading until the configuration without its vote is committed.
    if (machine.counterExhausted || !this.#state.isVoter) this.handOver(this.starvation.successor)
    this.#maybeSayGoodbye()
    this.#broadcast.endStep()
  }

  /** Releases all resources, and disconnects the learners that have not received GOODBYE. */
  close(reason: string): void {
    for (const { peer, sync, stage } of this.#learners.values()) {
      sync?.close()
      if (!this.#handOver.hasSentGoodbye || stage !== 'synced') this.#state.disconnect(peer, reason)
    }
    this.#learners.clear()
  }

  #addLearner(peer: PeerId, info: FollowerInfo): void {
    this.#forget(peer)
    const refusal = this.#discovery.refuses(info)
    if (refusal !== null) {
      // The learner can only follow a higher epoch, so end this one: gracefully if it is established.
      if (this.#phase === 'broadcast') this.handOver()
      else this.#end(`peer ${String(peer)} cannot follow: ${refusal}`)
      this.#state.disconnect(peer, refusal)
      return
    }
    const { nowMs } = this.#state
    const counts = this.#discovery.counts(info)
    const learner = newLearner(info, { peer, counts, joinRound: this.nextRound(), nowMs })
    this.#learners.set(peer, learner)
    this.#reason = null
    this.#discovery.inform(learner)
  }

  /** Handles a learner's message. Returns the reason to disconnect the learner, or `null`. */
  #onLearnerMessage(
    learner: Learner,
    message: Exclude<ZabMessage, { type: 'notification' | 'follower-info' }>,
  ): string | null {
    const { nowMs } = this.#state
    learner.lastHeardMs = nowMs
    if (message.type !== 'pong') learner.lastProgressMs = nowMs
    if (isLockMessage(message)) {
      const isDiscovery = this.#phase === 'discovery'
      return this.#state.locks?.onLearnerMessage(learner, message, isDiscovery) ?? null
    }
    switch (message.type) {
      case 'pong':
        this.#heartbeat.onPong(learner, this.epoch, message)
        return null
      case 'ack-epoch':
        return this.#onAckEpoch(learner, message)
      case 'snap-ack':
        learner.sync?.onSnapAck(message.number)
        return null
      case 'diff-ack':
        learner.sync?.onDiffAck(message.upTo)
        return null
      case 'ack-new-leader':
        return this.#onAckNewLeader(learner, message)
      case 'ack':
        return this.#onAck(learner, message.upTo)
      case 'received':
        return this.#onReceived(learner, message.upTo)
      case 'lease-request':
      case 'lease-return':
        if (learner.stage !== 'synced') return `Z14: ${message.type} before UPTODATE`
        this.#leases.onMessage(learner.peer, message)
        return null
      case 'requests':
      case 'session-requests':
      case 'session-moves':
      case 'sync-request':
        return this.#onRequest(learner, message)
      case 'leader-info':
      case 'diff':
      case 'trunc':
      case 'snap':
      case 'snap-chunk':
      case 'new-leader':
      case 'up-to-date':
      case 'proposal':
      case 'commit':
      case 'leader-ack':
      case 'goodbye':
      case 'ping':
      case 'sync-reply':
      case 'lease-grant':
      case 'unsaved-commits':
      case 'saved-commits':
        return `Z14: a learner never sends ${message.type}`
    }
  }

  #onRequest(
    learner: Learner,
    message: Received<'requests' | 'session-requests' | 'session-moves' | 'sync-request'>,
  ): string | null {
    const { machine } = this.#state
    if (learner.stage !== 'synced') return `Z14: ${message.type} before UPTODATE`
    if (message.type === 'requests') this.#broadcast.noteForwarded()
    if (message.type === 'requests') return machine.onRequests(learner.peer, message.requests)
    const { peer } = learner
    if (message.type === 'session-requests') machine.onSessionRequests(peer, message.requests)
    else if (message.type === 'session-moves') machine.onSessionMoves(peer, message.requests)
    else if (message.epoch === this.epoch)
      machine.onSyncRequest(peer, message.sync, this.#confirmsAlone(learner))
    return null
  }

  /**
   * Returns true if this learner's read index request needs no round (C7). The learner sent it in this epoch, after the read
   * began, so it is as good as an echo. A learner confirms nothing before its first echo.
   */
  #confirmsAlone({ peer, round }: Learner): boolean {
    const { id, quorum } = this.#state
    return this.#ended === null && round > 0 && quorum.includes([id, peer])
  }

  #onAckEpoch(learner: Learner, message: Received<'ack-epoch'>): string | null {
    if (learner.stage !== 'informed' || message.epoch !== this.epoch) {
      return 'Z14: ACKEPOCH out of place'
    }
    if (this.#phase === 'broadcast') {
      learner.history = message
      this.#startSync(learner)
      return null
    }
    if (this.#phase === 'discovery') this.#leases.inherit(message.leases ?? [])
    // A more recent history ends the leadership, but only until the leader is established (Z11).
    const refusal = this.#discovery.onAckEpoch(learner, message)
    if (refusal !== null) this.#end(refusal)
    else if (this.#phase === 'synchronization') this.#startSync(learner)
    else this.#maybeSynchronize()
    return null
  }

  /** Starts synchronization once a quorum has promised: the history of the epoch is final then. */
  #maybeSynchronize(): void {
    if (this.#phase !== 'discovery' || !this.#discovery.hasQuorum) return
    this.#phase = 'synchronization'
    this.#state.locks?.choose(this.epoch)
    this.#reason = null
    this.#epochSeq = this.#state.append({ type: 'current-epoch', epoch: this.epoch })
    for (const learner of this.#learners.values()) {
      if (learner.stage === 'promised') this.#startSync(learner)
    }
  }

  #startSync(learner: Learner): void {
    const { history } = learner
    assert(history !== null, 'Z13: a learner has sent its history')
    learner.stage = 'syncing'
    learner.history = null
    this.#state.locks?.enroll(learner.peer)
    warnOfUnsavedCommits(this.#state, learner.peer)
    const isEstablished = (): boolean => this.#phase === 'broadcast'
    learner.sync = new LearnerSync(this.#state, learner.peer, this.epoch, isEstablished)
    learner.sync.begin(history.end, history.epochEnds)
  }

  #onAckNewLeader(learner: Learner, message: Received<'ack-new-leader'>): string | null {
    const enrolled = learner.stage === 'syncing' && learner.sync?.enrolled === true
    if (!enrolled || message.epoch !== this.epoch) return 'Z14: ACK-LD out of place'
    if (!this.#state.history.reaches(message.upTo)) return 'Z13: ACK-LD of another history'
    learner.stage = 'acked'
    learner.ackedUpTo = learner.receivedUpTo = message.upTo
    this.#leases.onJoined(learner.peer)
    if (learner.counts) this.#broadcast.noteDurable(learner.peer, message.upTo)
    else this.requestRound()
    this.#maybeEstablish()
    this.#maybeUpToDate(learner)
    return null
  }

  /**
   * Commits the initial history once it is durable at a quorum and at this peer, it is saved (B15), and the read leases of earlier
   * epochs have ended (C12). Starts broadcast once that history is applied.
   */
  #maybeEstablish(): void {
    if (this.#phase !== 'synchronization' || !this.#ownEpochDurable) return
    const state = this.#state
    if (!state.quorum.includes([state.id, ...countedIn(this.#learners.values(), 'acked')])) return
    if (state.options.archive?.replacesData === true && this.unsaved === null) {
      this.#broadcast.unsaved = new UnsavedPages(state, this.#learners)
      state.output.stepAgain()
    }
    if (!state.notedLeases.isEmpty || this.unsaved?.isEmpty === false) return
    const refusal = state.commit(state.history.end.last, '')
    assert(refusal === null, 'Z11: the initial history is committed whole')
    if (!state.isApplied) return
    this.#phase = 'broadcast'
    this.#reason = null
    state.machine.lead(this.epoch)
    this.#replicateFounding()
    for (const learner of this.#learners.values()) {
      learner.lastHeardMs = state.nowMs
      this.#maybeUpToDate(learner)
    }
  }

  /** Writes the founding configuration as the first page, so that no synced peer stays empty. */
  #replicateFounding(): void {
    const { machine, configuration } = this.#state
    if (machine.configuration === null && configuration !== null) machine.configure(configuration)
  }

  /** Sends UPTODATE with the latest commit, so that the learner misses none since ACK-LD (Z15). */
  #maybeUpToDate(learner: Learner): void {
    if (this.#phase !== 'broadcast' || learner.stage !== 'acked') return
    // Z19: a peer that has lost its store may have promised another epoch. That is harmless once a quorum without it
    // has confirmed this epoch in a later round.
    if (!learner.counts && this.#heartbeat.confirmedRound < learner.joinRound) return
    learner.stage = 'synced'
    learner.counts = true
    this.#broadcast.noteDurable(learner.peer, learner.ackedUpTo as Zxid)
    const { lastCommitted } = this.#state
    this.#state.send(learner.peer, { type: 'up-to-date', committed: lastCommitted })
  }

  #onAck(learner: Learner, upTo: Zxid): string | null {
    if (learner.stage !== 'acked' && learner.stage !== 'synced') return 'Z14: ACK before ACK-LD'
    if (!this.#state.history.reaches(upTo)) return 'Z9: an ACK of what was never proposed'
    if (upTo <= learner.ackedUpTo) return null
    learner.ackedUpTo = upTo
    learner.receivedUpTo = Math.max(learner.receivedUpTo, upTo)
    if (learner.counts) this.#broadcast.noteDurable(learner.peer, upTo)
    return null
  }

  #onReceived(learner: Learner, upTo: Zxid): string | null {
    if (learner.stage !== 'synced') return 'Z14: RECEIVED before UPTODATE'
    if (!this.#state.history.reaches(upTo)) return 'Z9: a receipt of what was never proposed'
    learner.receivedUpTo = Math.max(learner.receivedUpTo, upTo)
    return null
  }

  #maybeSayGoodbye(): void {
    const awaitedCount = this.unsaved?.isStalled === true ? 0 : this.#broadcast.outstandingCount
    if (!this.#handOver.isDue(awaitedCount, this.#leases.isOwnReturned)) return
    this.#broadcast.announce()
    this.#handOver.sendGoodbye()
    const { last } = this.#state.history.end
    this.#end(`epoch ${String(this.epoch)} is handed over at ${formatZxid(last)}`)
  }

  #drop(peer: PeerId, reason: string): void {
    this.#forget(peer)
    this.#state.disconnect(peer, reason)
  }

  /** Forgets a learner: its messages count only as long as the link that they came on. */
  #forget(peer: PeerId): void {
    this.#learners.get(peer)?.sync?.close()
    this.#learners.delete(peer)
    this.#reason = null
    this.#broadcast.forget(peer)
    this.#heartbeat.forget(peer)
    this.#leases.onLearnerGone(peer)
    this.#state.machine.onLearnerGone(peer)
    this.#state.locks?.onLearnerGone(peer)
  }

  #end(reason: string): void {
    this.#ended ??= reason
  }
}
