/**
 * Manages the sessions that are connected to ("hosted by") this peer, in any role: accepts their calls, delivers
 * replies and watch events, and tracks their leases. `RequestRouter` sends their requests to the leader
 * (peer/request-router.ts). "Wire watches" are the watches of clients that use ZooKeeper's wire protocol.
 *
 * A peer that is far behind installs a snapshot, and so skips the txns before it. Its watches then get a "gap": a
 * notice that they may have missed changes.
 *
 * Invariants: C1 a failed call says whether it may have been applied; W8 nothing remains of a session that has ended;
 * S6 a session that is missing from a snapshot has ended.
 */
import type { ErrorCode, Outcome } from '../errors.ts'
import type { CallId, Event } from '../step/events.ts'
import { isReadOnlySession, type PeerId, type SessionId } from '../ids.ts'
import type { Limits } from '../limits.ts'
import type { StepOutput } from '../step/step-output.ts'
import { WatchTable, type WatchLimit } from '../session/watch-table.ts'
import { WireWatches, type WireWatchMode } from '../session/wire-watches.ts'
import { zeroZxid, type Zxid } from '../zxid.ts'
import { ArrivingSessions } from './arriving-sessions.ts'
import { ForwardedWrites } from './forwarded-writes.ts'
import type { HostedSession } from './hosted-session.ts'
import { LocalDeadlines } from './local-deadlines.ts'
import { QuorumReads } from './quorum-reads.ts'
import type { Replica } from '../state/replica.ts'

/** Events of the application about its sessions. */
export type SessionEvent = Extract<
  Event,
  {
    type:
      | 'session-requested'
      | 'session-move-requested'
      | 'read-only-session-opened'
      | 'session-authenticated'
      | 'request-received'
      | 'sync-requested'
      | 'lock-batch-received'
      | 'call-aborted'
      | 'watch-added'
      | 'watch-removed'
      | 'session-abandoned'
      | 'session-heard'
      | WireWatchesEvent['type']
  }
>

type RequestReceived = Event & { readonly type: 'request-received' }

/** Events about the watches of ZooKeeper clients. */
export type WireWatchesEvent = Extract<
  Event,
  {
    type:
      | 'wire-watch-added'
      | 'wire-watches-asked'
      | 'wire-watches-restored'
      | 'wire-watches-dropped'
  }
>

export class Hosting {
  readonly sessions: ForwardedWrites
  readonly arriving: ArrivingSessions
  readonly quorumReads = new QuorumReads()
  readonly deadlines = new LocalDeadlines()
  readonly watches = new WatchTable()
  readonly wireWatches = new WireWatches()
  readonly output: StepOutput
  readonly #limits: Limits
  readonly #applied: () => Replica

  /** `applied` returns the current state. */
  constructor(id: PeerId, limits: Limits, output: StepOutput, applied: () => Replica) {
    this.#applied = applied
    this.#limits = limits
    this.output = output
    this.sessions = new ForwardedWrites(limits, output, {
      applied,
      changeWatches: (session, change) =>
        'adds' in change
          ? this.#addWireWatch(session, change.path, change.adds) === null
          : this.wireWatches.remove(session.id, change.path, change.removes),
    })
    this.arriving = new ArrivingSessions(id, limits, output, this.sessions, this.deadlines)
  }

  /** This peer's server id. */
  get id(): PeerId {
    return this.arriving.host
  }

  /**
   * Changes the server id. Ends the sessions hosted under the old id, because the leader would reject their requests
   * (S7).
   */
  renumber(id: PeerId): void {
    this.endAll('the ensemble has replaced this peer while it was cut off')
    this.arriving.host = id
  }

  /** Ends the sessions that can write, and those that are being created. The leader expires them later. */
  endAll(detail: string): void {
    for (const session of [...this.sessions.sessions()]) {
      if (!isReadOnlySession(session.id)) this.end(session, 'expired', 'unknown', detail)
    }
    this.arriving.failSent(detail)
  }

