/**
 * Connects the simulated clients (`Application`) to the simulated peers (`Member`). Starts each client's planned
 * activities on time, passes its calls to the peer that hosts its session, and routes the answers back. Every call and
 * answer is also reported to the oracle, which checks the invariants.
 */
import {
  findZnode,
  getChildren,
  type CallId,
  type Delivery,
  type Effect,
  type Event,
  type Identity,
  type Reconfiguration,
  type SessionId,
  zeroZxid,
} from '@conclave/core/internal'
import { Random, type Microseconds, type Scheduler } from '@conclave/sim'
import type { Activity } from './activities.ts'
import { identityOf, superuser } from './access.ts'
import { Application } from './client.ts'
import type { ApplicationListener, Ensemble } from '../peers/ensemble.ts'
import { SessionHistory, type Call, type SessionCall } from '../observed/history.ts'
import type { Member } from '../peers/member.ts'
import type { Reading } from '../observed/observation.ts'
import { readsBefore } from '../observed/reads-before.ts'
import { reconfigurationOf } from './reconfigurations.ts'
import { demand } from '../kernel/violation.ts'
import type { WorkloadProfile } from './workload-profile.ts'

export interface WorkloadDependencies {
  readonly seed: number
  readonly profile: WorkloadProfile
  readonly ensemble: Ensemble
  readonly scheduler: Scheduler
}

export class Workload implements ApplicationListener {
  readonly #dependencies: WorkloadDependencies
  readonly #clients: readonly Application[]
  readonly #passwords: Random
  readonly #calls = new Map<CallId, { readonly call: Call; readonly client: Application }>()
  readonly #sessionCalls = new Map<
    CallId,
    { readonly call: SessionCall; readonly client: Application; readonly member: Member }
  >()
  readonly #owners = new Map<SessionId, Application>()
  #lastCall = 0
  #readOnlyCount = 0

  constructor(dependencies: WorkloadDependencies) {
    this.#dependencies = dependencies
    const { seed, profile, ensemble } = dependencies
    this.#passwords = new Random(seed, 'password')
    const count = profile.clientCount + ensemble.members.size
    // First the clients with activities, then one probe for each member, for the end of the run.
    this.#clients = Array.from({ length: count }, () => new Application(this, profile))
    ensemble.applications = this
  }

  get ensemble(): Ensemble {
    return this.#dependencies.ensemble
  }

  /** The clients that check each member at the end of the run, in the order of the members. */
  get probes(): readonly Application[] {
    return this.#clients.slice(this.#dependencies.profile.clientCount)
  }

  /** Starts the activities, which must be ordered by time. */
  start(activities: readonly Activity[]): void {
    this.#scheduleFrom(activities, 0)
  }

  /** The calls without an answer. */
  get openCalls(): readonly string[] {
    const calls = [...this.#calls.values()].map(({ call }) => `call ${call.id}`)
    const sessions = [...this.#sessionCalls.keys()].map((id) => `session call ${id}`)
    return [...calls, ...sessions]
  }

  /** The sessions that applications still have. */
  get openSessions(): readonly SessionHistory[] {
    return [...this.#owners.values()].flatMap((client) => client.session ?? [])
  }

  #scheduleFrom(activities: readonly Activity[], index: number): void {
    const activity = activities[index]
    if (activity === undefined) return
    this.#dependencies.scheduler.at(activity.at, () => {
      this.#clients[activity.client]?.act(activity)
      this.#scheduleFrom(activities, index + 1)
    })
  }

  /** Requests a new session from a member. */
  requestSession(client: Application, member: Member, timeoutMs: number): void {
    const id = this.#nextCall()
    const password = Uint8Array.from({ length: 16 }, () => this.#passwords.integer(0, 255))
    const asked = { id, peer: member.id, timeoutMs, password: password.join(), moves: null }
    this.#recordSessionCall(client, member, asked)
    member.push({ type: 'session-requested', call: id, timeoutMs, password })
  }

  /**
   * Asks a member to take over a session. Returns `null` if the member does not know the session,
   * or already hosts it.
   */
  requestMove(client: Application, member: Member, former: SessionHistory): CallId | null {
    const record = member.core?.replica.sessions.get(former.id)
    if (record === undefined || member.sessionDeadlineMs(former.id) !== undefined) return null
    const id = this.#nextCall()
    const { id: session, timeoutMs } = former
    const replaces = record.hostedSince
    const moves = { session, replaces }
    const password = record.password.join()
    this.#recordSessionCall(client, member, { id, peer: member.id, timeoutMs, password, moves })
    member.push({ type: 'session-move-requested', call: id, session, replaces })
    return id
  }

  #recordSessionCall(
    client: Application,
    member: Member,
    asked: Omit<SessionCall, 'answer'>,
  ): void {
    const call = { ...asked, answer: null }
    this.ensemble.oracle.history.sessionCalls.push(call)
    this.#sessionCalls.set(call.id, { call, client, member })
    client.onSessionAsked()
  }

