/**
 * Processes requests at the leader. It receives them from the peers that host the sessions, turns them into txns when a
 * new page (a batch of txns) can be proposed, expires sessions, and answers read index requests after quorum rounds.
 * Each epoch has its own instance. When the leader steps down, requests without a txn are dropped, and their hosts
 * resend them.
 *
 * Invariants: R2 requests are accepted once, in the order of their ids, and each gets one txn unless its session has
 * ended or moved; S7 only a session's current host may send its requests; C2 a request's zxid is higher than every zxid
 * committed when the request arrived; Z16 requests wait if the epoch has no zxid left.
 */
import { isAllowed, permissions } from '../access/acl.ts'
import { assert } from '../assert.ts'
import type { Configuration } from '../ensemble/configuration.ts'
import { noSession, sessionIdAt, type PeerId, type SessionId } from '../ids.ts'
import type { Limits } from '../limits.ts'
import { configPath, configurationText } from '../tree/system-znodes.ts'
import type { SessionHeartbeats } from '../step/messages.ts'
import type { Page, PageDraft } from '../state/page.ts'
import type { PageEnd } from '../zxid.ts'
import { advanceZxid, type Zxid } from '../zxid.ts'
import type { Agreement } from '../zab/agreement.ts'
import { Fifo } from '../fifo.ts'
import { unlimitedMemory } from '../budgets.ts'
import { OutstandingChanges } from './outstanding-changes.ts'
import { GuardedRequests, type Guards } from './guarded-requests.ts'
import { OwnWrites, type OwnWrite } from './own-writes.ts'
import { Pagination } from './paginate.ts'
import { Preparation } from './prepare.ts'
import { validateReconfiguration } from './reconfiguration.ts'
import { ReadIndexQueue, type PendingReadIndex } from './read-index-queue.ts'
import { Reaper } from './reaper.ts'
import { graceIn, noHost, type ArchiveMarker } from '../state/archive-marker.ts'
import type { Replica } from '../state/replica.ts'
import type {
  ForwardedRequest,
  Reconfiguration,
  SessionMove,
  SessionRequest,
} from '../state/request.ts'
import { SessionExpiry } from './session-expiry.ts'
import { PendingSessions, type PendingSession } from './pending-sessions.ts'
import { requestBytes } from '../state/txn-bytes.ts'
import type { Txn } from '../state/txn.ts'

/** A peer that forwards requests to this leader. */
interface Sender {
  bytesWaiting: number
}

interface RequestWork {
  readonly type: 'request'
  readonly sender: Sender
  readonly session: PendingSession
  readonly forwarded: ForwardedRequest
  readonly bytes: number
}

/** Work that will become a txn, oldest first. */
type Work =
  | RequestWork
  | { readonly type: 'own'; readonly write: OwnWrite }
  | { readonly type: 'create-session'; readonly from: PeerId; readonly request: SessionRequest }
  | { readonly type: 'move-session'; readonly from: PeerId; readonly request: SessionMove }
  | { readonly type: 'expire-session'; readonly session: SessionId }
  | { readonly type: 'configure'; readonly configuration: Configuration }
  | { readonly type: 'reap'; readonly path: string }
  | { readonly type: 'mark'; readonly marker: ArchiveMarker }

/** Keeps absurd session timeouts out of the log. The real validation happens when a session is opened. */
const maxSessionTimeoutMs = 24 * 60 * 60 * 1_000

/**
 * The budget of visited znodes for one step (one batch of events); the last request may exceed it. A recursive delete
 * is a small request that can visit many znodes, even if it is refused: a thousand of them in one step would block the
 * leader.
 */
const maxWalked = 65_536

export class RequestProcessor {
  readonly epoch: number
  readonly #limits: Limits
  readonly #agreement: Agreement
  readonly #replica: Replica
  readonly #sessions: PendingSessions
  readonly #changes: OutstandingChanges
  readonly #preparation: Preparation
  readonly #pagination: Pagination
  readonly #expiry: SessionExpiry
  readonly #reaper: Reaper
  readonly #readIndexes = new ReadIndexQueue()
  readonly #ownWrites: OwnWrites
  readonly #guarded = new GuardedRequests<RequestWork>()
  #work = new Fifo<Work>()
  /** While the archive pauses the ensemble: the work that would change what sessions see. Otherwise `null`. */
  #held: Fifo<Work> | null = null
  readonly #senders = new Map<PeerId, Sender>()
  #wallMs: number
  /** Once `walkedCount`, the total of visited znodes, reaches this value, further requests wait for the next step. */
  #walksUpTo = maxWalked
  /** Number of sessions that have expired in this epoch. */
  expirationCount = 0
  #isDraining = false
  /** True while a queued or proposed configuration is not applied yet. */
  #isReconfiguring = false