  handle(event: Exclude<SessionEvent, { type: 'lock-batch-received' }>): void {
    switch (event.type) {
      case 'session-requested':
        this.arriving.request(event)
        return
      case 'session-move-requested':
        this.arriving.requestMove(event, this.#applied().sessions.get(event.session))
        return
      case 'read-only-session-opened':
        this.sessions.open(event.session, Infinity, zeroZxid)
        return
      case 'session-authenticated': {
        const session = this.sessions.get(event.session)
        if (session !== undefined) session.identities = event.identities
        return
      }
      case 'request-received': {
        const session = this.#hosted(event.session, event.call)
        if (session !== undefined) this.#receive(session, event)
        return
      }
      case 'sync-requested': {
        const session = this.#hosted(event.session, event.call)
        if (session !== undefined) this.#sync(session, event.call)
        return
      }
      case 'call-aborted':
        this.#abort(event.call)
        return
      case 'watch-added': {
        const session = this.sessions.get(event.session)
        if (session === undefined) return
        const limit = this.#watchLimit(session)
        if (limit !== null) {
          this.output.deliver(session.id, { type: 'watch-refused', watch: event.watch, limit })
          return
        }
        session.watches.add(event.watch)
        this.watches.add(event.session, event.watch, event.path, event.depth)
        return
      }
      case 'watch-removed':
        this.sessions.get(event.session)?.watches.delete(event.watch)
        this.watches.remove(event.session, event.watch)
        return
      case 'session-abandoned':
        this.deadlines.abandon(event.session)
        return
      case 'session-heard':
        this.deadlines.hear(event.session)
        return
      default:
        this.#onWireWatchEvent(event)
    }
  }

  /**
   * Removes a session and fails its open calls. `forwarded` is the outcome of writes that were already
   * sent to the leader.
   */
  end(
    session: HostedSession,
    reason: 'closed' | 'expired' | 'moved',
    forwarded: Outcome,
    detail: string,
  ): void {
    const { id } = session
    const code = reason === 'moved' ? 'SESSION_MOVED' : 'SESSION_EXPIRED'
    this.sessions.end(session, code, forwarded, detail)
    for (const [call] of this.quorumReads.removeAll(session)) {
      this.#fail(session, call, code, detail)
    }
    this.watches.removeSession(id)
    this.wireWatches.removeSession(id)
    this.deadlines.close(id)
    this.output.deliver(id, { type: 'ended', reason })
  }

  /** Returns true if a session may have one more watch after the `queued` events, which may add some. */
  hasWatchCapacity(id: SessionId, queued: readonly Event[]): boolean {
    const session = this.sessions.get(id)
    // W8: a session that has ended gets no new watches.
    if (session === undefined) return true
    // Fast path: each queued event adds at most two watches. If even that many fit, skip the exact count.
    const most = 2 * queued.length
    if (this.#watchLimit(session, { ofSession: most, all: most }) === null) return true
    const more = { ofSession: 0, all: 0 }
    for (const event of queued) {
      if (event.type !== 'watch-added' && event.type !== 'wire-watch-added') continue
      // A persistent watch is in both tables of `WireWatches`.
      const count = event.type === 'wire-watch-added' && event.mode === 'persistent' ? 2 : 1
      more.all += count
      if (event.session === id) more.ofSession += count
    }
    return this.#watchLimit(session, more) === null
  }

  /** Answers the calls that waited for `applied`. */
  onApplied(applied: Zxid): void {
    this.deadlines.onApplied(applied)
    for (const callers of this.quorumReads.takeReady(applied)) {
      for (const [call, session] of callers) {
        this.output.deliver(session.id, { type: 'synced', call, zxid: applied })
      }
    }
  }

  /** Checks all sessions against a new snapshot, because the txns that led to it were skipped. */
  onReplaced(replica: Replica): void {
    for (const session of [...this.sessions.sessions()]) this.#resume(session, replica)
    this.arriving.onReplaced(replica)
    this.onApplied(replica.end.last)
  }

  /** Fails all open calls, because the peer stops. Calls that were sent to the leader are `unknown`. */
  failAll(code: ErrorCode, detail: string): void {
    this.sessions.failAll(code, detail)
    for (const [call, session] of this.quorumReads.removeAll()) {
      this.#fail(session, call, code, detail)
    }
    this.arriving.failAll(code, detail)
  }

  #onWireWatchEvent(event: WireWatchesEvent): void {
    const session = this.sessions.get(event.session)
    // W8: a session that has ended gets no new watches.
    if (session === undefined) return
    const { id } = session
    switch (event.type) {
      case 'wire-watch-added': {
        const limit = this.#addWireWatch(session, event.path, event.mode)
        // Report a gap even if the session has no other watches: the client assumes that this watch is set.
        if (limit !== null) this.breakWireWatches(id, this.#tooManyWatches(limit))
        return
      }
      case 'wire-watches-asked': {
        const { call, path, watches, removes } = event
        const found = removes
          ? this.wireWatches.remove(id, path, watches)
          : this.wireWatches.has(id, path, watches)
        this.output.deliver(id, { type: 'wire-watches', call, found })
        return
      }
      case 'wire-watches-restored': {
        const { tree } = this.#applied()
        const missed = this.wireWatches.restore(id, event.restoration, (path) => tree.get(path))
        for (const { type, path } of missed) {
          this.output.deliver(id, { type: 'wire-event', event: type, path, zxid: null })
        }
        this.output.deliver(id, { type: 'wire-watches', call: event.call, found: true })
        return
      }
      case 'wire-watches-dropped':
        this.wireWatches.removeSession(id)
        this.sessions.forgetReads(session)
    }
  }

  /** Returns the limit that forbids the watch, or `null`. Setting a watch again needs no capacity. */
  #addWireWatch(session: HostedSession, path: string, mode: WireWatchMode): WatchLimit | null {
    const limit = this.wireWatches.has(session.id, path, mode) ? null : this.#watchLimit(session)
    if (limit === null) this.wireWatches.add(session.id, path, mode)
    return limit
  }

  #breakWireWatchesIfAny(id: SessionId, detail: string): void {
    if (this.wireWatches.countOf(id) > 0) this.breakWireWatches(id, detail)
  }

