/**
 * Connects the sessions of this peer with the current leader, which may be this peer itself. It sends
 * their requests there, and sends unanswered ones again after a change of leader. For Zab (`Agreement`),
 * it is the replicated state machine.
 *
 *   host/     the sessions of this peer: hosting.ts
 *   leader/   requests of all sessions, while this peer leads: request-processor.ts
 *
 * Invariants: R2 after a change of leader, unanswered requests are sent again, in order, before new
 * ones; C8 a reply of a former leader does not count; Z17 pages are applied whole, in order, and once.
 */
import type { Identity } from '../access/acl.ts'
import { assert } from '../assert.ts'
import type { Configuration } from '../ensemble/configuration.ts'
import type { ErrorCode } from '../errors.ts'
import { isReadOnlySession, type PeerId, type SessionId } from '../ids.ts'
import type { Limits } from '../limits.ts'
import type { Locks } from '../locks/locks.ts'
import type { WireWatches } from '../session/wire-watches.ts'
import type { StepOutput } from '../step/step-output.ts'
import { LostSessions } from '../state/lost-sessions.ts'
import { RecentChanges } from '../session/recent-changes.ts'
import type { SessionHeartbeats } from '../step/messages.ts'
import type { Page, PageCodec, PageDraft } from '../state/page.ts'
import type { PageEnd } from '../zxid.ts'
import type { StateMachine } from '../zab/state-machine.ts'
import { txnsAfter, type Zxid } from '../zxid.ts'
import type { Agreement } from '../zab/agreement.ts'
import { SessionNotifier } from '../host/notify-sessions.ts'
import { Hosting, type SessionEvent } from '../host/hosting.ts'
import type { Event } from '../step/events.ts'
import { unlimitedMemory } from '../budgets.ts'
import { RequestProcessor } from '../leader/request-processor.ts'
import type { ArchiveMarker } from '../state/archive-marker.ts'
import type { Replica } from '../state/replica.ts'
import { type ForwardedRequest, type SessionMove, type SessionRequest } from '../state/request.ts'
import { requestBytes } from '../state/txn-bytes.ts'
import type { Txn } from '../state/txn.ts'

export interface RouterOptions {
  readonly id: PeerId
  readonly codec: PageCodec
  readonly limits: Limits
}

/** Where the hosted sessions send their requests; `null` while there is no leader. */
type Upstream = RequestProcessor | { readonly leader: PeerId; readonly epoch: number } | null

/** Twice the pages that a leader has in flight by default. A peer that catches up has far more, and decodes those twice. */
const maxPreviews = 8

export class RequestRouter implements StateMachine {
  readonly #options: RouterOptions
  readonly #output: StepOutput
  /** The decoded txns of pages that `preview` has shown, until they are applied. */
  readonly #previews = new Map<Page, readonly Txn[]>()
  readonly #hosting: Hosting
  readonly #observer: SessionNotifier
  /** The latest applied changes, for watches that continue after a zxid. */
  readonly recent: RecentChanges
  readonly lostSessions = new LostSessions()
  /** Set right after the constructor, because agreement and this router need each other. */
  agreement: Agreement | null = null
  /** Likewise. */
  locks: Locks | null = null
  /** See `memory-measured` in events.ts. */
  memory = unlimitedMemory
  /** Returns true while the archive forbids serving. Requests wait, and no session's lease is extended. */
  isPaused: () => boolean = () => false
  /** Returns true during a pause in which no successor would expire the sessions, so that leases are extended after all. */
  keepsSessions: () => boolean = () => false
  /** With a lease on the archive, followers do not know of every pause, so the leader also holds back their linearizable reads. */
  pausesReads = false
  #replica: Replica
  /** Sessions that have expired in earlier epochs of this peer. */
  #expirationCount = 0
  #upstream: Upstream = null
  /** The leader's last proposed zxid, as of its last heartbeat. */
  #proposed: Zxid | null = null
  #nowMs = 0
  #wallMs = 0