  constructor(
    epoch: number,
    limits: Limits,
    agreement: Agreement,
    replica: Replica,
    nowMs: number,
    wallMs: number,
  ) {
    this.epoch = epoch
    this.#limits = limits
    this.#agreement = agreement
    this.#replica = replica
    this.#sessions = new PendingSessions(replica.sessions)
    this.#changes = new OutstandingChanges(replica.tree, this.#sessions)
    this.#preparation = new Preparation(this.#changes, limits)
    this.#ownWrites = new OwnWrites(this.#changes, this.#sessions, limits)
    this.#pagination = new Pagination(epoch, limits, (zxid) => {
      const txn = this.#nextTxn(zxid)
      if (txn !== null) this.#ownWrites.lastZxid = zxid
      return txn
    })
    this.#expiry = new SessionExpiry(nowMs)
    this.#reaper = new Reaper(replica.tree, limits, nowMs)
    this.#wallMs = wallMs
    const graceMs = graceIn(replica.tree)
    for (const session of replica.sessions.sessions())
      this.#expiry.add(session, session.host === noHost ? graceMs : 0)
  }

  /** Number of requests and other work that wait for a page; 0 while draining. */
  get waitingCount(): number {
    if (this.#isDraining) return 0
    return this.#work.size + (this.#pagination.hasCarried ? 1 : 0)
  }

  /** Number of znodes that may differ from the applied tree. */
  get outstandingChanges(): number {
    return this.#changes.outstandingCount
  }

  /** True if the epoch has no zxid left (Z16). */
  get isExhausted(): boolean {
    return this.#pagination.isExhausted
  }

  /** True if requests are deferred to the next step because this step has used up its `maxWalked` budget. */
  get hasDeferredRequests(): boolean {
    return this.waitingCount > 0 && this.#changes.walkedCount >= this.#walksUpTo
  }

  /** The next time at which a session may expire, or the reaper looks for container and TTL znodes to delete. */
  get restsUntilMs(): number {
    return Math.min(this.#expiry.earliestMs, this.#reaper.nextMs)
  }

  get isDraining(): boolean {
    return this.#isDraining
  }

  get isReconfiguring(): boolean {
    return this.#isReconfiguring
  }

  /** Stops making txns. The hosts send their unanswered requests to the next leader. */
  drain(): void {
    this.#isDraining = true
    this.#work.clear()
    this.#held?.clear()
  }

  /** While it is paused, the leader only changes the configuration and the marker. Other work waits, in its order. */
  pause(isPaused: boolean): void {
    if (isPaused) this.#held ??= new Fifo()
    if (isPaused || this.#held === null) return
    for (const work of this.#work) this.#held.push(work)
    this.#work = this.#held
    this.#held = null
  }

  /** Queues a new marker of the archive. */
  mark(marker: ArchiveMarker): void {
    this.#work.push({ type: 'mark', marker })
  }

  set guards(guards: Guards) {
    this.#guarded.guards = guards
    this.#preparation.isClosed = (path) => guards.isInTableFolder(path)
  }

  /** Queues a write of the lock table. */
  write(write: OwnWrite): void {
    if (!this.#isDraining) this.#work.push({ type: 'own', write })
  }

  /** Calls back those writes that are applied. */
  completeWrites(): void {
    this.#ownWrites.complete(this.#replica.lastApplied)
  }

  /** Puts the parked requests back, ahead of all others. Returns true if there were any. */
  retryGuarded(): boolean {
    const parked = this.#guarded.takeParked()
    if (parked.length === 0) return false
    const work = new Fifo<Work>()
    for (const one of [...parked, ...(this.#held ?? this.#work)]) work.push(one)
    if (this.#held === null) this.#work = work
    else this.#held = work
    return true
  }

  /** Returns the host of a session that does not end. */
  hostOf(id: SessionId): PeerId | undefined {
    const session = this.#sessions.get(id)
    return session?.isClosing === false ? session.host : undefined
  }

  tick(nowMs: number, wallMs: number, memory = unlimitedMemory): void {
    this.#wallMs = wallMs
    this.#preparation.memory = memory
    this.#walksUpTo = this.#changes.walkedCount + maxWalked
    if (this.#isDraining) return
    for (const session of this.#expiry.tick(nowMs)) {
      this.#work.push({ type: 'expire-session', session })
    }
    for (const path of this.#reaper.tick(nowMs, wallMs)) this.#work.push({ type: 'reap', path })
  }

  /**
   * Accepts requests in the order of their ids. Ignores repeated ones, and requests of a former host.
   * Returns the reason to close the link, or `null`.
   */
  receive(from: PeerId, requests: readonly ForwardedRequest[]): string | null {
    if (this.#isDraining) return null
    let sender = this.#senders.get(from)
    if (sender === undefined) this.#senders.set(from, (sender = { bytesWaiting: 0 }))
    for (const forwarded of requests) {
      const session = this.#sessions.get(forwarded.session)
      if (session?.isClosing !== false) continue
      if (session.host !== from || session.hostedSince !== forwarded.hostedSince) continue
      const next = session.lastReceived + 1
      if (forwarded.requestId < next) continue
      if (forwarded.requestId > next) {
        return `R2: expected request ${String(next)} of a session, received ${String(forwarded.requestId)}`
      }
      session.lastReceived = next
      const bytes = requestBytes(forwarded.request)
      sender.bytesWaiting += bytes
      this.#work.push({ type: 'request', sender, session, forwarded, bytes })
    }
    // Twice the limit: requests from before a restart of the sender may still wait.
    const most = 2 * (this.#limits.maxForwardedBytes + this.#limits.maxTxnBytes)
    if (sender.bytesWaiting <= most) return null
    return `${String(sender.bytesWaiting)} bytes of its requests wait, the limit is ${String(most)}`
  }

  receiveSessionRequests(from: PeerId, requests: readonly SessionRequest[]): void {
    if (this.#isDraining) return
    for (const request of requests) this.#work.push({ type: 'create-session', from, request })
  }

  receiveSessionMoves(from: PeerId, requests: readonly SessionMove[]): void {
    if (this.#isDraining) return
    for (const request of requests) this.#work.push({ type: 'move-session', from, request })
  }

  /** Queues a new configuration. Its txn ends its page (Z18). */
  configure(configuration: Configuration): void {
    this.#isReconfiguring = true
    this.#work.push({ type: 'configure', configuration })
  }

  receiveReadIndex(from: PeerId, sync: number): void {
    this.#readIndexes.add({ from, sync, round: this.#agreement.requestRound() })
  }

  receiveSessionHeartbeats(from: PeerId, proofs: SessionHeartbeats): void {
    this.#expiry.onSessionHeartbeats(from, proofs, this.#agreement.nextRound())
  }

  /**
   * Returns the number of this peer's last acknowledged list of session heartbeats; 0 if there is
   * none.
   */
  proofsAcknowledged(peer: PeerId): number {
    return this.#expiry.acknowledged(peer)
  }

  /** Notes that a quorum has confirmed a round. Returns the requests that can be answered now. */
  onRoundConfirmed(round: number, isPaused: boolean): readonly PendingReadIndex[] {
    this.#expiry.onRoundConfirmed(round)
    // Another ensemble may have replaced a paused one, whose data is then stale. A later round answers.
    return isPaused ? [] : this.#readIndexes.takeConfirmed(round)
  }

  /** Forgets a peer's read index requests and session heartbeats, because the link to it is gone. */
  forget(peer: PeerId): void {
    this.#expiry.forget(peer)
    this.#readIndexes.forget(peer)
  }

  /** An upper bound of the zxids that any peer has committed. A linearizable read waits until it is applied. */
  get readIndex(): Zxid {
    return this.#agreement.readIndex
  }

  /** Drafts the page after `previous`. Returns `null` if there is nothing to propose. */
  draft(previous: PageEnd): PageDraft | null {
    return this.#isDraining ? null : this.#pagination.draft(previous)
  }

  /** Returns the txns of a page that this leadership has drafted and that is applied now. */
  take(page: Page): readonly Txn[] {
    return this.#pagination.take(page)
  }

  /** Like `take`, but leaves the draft in place. */
  find(page: Page): readonly Txn[] | undefined {
    return this.#pagination.find(page)
  }

  /** Updates the leader's state after a page is applied. */
  onApplied(page: Page, txns: readonly Txn[]): void {
    for (let index = 0; index < txns.length; index += 1) {
      const txn = txns[index] as Txn
      switch (txn.type) {
        case 'create-session': {
          this.#sessions.onCreated(txn.password)
          const id = sessionIdAt(advanceZxid(page.first, index))
          const session = this.#replica.sessions.get(id)
          if (session !== undefined) this.#expiry.add(session)
          break
        }
        case 'close-session':
          this.#sessions.onClosed(txn.closed)
          this.#expiry.remove(txn.closed)
          for (const { sender, bytes } of this.#guarded.takeParked(txn.closed))
            sender.bytesWaiting -= bytes
          if (txn.reason === 'expired') this.expirationCount += 1
          break
        case 'configure':
          this.#isReconfiguring = false
          break
        default:
          break
      }
    }
    this.#guarded.guards?.onApplied(txns)
    this.#changes.forget(page.last)
  }

  #nextTxn(zxid: Zxid): Txn | null {
    while (this.#changes.walkedCount < this.#walksUpTo) {
      const own = this.#held === null ? this.#ownWrites.nextTxn(zxid, this.#wallMs) : null
      if (own !== null) return own
      const work = this.#work.first
      if (work === undefined) return null
      const isHeld = this.#held !== null && work.type !== 'configure' && work.type !== 'mark'
      const verdict = work.type === 'request' && !isHeld ? this.#guarded.admit(work) : 'ready'
      if (typeof verdict === 'object') {
        this.#ownWrites.begin(verdict)
        continue
      }
      this.#work.shift()
      if (isHeld) this.#held?.push(work)
      if (isHeld || verdict === 'parked') continue
      const txn = this.#validate(work, zxid, verdict === 'expire')
      if (txn !== null) return txn
    }
    return null
  }

  /**
   * Turns queued work into a txn. Returns `null` if the work is obsolete, for example because its session has ended.
   */
  #validate(work: Work, zxid: Zxid, expires: boolean): Txn | null {
    switch (work.type) {
      case 'own':
        this.#ownWrites.begin(work.write)
        return null
      case 'request': {
        const { session, forwarded, sender } = work
        sender.bytesWaiting -= work.bytes
        if (session.isClosing || session.hostedSince !== forwarded.hostedSince) return null
        if (expires) return this.#preparation.expire(session, zxid, this.#wallMs)
        const { request, requestId } = forwarded
        session.lastValidated = requestId
        if (request.type === 'reconfigure') return this.#reconfigure(forwarded, request, zxid)
        return this.#preparation.prepare(session, forwarded, request, zxid, this.#wallMs)
      }
      case 'create-session':
        return this.#createSession(work.from, work.request, zxid)
      case 'move-session':
        return this.#moveSession(work.from, work.request, zxid)
      case 'expire-session': {
        const session = this.#sessions.get(work.session)
        if (session?.isClosing !== false || !this.#expiry.isOver(work.session)) return null
        return this.#preparation.expire(session, zxid, this.#wallMs)
      }
      case 'reap':
        return this.#preparation.reap(work.path, zxid, this.#wallMs)
      case 'mark':
        return this.#preparation.mark(work.marker, zxid, this.#wallMs)
      case 'configure': {
        const header = { timeMs: this.#wallMs, session: noSession, requestId: 0 }
        return { ...header, ...this.#configure(work.configuration, zxid) }
      }
    }
  }

  /** Returns the txn for a reconfiguration, or its refusal. The txn ends its page (Z18). */
  #reconfigure(
    { session, requestId, identities }: ForwardedRequest,
    request: Reconfiguration,
    zxid: Zxid,
  ): Txn {
    const header = { timeMs: this.#wallMs, session, requestId }
    const current = this.#replica.configuration
    const validated =
      current === null
        ? 'RECONFIG_IN_PROGRESS'
        : validateReconfiguration(request, {
            current,
            isUnderWay: this.#isReconfiguring,
            hasSyncedQuorum: (next) => this.#agreement.hasSyncedQuorum(next),
            mayWrite: isAllowed(this.#configZnode().acl, permissions.write, identities),
          })
    if (typeof validated === 'string') {
      const path = validated === 'NO_AUTH' ? configPath : ''
      return { ...header, type: 'refuse', code: validated, path, operation: 0, limit: null }
    }
    return { ...header, ...this.#configure(validated, zxid) }
  }

  /** Changes the configuration, and the text of `/zookeeper/config` with it. */
  #configure(
    configuration: Configuration,
    zxid: Zxid,
  ): { readonly type: 'configure'; readonly configuration: Configuration } {
    this.#isReconfiguring = true
    this.#changes.write(this.#configZnode(), configurationText(configuration, zxid), zxid)
    return { type: 'configure', configuration }
  }

  #configZnode(): ReturnType<OutstandingChanges['get']> & object {
    const znode = this.#changes.get(configPath)
    assert(znode !== undefined, 'D5: a system znode is never deleted')
    return znode
  }

  #createSession(host: PeerId, { timeoutMs, password }: SessionRequest, zxid: Zxid): Txn | null {
    if (this.#sessions.isCreated(password)) return null
    this.#sessions.create(sessionIdAt(zxid), host, zxid, password)
    return {
      timeMs: this.#wallMs,
      session: noSession,
      requestId: 0,
      type: 'create-session',
      timeoutMs: Math.min(Math.max(Math.trunc(timeoutMs) || 1, 1), maxSessionTimeoutMs),
      password,
      host,
    }
  }

  /** Moves the session to `host`, unless it has ended or moved since the request was made. */
  #moveSession(host: PeerId, { session: moved, replaces }: SessionMove, zxid: Zxid): Txn | null {
    const session = this.#sessions.get(moved)
    if (session?.isClosing !== false || session.hostedSince !== replaces) return null
    session.move(host, zxid)
    this.#expiry.onMoved(moved)
    const header = { timeMs: this.#wallMs, session: noSession, requestId: 0 }
    return { ...header, type: 'move-session', moved, host }
  }
}
