/**
 * A simulated client application, which performs its planned activities (writes, reads, watches, session moves). A
 * client has at most one session at a time, and opens a new session when the previous one ends.
 */
import type { WriteRequest } from '@conclave/core/internal'
import { millisecondUs } from '@conclave/sim'
import { requestOf, type Activity, type PlannedWrite } from './activities.ts'
import type { Call, SessionHistory } from '../observed/history.ts'
import type { Member } from '../peers/member.ts'
import type { Workload } from './workload.ts'
import type { WorkloadProfile } from './workload-profile.ts'

/** In runs with read-only sessions, one in this many new sessions is read-only. */
const readOnlyOneIn = 4
/** Maximum number of watches of a session. */
const maxWatches = 8

export class Application {
  readonly #workload: Workload
  readonly #profile: WorkloadProfile
  #session: SessionHistory | null = null
  /** The last session, if it can move to another peer. */
  #former: SessionHistory | null = null
  /** The number of pending requests to open or move a session. */
  #pendingSessionRequests = 0
  #isClosing = false
  readonly #pendingCalls = new Set<Call>()
  /** The path to read after each sync. */
  readonly #readings = new Map<Call, string>()
  #lastWatch = 0

  constructor(workload: Workload, profile: WorkloadProfile) {
    this.#workload = workload
    this.#profile = profile
  }

  get session(): SessionHistory | null {
    return this.#session
  }

  /** Performs the activity, or requests a session if there is none. */
  act(activity: Activity): void {
    if (this.#session !== null) {
      const isPaused = this.#workload.isPaused(this.#session)
      if (!this.#isClosing && !isPaused) this.#use(this.#session, activity)
      return
    }
    if (this.#pendingSessionRequests > 0) return
    const member = this.#pickMember(activity.choice)
    if (member === undefined) return
    if (this.#former !== null) this.#moveFormer(this.#former, member)
    else if (this.#profile.readOnly && activity.choice % readOnlyOneIn === 0) {
      this.#workload.openReadOnly(this, member)
    } else this.ask(member)
  }

  /** Requests a session from this simulated peer (`Member`), unless the client has one or waits for one. */
  ask(member: Member): void {
    if (this.#session !== null || this.#pendingSessionRequests > 0) return
    this.#workload.requestSession(this, member, this.#profile.sessionTimeoutMs)
  }

  /** Takes the new session. Returns false, and ignores it, if the client knows of a later move of that session. */
  onSessionOpened(session: SessionHistory): boolean {
    const known = this.#session ?? this.#former
    if (known?.id === session.id && known.hostedSince > session.hostedSince) return false
    this.#pendingCalls.clear()
    this.#isClosing = false
    this.#session = session
    this.#former = null
    return true
  }

  onSessionAsked(): void {
    this.#pendingSessionRequests += 1
  }

  /** Called when a request for a session has its answer. */
  onSessionAnswered(): void {
    this.#pendingSessionRequests -= 1
  }

  /** Called when the client loses its session at a peer. With `livesOn`, the ensemble may still have the session. */
  onSessionEnded(livesOn: boolean): void {
    const mayRoam = livesOn && this.#profile.roaming && this.#session?.isReadOnly === false
    this.#former = mayRoam ? this.#session : null
    this.#session = null
    this.#pendingCalls.clear()
    this.#readings.clear()
  }

  onAnswered(call: Call): void {
    this.#pendingCalls.delete(call)
    const path = this.#readings.get(call)
    this.#readings.delete(call)
    // Read at once, to test that the peer is up to date as soon as it answers the sync.
    if (call.answer?.type === 'synced' && path !== undefined) this.#workload.readSoon(this, path)
  }

  /** Makes a call. Returns `null` if there is no session. */
  write(request: WriteRequest): Call | null {
    return this.#call(request)
  }

  /** Makes a sync, and reads the path after its answer. Returns `null` if there is no session. */
  sync(path: string): Call | null {
    const call = this.#call(null)
    if (call !== null) this.#readings.set(call, path)
    return call
  }

  #call(request: Call['request']): Call | null {
    if (this.#session === null) return null
    const call = this.#workload.call(this, this.#session, request)
    this.#pendingCalls.add(call)
    return call
  }

  #use(session: SessionHistory, activity: Activity): void {
    switch (activity.type) {
      case 'read':
        if (this.#profile.leases) this.#workload.wantLease(session)
        this.#workload.read(session, activity.path)
        return
      case 'watch':
        if (session.watches.size >= maxWatches) return
        this.#lastWatch += 1
        this.#workload.addWatch(session, this.#lastWatch, activity.path, activity.depth)
        return
      case 'unwatch': {
        const watch = pickBy(activity.choice, [...session.watches.keys()])
        if (watch !== undefined) this.#workload.removeWatch(session, watch)
        return
      }
      case 'abort': {
        const call = pickBy(activity.choice, [...this.#pendingCalls])
        if (call !== undefined) this.#workload.abort(session, call)
        return
      }
      case 'move':
        this.#move(session, activity)
        return
      case 'reconfigure': {
        const request = this.#workload.reconfigurationOf(session, activity)
        if (request !== null) this.write(request)
        return
      }
      default:
        if (this.#pendingCalls.size < this.#profile.pipelining) this.#makeCall(session, activity)
    }
  }

  /** Requests a move of the session. Uses it at its current peer until the move is applied. */
  #move(
    session: SessionHistory,
    { choice, twice, givesUp }: Extract<Activity, { type: 'move' }>,
  ): void {
    if (session.isReadOnly) return
    for (const at of twice ? [choice, choice + 1] : [choice]) {
      const member = this.#pickMember(at)
      const call = member && this.#workload.requestMove(this, member, session)
      if (givesUp && member !== undefined && typeof call === 'number') {
        this.#workload.cancelSoon(member, call, choice * millisecondUs)
      }
    }
  }

  /** Moves the last session to this member, or forgets the session if it has ended. */
  #moveFormer(former: SessionHistory, member: Member): void {
    if (this.#workload.hasEnded(former)) this.#former = null
    else this.#workload.requestMove(this, member, former)
  }

  #pickMember(choice: number): Member | undefined {
    const { members } = this.#workload.ensemble
    return pickBy(
      choice,
      [...members.values()].filter((one) => one.isRunning),
    )
  }

  #makeCall(
    session: SessionHistory,
    activity: Extract<Activity, PlannedWrite | { type: 'sync' }>,
  ): void {
    if (activity.type === 'sync') {
      this.sync(activity.path)
      return
    }
    if (activity.type === 'close') this.#isClosing = true
    this.write(
      requestOf(activity, (path) => this.#workload.read(session, path).found?.stat.version ?? 0),
    )
  }
}

/** Returns the item at `choice`, modulo the length, or `undefined` if the list is empty. */
function pickBy<T>(choice: number, list: readonly T[]): T | undefined {
  return list[choice % list.length]
}