  constructor(options: RouterOptions, replica: Replica, output: StepOutput) {
    this.#options = options
    this.#output = output
    this.#replica = replica
    const applied = (): Replica => this.#replica
    this.#hosting = new Hosting(options.id, options.limits, output, applied)
    this.recent = new RecentChanges(options.limits, replica.end.last)
    this.#observer = new SessionNotifier(
      this.#hosting,
      this.recent,
      this.lostSessions,
      options.limits.maxPageEvents,
      applied,
    )
  }

  /** The state for local reads. */
  get replica(): Replica {
    return this.#replica
  }

  /** The watches of ZooKeeper clients at this peer. */
  get wireWatches(): WireWatches {
    return this.#hosting.wireWatches
  }

  /** Returns true if a hosted session may have one more watch after the `queued` events. */
  hasWatchCapacity(session: SessionId, queued: readonly Event[]): boolean {
    return this.#hosting.hasWatchCapacity(session, queued)
  }

  /** Number of sessions that have expired while this peer led. */
  get expirationCount(): number {
    return this.#expirationCount + (this.#processor?.expirationCount ?? 0)
  }

  /** The replication lag in txns, as of the leader's last heartbeat; `null` if unknown. */
  get behind(): number | null {
    if (this.#processor !== null) return 0
    const proposed = this.#upstream === null ? null : this.#proposed
    return proposed === null ? null : txnsAfter(this.#replica.lastApplied, proposed)
  }

  get end(): PageEnd {
    return this.#replica.end
  }

  get digest(): string {
    return this.#replica.digest
  }

  get configuration(): Configuration | null {
    return this.#replica.configuration
  }

  /** The next moment at which a session may be suspended or expire. */
  get restsUntilMs(): number {
    return Math.min(this.#hosting.deadlines.earliestMs, this.#processor?.restsUntilMs ?? Infinity)
  }

  /** Sets the clocks, first in every step. See `tick` in events.ts. */
  tick(nowMs: number, wallMs: number, appAliveMs: number, skippedMs = 0): void {
    this.#nowMs = nowMs
    this.#wallMs = wallMs + skippedMs
    this.#hosting.deadlines.tick(nowMs, wallMs, appAliveMs)
    this.#processor?.tick(nowMs, this.#wallMs, this.memory)
  }

  handle(event: SessionEvent): void {
    if (event.type === 'lock-batch-received') this.locks?.receive(event.session, event.batch)
    else this.#hosting.handle(event)
  }

  /** The time that a txn would have. */
  get wallMs(): number {
    return this.#wallMs
  }

  /** Returns `undefined` unless this peer hosts the session. */
  identitiesOf(session: SessionId): readonly Identity[] | undefined {
    return this.#hosting.sessions.get(session)?.identities
  }

  /**
   * Sends the queued requests to the leader, after each batch of events. Must run before Zab drafts the next page (a
   * batch of txns), so that the page includes a leader's own requests.
   */
  flush(): void {
    const upstream = this.#upstream
    // A draining leader accepts no requests. Left unsent, they are known not to be applied.
    if (upstream === null || this.#processor?.isDraining === true || this.isPaused()) return
    const { sessions, arriving, quorumReads, deadlines } = this.#hosting
    this.#sendRequests(sessions.forward())
    this.#sendSessionRequests(arriving.created.takeUnsent(deadlines.nowMs))
    this.#sendSessionMoves(arriving.moved.takeUnsent(deadlines.nowMs))
    const sync = quorumReads.openReadIndex()
    if (sync === null) return
    if (upstream instanceof RequestProcessor) upstream.receiveReadIndex(this.#hosting.id, sync)
    else this.#output.send(upstream.leader, { type: 'sync-request', epoch: upstream.epoch, sync })
  }

  /** Frees what only a flood needed. Call it every `periodMs`. */
  age(periodMs: number): void {
    this.recent.age()
    // A client asks for a lost reply before its session ends.
    this.#hosting.sessions.kept.age(
      (session) => 2 * (this.#replica.sessions.get(session)?.timeoutMs ?? 0) < periodMs,
    )
  }

  endStep(): void {
    this.#hosting.sessions.readings.endStep()
  }

  /**
   * Starts a leadership of this peer. The replica must have applied the whole history, because requests are
   * checked against it.
   */
  lead(epoch: number): void {
    assert(this.agreement !== null, 'a router has its agreement before it leads')
    this.dropLeader()
    this.#upstream = new RequestProcessor(
      epoch,
      this.#options.limits,
      this.agreement,
      this.#replica,
      this.#nowMs,
      this.#wallMs,
    )
    this.locks?.lead(this.#upstream)
    this.#sendAgain()
  }

  follow(leader: PeerId, epoch: number): void {
    this.dropLeader()
    this.#upstream = { leader, epoch }
    this.#sendAgain()
    this.locks?.follow(leader)
  }

  dropLeader(): void {
    this.#expirationCount = this.expirationCount
    this.#upstream = null
    this.#proposed = null
    this.#hosting.quorumReads.requeueAll()
    this.#hosting.deadlines.forgetSent()
  }

  renumber(id: PeerId): void {
    assert(this.#upstream === null, 'F1: a peer changes its number only while it has no leader')
    this.#hosting.renumber(id)
  }

  endSessions(detail: string): void {
    this.#hosting.endAll(detail)
  }

  /** Returns the txns of a page that is not applied yet. `apply` then need not decode it again. */
  preview(page: Page): readonly Txn[] {
    const known = this.#processor?.find(page) ?? this.#previews.get(page)
    if (known !== undefined) return known
    const txns = this.#options.codec.decode(page)
    if (this.#previews.size >= maxPreviews) this.#previews.clear()
    this.#previews.set(page, txns)
    return txns
  }

  /** Applies a committed page and notifies the sessions. Returns the number of watch events. */
  apply(page: Page): number {
    const processor = this.#processor
    const txns =
      processor?.take(page) ?? this.#previews.get(page) ?? this.#options.codec.decode(page)
    this.#previews.delete(page)
    this.#observer.beginPage()
    this.#replica.apply(page, txns, this.#observer)
    processor?.onApplied(page, txns)
    this.#hosting.onApplied(page.last)
    return this.#observer.eventCount
  }

  /**
   * Replaces the applied state by a snapshot. Sessions that it no longer contains have ended, and calls whose txns are
   * already in the snapshot fail with the outcome `unknown`, because their results are lost.
   */
  replaceReplica(replica: Replica): void {
    assert(this.#upstream === null, 'Z13: a snapshot arrives before UPTODATE')
    this.#replica = replica
    this.recent.forgetAll(replica.end.last)
    this.#hosting.onReplaced(replica)
  }

  nextDraft(previous: PageEnd): PageDraft | null {
    const processor = this.#processor
    processor?.pause(this.isPaused())
    const draft = processor?.draft(previous) ?? null
    if (draft === null && processor?.hasDeferredRequests === true) this.#output.stepAgain()
    return draft
  }

  get waitingCount(): number {
    return this.#processor?.waitingCount ?? 0
  }

  get counterExhausted(): boolean {
    return this.#processor?.isExhausted === true || this.locks?.isExhausted === true
  }

  drain(): void {
    this.#processor?.drain()
  }

  /** Leader: proposes a new configuration, as the last txn of a page. */
  configure(configuration: Configuration): void {
    this.#processor?.configure(configuration)
  }

  /** Leader: proposes a new marker of the archive. */
  mark(marker: ArchiveMarker): void {
    this.#processor?.mark(marker)
  }

  get isReconfiguring(): boolean {
    return this.#processor?.isReconfiguring ?? false
  }

  onRequests(from: PeerId, requests: readonly ForwardedRequest[]): string | null {
    return this.#processor?.receive(from, requests) ?? null
  }

  onSessionRequests(from: PeerId, requests: readonly SessionRequest[]): void {
    this.#processor?.receiveSessionRequests(from, requests)
  }

  onSessionMoves(from: PeerId, requests: readonly SessionMove[]): void {
    this.#processor?.receiveSessionMoves(from, requests)
  }

  onSyncRequest(from: PeerId, sync: number, isConfirmed: boolean): void {
    const processor = this.#processor
    if (processor === null) return
    if (isConfirmed && !this.#holdsReads) this.#answerSync(processor, from, sync)
    else processor.receiveReadIndex(from, sync)
  }

  onSyncReply(sync: number, upTo: Zxid): void {
    this.#hosting.quorumReads.onReply(sync, upTo)
    this.#hosting.onApplied(this.#replica.end.last)
  }

  onRoundConfirmed(round: number): void {
    const processor = this.#processor
    if (processor === null) return
    for (const { from, sync } of processor.onRoundConfirmed(round, this.#holdsReads))
      this.#answerSync(processor, from, sync)
  }

  takeSessionHeartbeats(): SessionHeartbeats | null {
    return this.#hosting.deadlines.take()
  }

  onSessionHeartbeats(from: PeerId, proofs: SessionHeartbeats): void {
    this.#processor?.receiveSessionHeartbeats(from, proofs)
  }

  /** Leader: returns the number of the last list of session heartbeats (*proofs*) to acknowledge to `peer`. */
  proofsAcknowledged(peer: PeerId): number {
    return this.isPaused() && !this.keepsSessions()
      ? 0
      : (this.#processor?.proofsAcknowledged(peer) ?? 0)
  }

  onHeartbeatsAcknowledged(number: number, proposed: Zxid): void {
    this.#proposed = proposed
    this.#hosting.deadlines.onAcknowledged(number, proposed, this.#replica.end.last)
  }

  /** Leader: forgets the read index requests and session heartbeats of a learner whose link is gone. */
  onLearnerGone(peer: PeerId): void {
    this.#processor?.forget(peer)
  }

  /**
   * Returns when a hosted session is suspended without a new session heartbeat, on the clock of
   * `nowMs`; `undefined` if it is not hosted here.
   */
  sessionDeadlineMs(session: SessionId): number | undefined {
    if (isReadOnlySession(session)) return Infinity
    return this.#hosting.deadlines.deadlineOf(session)
  }

  /** Fails all open calls, because the peer stops. Calls already sent to the leader get the outcome `unknown`. */
  failAll(code: ErrorCode, detail: string): void {
    this.#hosting.failAll(code, detail)
  }

  get #holdsReads(): boolean {
    return this.pausesReads && this.isPaused()
  }

  #answerSync(processor: RequestProcessor, to: PeerId, sync: number): void {
    // Not the last applied zxid: that can be lower, for example while a checkpoint waits for the disk.
    const upTo = processor.readIndex
    if (to === this.#hosting.id) this.onSyncReply(sync, upTo)
    else this.#output.send(to, { type: 'sync-reply', epoch: processor.epoch, sync, upTo })
  }

  get #processor(): RequestProcessor | null {
    return this.#upstream instanceof RequestProcessor ? this.#upstream : null
  }

  /** Sends all unanswered requests to a new leader, before new ones. */
  #sendAgain(): void {
    this.#sendRequests(this.#hosting.sessions.unanswered())
    this.#sendSessionRequests(this.#hosting.arriving.created.sent())
    this.#sendSessionMoves(this.#hosting.arriving.moved.sent())
  }

  #sendRequests(requests: readonly ForwardedRequest[]): void {
    const upstream = this.#upstream
    if (upstream === null || requests.length === 0) return
    if (upstream instanceof RequestProcessor) {
      const refusal = upstream.receive(this.#hosting.id, requests)
      assert(refusal === null, refusal ?? '')
      return
    }
    // Messages of about one page each, so that later messages do not wait long.
    let from = 0
    let bytes = 0
    for (let index = 0; index < requests.length; index += 1) {
      bytes += requestBytes((requests[index] as ForwardedRequest).request)
      if (bytes < this.#options.limits.maxPageBytes && index + 1 < requests.length) continue
      const part = requests.slice(from, index + 1)
      this.#output.send(upstream.leader, { type: 'requests', requests: part })
      from = index + 1
      bytes = 0
    }
  }

  #sendSessionRequests(requests: readonly SessionRequest[]): void {
    const upstream = this.#upstream
    if (upstream === null || requests.length === 0) return
    if (upstream instanceof RequestProcessor)
      upstream.receiveSessionRequests(this.#hosting.id, requests)
    else this.#output.send(upstream.leader, { type: 'session-requests', requests })
  }

  #sendSessionMoves(requests: readonly SessionMove[]): void {
    const upstream = this.#upstream
    if (upstream === null || requests.length === 0) return
    if (upstream instanceof RequestProcessor)
      upstream.receiveSessionMoves(this.#hosting.id, requests)
    else this.#output.send(upstream.leader, { type: 'session-moves', requests })
  }
}