  /** Ends the watches of a client that missed changes. It must connect and set its watches again. */
  breakWireWatches(id: SessionId, detail: string): void {
    this.wireWatches.removeSession(id)
    this.output.deliver(id, { type: 'wire-gap', detail })
  }

  /** Returns the hosted session. If there is none, fails the call and returns `undefined`. */
  #hosted(id: SessionId, call: CallId): HostedSession | undefined {
    const session = this.sessions.get(id)
    if (session !== undefined) return session
    // A client can send a call before it learns that its session has moved. The session is still alive then.
    const [code, detail] = this.#applied().sessions.has(id)
      ? (['SESSION_MOVED', 'the session has moved to another peer'] as const)
      : (['SESSION_EXPIRED', 'the session has ended'] as const)
    this.output.deliver(id, { type: 'failed', call, code, outcome: 'not-applied', detail })
    return undefined
  }

  /**
   * Returns the limit that one more watch would exceed, or `null`. `more` counts watches that are queued but not added
   * yet, for this session and for all sessions.
   */
  #watchLimit(session: HostedSession, more = { ofSession: 0, all: 0 }): WatchLimit | null {
    const { maxSessionWatches, maxHostedWatches } = this.#limits
    const ofSession = session.watches.size + this.wireWatches.countOf(session.id) + more.ofSession
    if (ofSession >= maxSessionWatches) return 'maxSessionWatches'
    const all = this.watches.size + this.wireWatches.size + more.all
    return all >= maxHostedWatches ? 'maxHostedWatches' : null
  }

  #tooManyWatches(limit: WatchLimit): string {
    const owner = limit === 'maxSessionWatches' ? 'session' : 'peer'
    return `this ${owner} has ${String(this.#limits[limit])} watches (${limit}); remove some`
  }

  #receive(session: HostedSession, event: RequestReceived): void {
    const { call, request, readsBefore, requestId } = event
    if (!isReadOnlySession(session.id)) {
      this.sessions.receive(session, call, request, readsBefore, requestId)
    } else if (request.type === 'close-session') {
      const detail = 'the session was closed'
      this.#fail(session, call, 'SESSION_CLOSED', detail)
      this.end(session, 'closed', 'not-applied', detail)
    } else this.#fail(session, call, 'NOT_READ_ONLY', 'the session is read-only')
  }

  #sync(session: HostedSession, call: CallId): void {
    const { maxSessionRequests } = this.#limits
    if (session.unansweredCount < maxSessionRequests) {
      this.quorumReads.add(call, session)
      return
    }
    const most = String(maxSessionRequests)
    const detail = `this session has ${most} unanswered calls (maxSessionRequests); retry when some are answered`
    this.#fail(session, call, 'BUSY', detail)
  }

  #abort(call: CallId): void {
    if (this.sessions.abandon(call) || this.arriving.abandon(call)) return
    const reader = this.quorumReads.remove(call)
    if (reader !== undefined) this.#fail(reader, call, 'ABORTED', 'the caller cancelled the call')
  }

  /** After a snapshot: ends the session if it ended or moved, otherwise reports the skipped changes. */
  #resume(session: HostedSession, replica: Replica): void {
    if (!isReadOnlySession(session.id) && !this.#isStillHosted(session, replica)) return
    for (const watch of session.watches) {
      this.output.deliver(session.id, { type: 'watch-gap', watch })
    }
    this.#breakWireWatchesIfAny(session.id, 'a snapshot skipped some changes')
  }

  /**
   * Returns true if the snapshot still has the session at this peer, and otherwise ends the session here. Also fails
   * the writes whose txns the snapshot has skipped.
   */
  #isStillHosted(session: HostedSession, replica: Replica): boolean {
    const record = replica.sessions.get(session.id)
    if (record === undefined) {
      const detail = 'the session ended in a txn that a snapshot skipped'
      this.end(session, 'expired', 'unknown', detail)
      return false
    }
    this.sessions.lose(session, record.lastRequestId)
    if (record.hostedSince === session.hostedSince) return true
    this.end(session, 'moved', 'not-applied', 'the session moved before this write')
    return false
  }

  /** Fails a call that writes nothing, so it is certainly not applied. */
  #fail(session: HostedSession, call: CallId, code: ErrorCode, detail: string): void {
    const failed = { type: 'failed', call, code, outcome: 'not-applied', detail } as const
    this.output.deliver(session.id, failed)
  }
}
