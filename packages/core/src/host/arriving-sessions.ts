/**
 * Sessions that this peer will host soon: new ones, and ones that move here from another peer or from
 * this peer before its restart. Each is hosted once its create or move txn is applied here.
 *
 * A session's host is the peer that its client is connected to. `hostedSince` is the zxid of the session's create or
 * last move. A move names the `hostedSince` that it `replaces`, as in a compare-and-set.
 *
 * Invariants: R2 a request is sent to every new leader until its txn is applied; S7 a session that moves
 * here continues its request ids from the last one in the log.
 */
import type { ErrorCode, Outcome } from '../errors.ts'
import type { CallId, Event } from '../step/events.ts'
import type { PeerId, SessionId } from '../ids.ts'
import type { Limits } from '../limits.ts'
import type { StepOutput } from '../step/step-output.ts'
import { passwordKey } from '../session/session-table.ts'
import type { SessionRecord } from '../tree/snapshot.ts'
import type { ForwardedWrites } from './forwarded-writes.ts'
import type { LocalDeadlines } from './local-deadlines.ts'
import type { Replica } from '../state/replica.ts'
import type { SessionMove, SessionRequest } from '../state/request.ts'
import { RequestedSessions, type RequestedSession } from './requested-sessions.ts'

type SessionRequested = Event & { readonly type: 'session-requested' }
type SessionMoveRequested = Event & { readonly type: 'session-move-requested' }

export class ArrivingSessions {
  /** New sessions, by password. */
  readonly created = new RequestedSessions(({ password }: SessionRequest) => passwordKey(password))
  readonly moved = new RequestedSessions(({ session }: SessionMove) => session)
  /** This peer's server id. */
  host: PeerId
  readonly #limits: Limits
  readonly #output: StepOutput
  readonly #sessions: ForwardedWrites
  readonly #deadlines: LocalDeadlines

  constructor(
    id: PeerId,
    limits: Limits,
    output: StepOutput,
    sessions: ForwardedWrites,
    deadlines: LocalDeadlines,
  ) {
    this.host = id
    this.#limits = limits
    this.#output = output
    this.#sessions = sessions
    this.#deadlines = deadlines
  }

  /** Fails the requests for new sessions that were sent. Unsent requests stay queued. */
  failSent(detail: string): void {
    for (const { call, sentMs } of this.created.all()) {
      if (sentMs === null) continue
      this.created.remove(call)
      this.#fail(call, 'SESSION_EXPIRED', sentMs, detail)
    }
  }

  /** Asks for a new session. */
  request({ call, timeoutMs, password }: SessionRequested): void {
    if (this.#hasCapacity(call)) this.created.add(call, { timeoutMs, password })
  }

  /**
   * Asks to move a session here. `record` is the session as applied here. If two clients ask for the
   * same session, the later one gets it.
   */
  requestMove({ call, session, replaces }: SessionMoveRequested, record?: SessionRecord): void {
    if (record?.hostedSince !== replaces || this.#sessions.get(session) !== undefined) {
      const detail = 'the session has already ended or moved'
      this.#fail(call, record === undefined ? 'SESSION_EXPIRED' : 'SESSION_MOVED', null, detail)
      return
    }
    const former = this.moved.take(session)
    if (former !== undefined) {
      this.#failMove(former, 'SESSION_MOVED', 'another client asked this peer for the session')
    }
    if (this.#hasCapacity(call)) this.moved.add(call, { session, replaces })
  }

  /**
   * Opens a new session if its call is still pending. If the call was cancelled, the session gets no heartbeats and
   * expires.
   */
  onCreated({ id, host, timeoutMs, password, hostedSince }: SessionRecord): void {
    if (host !== this.host) return
    const requested = this.created.take(passwordKey(password))
    if (requested === undefined) return
    const { call, sentMs } = requested
    this.#sessions.open(id, timeoutMs, hostedSince)
    this.#deadlines.open(id, timeoutMs, sentMs ?? this.#deadlines.nowMs)
    this.#output.add({ type: 'open-session', call, session: id, timeoutMs })
  }

  /** Opens a session that moved here, if a call still waits for it. */
  onMoved({ id, host, timeoutMs, hostedSince, lastRequestId }: SessionRecord): void {
    const requested = this.moved.take(id)
    if (requested === undefined) return
    // Without `sentMs` our request is not sent yet, so this move answers one from before our restart.
    // More moves from that time may follow in the log.
    if (host !== this.host || requested.sentMs === null) {
      this.#failMove(requested, 'SESSION_MOVED', 'another request moved the session first')
      return
    }
    this.#sessions.open(id, timeoutMs, hostedSince, lastRequestId)
    // Suspended until a new session heartbeat is acknowledged. This txn may answer an older
    // request, from a cancelled call or from before a restart, so it does not show when the client
    // was last alive.
    this.#deadlines.open(id, timeoutMs, -Infinity)
    this.#output.add({ type: 'open-session', call: requested.call, session: id, timeoutMs })
  }

  onEnded(id: SessionId): void {
    const requested = this.moved.take(id)
    if (requested === undefined) return
    this.#failMove(requested, 'SESSION_EXPIRED', 'the session ended before it could move')
  }

  /** Completes the requests whose txns this peer will never apply, because it has installed a snapshot instead. */
  onReplaced({ sessions }: Replica): void {
    for (const { request } of this.created.all()) {
      const record = sessions.findByPassword(request.password)
      if (record !== undefined) this.onCreated(record)
    }
    for (const { request } of this.moved.all()) {
      const record = sessions.get(request.session)
      if (record === undefined) this.onEnded(request.session)
      else if (record.hostedSince !== request.replaces) this.onMoved(record)
    }
  }

  /** Fails a call that its caller cancelled. Returns false if the call did not ask for a session. */
  abandon(call: CallId): boolean {
    const requested = this.created.remove(call) ?? this.moved.remove(call)
    if (requested === undefined) return false
    this.#fail(call, 'ABORTED', requested.sentMs, 'the caller cancelled the call')
    return true
  }

  failAll(code: ErrorCode, detail: string): void {
    for (const { call, sentMs } of [...this.created.all(), ...this.moved.all()]) {
      this.#fail(call, code, sentMs, detail)
    }
    this.created.clear()
    this.moved.clear()
  }

  /** Returns true if there is room for another session. Otherwise fails the call. */
  #hasCapacity(call: CallId): boolean {
    const { maxHostedSessions, maxSessionsRequested } = this.#limits
    const count = this.created.size + this.moved.size
    if (this.#sessions.size + count >= maxHostedSessions) {
      const most = String(maxHostedSessions)
      const detail = `this peer has ${most} sessions (limits.maxHostedSessions); close some, or use another peer`
      this.#fail(call, 'LIMIT_EXCEEDED', null, detail)
      return false
    }
    if (count < maxSessionsRequested) return true
    const most = String(maxSessionsRequested)
    const detail = `${most} sessions are being opened (maxSessionsRequested); retry when some are open`
    this.#fail(call, 'BUSY', null, detail)
    return false
  }

  #failMove(
    { call, sentMs }: RequestedSession<SessionMove>,
    code: ErrorCode,
    detail: string,
  ): void {
    this.#fail(call, code, sentMs, detail)
  }

  /** A request that was sent may still be applied, so its outcome is `unknown`. */
  #fail(call: CallId, code: ErrorCode, sentMs: number | null, detail: string): void {
    const outcome: Outcome = sentMs === null ? 'not-applied' : 'unknown'
    this.#output.add({ type: 'fail-session', call, code, outcome, detail })
  }
}
