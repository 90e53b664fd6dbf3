/**
 * Tracks the application's sessions on one peer: opens them, routes replies and watch events (*deliveries*) to them,
 * and checks their deadlines. A deadline is the end of a session's lease.
 *
 * Invariant S8: a session must notice that its lease has run out, even if it is renewed right afterwards. So deadlines
 * are checked before each *step*, the batch of events in which the peer may renew them.
 */
import {
  CoordinationError,
  type CallId,
  type Delivery,
  type Effect,
  type SessionId,
  type Zxid,
} from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import { ClientSessions } from './client-sessions.ts'
import { sessionChannel } from '../../platform/diagnostics.ts'
import { cancellationError, onCancelled, type Cancellation } from '../../platform/cancellation.ts'
import { LocalSession } from '../../session/local/local-session.ts'
import type { GuestSessions } from './guest-sessions.ts'
import type { SessionListener, SessionHost } from '../../session/local/session-host.ts'
import { publicSessionId } from '../../session/local/session-results.ts'
import { endingIn } from '../../session/local/ending.ts'

type SessionOpened = Effect & { readonly type: 'open-session' }
type SessionFailed = Effect & { readonly type: 'fail-session' }

/** A requested session that is not open yet. */
interface SessionCall {
  readonly resolve: (session: LocalSession) => void
  readonly reject: (error: CoordinationError) => void
  release: (() => void) | undefined
  /** Set after `call-aborted` was submitted, until the core answers the call. */
  cancellation: Cancellation | undefined
}

/** If two threads open read-only sessions on one peer, one uses odd numbers and the other even ones. */
type ReadOnlyNumbers = 'all' | 'odd' | 'even'

export class SessionRegistry {
  /** The sessions of ZooKeeper clients. */
  readonly clients: ClientSessions
  readonly #host: SessionHost
  /** The sessions of another thread. */
  readonly #guests: GuestSessions | undefined
  readonly #sessions = new Map<SessionId, LocalSession>()
  readonly #pending = new Map<CallId, SessionCall>()
  readonly #awaitingApplied = new Set<SessionListener>()
  #lastApplied: Zxid | undefined
  readonly #readOnlyNumbers: ReadOnlyNumbers
  #readOnlyCount = 0
  /** Sessions whose deadline had passed at the last check. A session heartbeat can still extend it. */
  readonly #late = new Set<LocalSession>()
  /** The earliest deadline of the sessions that are not in `#late`. */
  #nextDeadlineMs = Infinity