  /** Cancels the request for a session after some time, unless it is answered before. */
  cancelSoon(member: Member, call: CallId, afterUs: Microseconds): void {
    this.#dependencies.scheduler.after(afterUs, () => {
      if (this.#sessionCalls.has(call)) member.push({ type: 'call-aborted', call })
    })
  }

  /** Returns true if the session has ended. A client would learn that from any peer. */
  hasEnded({ id }: SessionHistory): boolean {
    return !this.ensemble.oracle.model.isLive(id)
  }

  /** Opens a read-only session, which only this member knows. */
  openReadOnly(client: Application, member: Member): void {
    this.#readOnlyCount += 1
    const session = -this.#readOnlyCount as SessionId
    member.push({ type: 'read-only-session-opened', session })
    this.#attachSession(client, new SessionHistory(session, member.id, Infinity))
  }

  /** Makes a call of the client's session: a write, or a sync if `request` is `null`. */
  call(client: Application, session: SessionHistory, request: Call['request']): Call {
    const { oracle } = this.ensemble
    const call: Call = {
      id: this.#nextCall(),
      session: session.id,
      peer: session.peer,
      request,
      calledAt: this.#dependencies.scheduler.now,
      floor: oracle.committed.end.last,
      answer: null,
      zxid: null,
    }
    session.calls.push(call)
    this.#calls.set(call.id, { call, client })
    const member = this.#memberOf(session)
    const sent = { session: session.id, call: call.id }
    if (request === null) {
      member.push({ type: 'sync-requested', ...sent })
    } else {
      const needsSuperuser = request.type === 'reconfigure'
      if (needsSuperuser) this.#identify(session, [superuser])
      member.push({ type: 'request-received', ...sent, request, readsBefore: readsBefore(request) })
      if (needsSuperuser) this.#identify(session, session.identities)
    }
    return call
  }

  wantLease(session: SessionHistory): void {
    this.#memberOf(session).push({ type: 'lease-wanted' })
  }

  abort(session: SessionHistory, call: Call): void {
    this.#memberOf(session).push({ type: 'call-aborted', call: call.id })
  }

  addWatch(
    session: SessionHistory,
    watch: number,
    path: string,
    depth: 'node' | 'children' | 'subtree',
  ): void {
    session.watches.set(watch, { number: watch, path, depth })
    this.#memberOf(session).push({
      type: 'watch-added',
      session: session.id,
      watch,
      path,
      depth,
    })
  }

  /** Asks the peer to remove a watch. `onStepped` removes it here, after the peer's next step. */
  removeWatch(session: SessionHistory, watch: number): void {
    this.#memberOf(session).push({ type: 'watch-removed', session: session.id, watch })
  }

  /** Schedules a read by the client, after the replies and events that are due at this virtual time. */
  readSoon(client: Application, path: string): void {
    this.#dependencies.scheduler.after(0, () => {
      if (client.session !== null) this.read(client.session, path)
    })
  }

  /** Builds the request for this membership change, or returns `null` if the current members rule it out. */
  reconfigurationOf(
    session: SessionHistory,
    activity: Extract<Activity, { type: 'reconfigure' }>,
  ): Reconfiguration | null {
    const { ensemble } = this
    const current = this.#memberOf(session).core?.replica.configuration ?? null
    if (current === null) return null
    const peers = [...ensemble.members.keys()]
    const leader = ensemble.leader?.id ?? 0
    const request = reconfigurationOf(activity, { current, peers, leader })
    if (request === null) return null
    // Skip a configuration in which the members with intact data would not be a quorum.
    return ensemble.atlas.tryRegister(request.version + 1, request.members) ? request : null
  }

  /** Returns true while the session's peer is paused in the middle of a step. */
  isPaused(session: SessionHistory): boolean {
    return this.#memberOf(session).interrupted.isWaiting
  }

  /** Reads the current state of the session's peer. */
  read(session: SessionHistory, path: string): Reading {
    const member = this.#memberOf(session)
    const replica = member.core?.replica
    demand(replica !== undefined, 'C3', () => 'an application reads at a peer that is down')
    const found = findZnode(replica, path, [superuser]) ?? null
    const children = found === null ? [] : getChildren(replica, path, [superuser]).children
    const reading = { path, zxid: replica.lastApplied, found, children }
    this.ensemble.oracle.onRead(member, session, reading)
    return reading
  }

  onEffect(member: Member, effect: Effect): void {
    switch (effect.type) {
      case 'open-session':
        this.#opened(member, effect.call, effect.session, effect.timeoutMs)
        break
      case 'fail-session': {
        const asked = this.#sessionCalls.get(effect.call)
        if (asked === undefined) break
        this.#sessionCalls.delete(effect.call)
        asked.call.answer = { outcome: effect.outcome }
        this.ensemble.oracle.onSessionAnswer(member, asked.call)
        if (effect.code === 'SESSION_MOVED') this.ensemble.reached('session-move-lost')
        asked.client.onSessionAnswered()
        break
      }
      case 'deliver':
        for (const item of effect.items) this.#delivered(member, effect.to, item)
        if (effect.items.some((item) => item.type === 'ended'))
          this.#demandAnswers(member, effect.to)
        break
      default:
        break
    }
  }

  onStepped(member: Member, events: readonly Event[]): void {
    const { history } = this.ensemble.oracle
    for (const event of events) {
      if (event.type !== 'watch-removed') continue
      history.at(member.id, event.session)?.watches.delete(event.watch)
    }
  }

  /** Gives all calls in flight at the stopped peer an unknown outcome, and detaches its sessions from their clients. */
  onStopped(member: Member): void {
    for (const [id, { call, client }] of this.#calls) {
      if (call.peer !== member.id) continue
      this.#calls.delete(id)
      call.answer = { type: 'lost' }
      client.onAnswered(call)
    }
    for (const [id, asked] of this.#sessionCalls) {
      if (asked.member !== member) continue
      this.#sessionCalls.delete(id)
      asked.call.answer = { outcome: 'unknown' }
      asked.client.onSessionAnswered()
    }
    for (const session of this.ensemble.oracle.history.sessions) {
      if (session.peer !== member.id || !session.isOpen) continue
      session.abandoned = true
      this.#detachSession(session, true)
    }
  }

  #nextCall(): CallId {
    this.#lastCall += 1
    return this.#lastCall
  }

  #memberOf(session: SessionHistory): Member {
    return this.ensemble.members.get(session.peer) as Member
  }

  #opened(member: Member, id: CallId, session: SessionId, timeoutMs: number): void {
    const asked = this.#sessionCalls.get(id)
    demand(asked !== undefined, 'C1', () => `peer ${member.id} answers session call ${id} twice`)
    this.#sessionCalls.delete(id)
    asked.client.onSessionAnswered()
    const { oracle } = this.ensemble
    const applied = member.view?.lastApplied ?? zeroZxid
    const hostedSince = oracle.model.hostedSince(session, member.id, applied) ?? zeroZxid
    asked.call.answer = { session, hostedSince }
    oracle.onSessionAnswer(member, asked.call)
    if (asked.call.moves !== null) this.#noteMove(member, session)
    this.#attachSession(
      asked.client,
      new SessionHistory(session, member.id, timeoutMs, hostedSince),
    )
  }

  #identify(session: SessionHistory, identities: readonly Identity[]): void {
    this.#memberOf(session).push({ type: 'session-authenticated', session: session.id, identities })
  }

  /** Counts the kind of session move, for the coverage statistics. */
  #noteMove(to: Member, session: SessionId): void {
    const { ensemble } = this
    const former = ensemble.oracle.history.placesOf(session).at(-1)
    ensemble.reached('session-moved')
    if (former === undefined) return
    if (former.peer === to.id) ensemble.reached('session-moved-to-itself')
    else if (ensemble.members.get(former.peer)?.isRunning !== true) {
      ensemble.reached('session-moved-from-down')
    }
    if (former.calls.some(({ answer }) => answer === null)) ensemble.reached('session-moved-on')
  }

  #attachSession(client: Application, session: SessionHistory): void {
    this.ensemble.oracle.history.open(session)
    if (this.#dependencies.profile.lists) {
      session.identities.push(identityOf(this.#clients.indexOf(client)))
      this.#identify(session, session.identities)
    }
    if (client.onSessionOpened(session)) this.#owners.set(session.id, client)
  }

  #delivered(member: Member, id: SessionId, item: Delivery): void {
    const { oracle } = this.ensemble
    const session = oracle.history.at(member.id, id)
    demand(session !== undefined, 'S1', () => `peer ${member.id} notifies an unknown session`)
    oracle.onDelivery(member, session, item)
    switch (item.type) {
      case 'ended':
        this.#ended(session, item.reason)
        break
      case 'reply':
      case 'refused':
      case 'failed':
      case 'synced': {
        const open = this.#calls.get(item.call)
        const answered = open?.call ?? session.calls.find((call) => call.id === item.call)
        demand(answered !== undefined, 'C1', () => `call ${item.call} was never made`)
        // `open` is undefined if the call was already answered. The oracle reports such a duplicate (C1).
        if (open !== undefined) {
          this.#calls.delete(item.call)
          open.call.answer = item
        }
        oracle.onAnswer(member, session, answered)
        open?.client.onAnswered(open.call)
        break
      }
      default:
    }
  }

  /**
   * Checks that an ended session has no pending calls, except those that its peer has not received.
   */
  #demandAnswers(member: Member, session: SessionId): void {
    for (const { call } of this.#calls.values()) {
      demand(
        call.session !== session || call.peer !== member.id || member.hasPending(call.id),
        'C1',
        () => `session ${session} has ended, but its call ${call.id} has no answer`,
      )
    }
  }

  #ended(session: SessionHistory, reason: 'closed' | 'expired' | 'moved'): void {
    session.ended = reason
    this.#detachSession(session, reason === 'moved')
  }

  /** Detaches the session from its client. `livesOn` means that the session is still alive, and can move. */
  #detachSession(session: SessionHistory, livesOn: boolean): void {
    const client = this.#owners.get(session.id)
    if (client?.session !== session) return
    this.#owners.delete(session.id)
    client.onSessionEnded(livesOn)
  }
}