  constructor(
    host: SessionHost,
    guests?: GuestSessions,
    readOnlyNumbers: ReadOnlyNumbers = guests === undefined ? 'all' : 'even',
  ) {
    this.#host = host
    this.#guests = guests
    this.#readOnlyNumbers = readOnlyNumbers
    this.clients = new ClientSessions(host, () => this.#nextReadOnly())
  }

  /** Returns the open sessions. */
  all(): readonly LocalSession[] {
    return [...this.#sessions.values()]
  }

  /** Asks the ensemble for a session, and resolves with it. */
  ask(timeoutMs: number, password: Uint8Array, options: Call): Promise<LocalSession> {
    const host = this.#host
    const call = host.nextCall()
    return new Promise((resolve, reject) => {
      const asked: SessionCall = { resolve, reject, release: undefined, cancellation: undefined }
      this.#pending.set(call, asked)
      asked.release = onCancelled(options, host.clock, (cancellation) => {
        asked.cancellation = cancellation
        host.submit({ type: 'call-aborted', call })
      })
      host.submit({ type: 'session-requested', call, timeoutMs, password })
    })
  }

  /** Opens a read-only session at once, without the ensemble. Throws `LIMIT_EXCEEDED`. */
  openReadOnly(): LocalSession {
    const { maxHostedSessions } = this.#host.limits
    if (this.#sessions.size >= maxHostedSessions) {
      const most = String(maxHostedSessions)
      const message = `no session was opened: this peer has ${most} (limits.maxHostedSessions); close some`
      throw new CoordinationError('LIMIT_EXCEEDED', message)
    }
    const id = this.#nextReadOnly()
    this.#host.submit({ type: 'read-only-session-opened', session: id })
    return this.#add(id, Infinity)
  }

  onOpened(effect: SessionOpened): void {
    const { call, session, timeoutMs } = effect
    if (this.clients.onOpened(call, session) || this.#guests?.onOpened(effect) === true) return
    const opened = this.#add(session, timeoutMs)
    this.#take(call)?.resolve(opened)
  }

  onFailed(effect: SessionFailed): void {
    const { call, code, outcome, detail } = effect
    if (this.clients.onFailed(call) || this.#guests?.onFailed(effect) === true) return
    const asked = this.#take(call)
    if (asked === undefined) return
    const { cancellation, reject } = asked
    if (cancellation !== undefined && code === 'ABORTED') {
      const so = 'no session was opened; if the ensemble still opens one, it expires'
      reject(cancellationError(cancellation, 'session', { outcome, so }))
    } else {
      reject(new CoordinationError(code, `no session was opened: ${detail}`, { outcome }))
    }
  }

  /** Hands the deliveries of one step to their session. */
  deliver(to: SessionId, items: readonly Delivery[]): void {
    if (this.clients.deliver(to, items) || this.#guests?.deliver(to, items) === true) return
    const session = this.#sessions.get(to)
    if (session === undefined) return
    session.onDeliveries(items)
    const ending = endingIn(items)
    if (ending === undefined) return
    this.#sessions.delete(to)
    this.#late.delete(session)
    this.#awaitingApplied.delete(session)
    if (!sessionChannel.hasSubscribers) return
    sessionChannel.publish({ type: 'ended', session: publicSessionId(to), reason: ending.reason })
  }

  /** Calls `onApplied` of the session whenever the peer has applied more writes, until it returns false. */
  awaitApplied(session: SessionListener): void {
    this.#awaitingApplied.add(session)
  }

  /** Notifies the waiting sessions if the peer has applied more since the last call. */
  onApplied(lastApplied: Zxid): void {
    if (lastApplied === this.#lastApplied) return
    this.#lastApplied = lastApplied
    for (const session of this.#awaitingApplied) {
      if (!session.onApplied(lastApplied)) this.#awaitingApplied.delete(session)
    }
  }

  /**
   * Checks the sessions whose deadline may have passed since the last check. In most steps there are none,
   * even with thousands of sessions.
   */
  onTime(): void {
    for (const session of this.#late) this.#checkDeadline(session)
    if (this.#host.clock.nowMs() >= this.#nextDeadlineMs) this.onTimeMoved()
  }

  /** Checks the deadlines of all sessions. Call this when deadlines may have become earlier. */
  onTimeMoved(): void {
    this.#nextDeadlineMs = Infinity
    for (const session of this.#sessions.values()) this.#checkDeadline(session)
  }

  /** Ends all sessions and rejects open requests, because the peer is closed or has failed. */
  endAll(error: CoordinationError, unsent: ReadonlySet<CallId>): void {
    this.clients.endAll()
    for (const session of this.#sessions.values()) session.onHostGone(error, unsent)
    this.#sessions.clear()
    this.#late.clear()
    this.#awaitingApplied.clear()
    const { code, message, cause } = error
    for (const call of [...this.#pending.keys()]) {
      const outcome = unsent.has(call) ? 'not-applied' : 'unknown'
      this.#take(call)?.reject(new CoordinationError(code, message, { outcome, cause }))
    }
  }

  /** Returns an unused id for a read-only session: a number below 0. */
  #nextReadOnly(): SessionId {
    this.#readOnlyCount += 1
    const count = this.#readOnlyCount
    const number = { all: count, odd: 2 * count - 1, even: 2 * count }[this.#readOnlyNumbers]
    return -number as SessionId
  }

  #add(id: SessionId, timeoutMs: number): LocalSession {
    const session = new LocalSession(this.#host, id, timeoutMs)
    this.#sessions.set(id, session)
    this.#scheduleCheck(session)
    if (sessionChannel.hasSubscribers) {
      sessionChannel.publish({ type: 'opened', session: session.id, timeoutMs })
    }
    return session
  }

  #checkDeadline(session: LocalSession): void {
    session.onTime()
    this.#scheduleCheck(session)
  }

  /** Notes when this session must be checked again. */
  #scheduleCheck(session: LocalSession): void {
    const deadlineMs = this.#host.deadlineMs(session.sessionId)
    if (deadlineMs <= this.#host.clock.nowMs()) {
      this.#late.add(session)
      return
    }
    this.#late.delete(session)
    this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, deadlineMs)
  }

  #take(call: CallId): SessionCall | undefined {
    const asked = this.#pending.get(call)
    this.#pending.delete(call)
    asked?.release?.()
    return asked
  }
}
