/**
 * Notifies sessions while this peer applies a committed page: watch events, replies, new sessions and
 * ended ones. They are sent in the order of the txns; within one txn, watch events before the reply.
 *
 * A page is a batch of txns. A "gap" tells a watch that it has missed events. "Wire" watches are those of ZooKeeper
 * clients.
 *
 * Invariants: W4 a session receives a watch event before it can see the change in any other way; W5
 * the zxids that a session receives increase; W7 too many changes in one page become a gap; W9 a watch
 * reports only znodes that its session may read; C5 replies come in the order of requests.
 */
import { assert } from '../assert.ts'
import { sessionIdAt, type RequestId, type SessionId } from '../ids.ts'
import type { LostSessions } from '../state/lost-sessions.ts'
import type { RecentChanges } from '../session/recent-changes.ts'
import type { WatchEvent, WatchGroups } from '../session/watch-table.ts'
import type { WireWatchEvent } from '../session/wire-watches.ts'
import type { SessionRecord } from '../tree/snapshot.ts'
import { statOf, type Znode } from '../tree/znode.ts'
import type { Zxid } from '../zxid.ts'
import type { Hosting } from './hosting.ts'
import { refusedAnswer } from './reply-cache.ts'
import { mayRead } from '../state/read.ts'
import type { ApplyObserver, Replica } from '../state/replica.ts'
import type { WriteResult } from '../state/request.ts'
import type { Txn } from '../state/txn.ts'

export class SessionNotifier implements ApplyObserver {
  readonly #hosting: Hosting
  readonly #recent: RecentChanges
  readonly #lost: LostSessions
  readonly #applied: () => Replica
  readonly #maxEvents: number
  /** Number of watch events in this page. */
  #eventCount = 0
  /** Watches that got a gap in this page, and get no more events of it. */
  #skipped: WatchGroups = new Set()

  /** `applied` returns the current state. */
  constructor(
    hosting: Hosting,
    recent: RecentChanges,
    lost: LostSessions,
    maxPageEvents: number,
    applied: () => Replica,
  ) {
    this.#hosting = hosting
    this.#recent = recent
    this.#lost = lost
    this.#maxEvents = maxPageEvents
    this.#applied = applied
  }

  /** Number of watch events since the last `beginPage`. */
  get eventCount(): number {
    return this.#eventCount
  }

  beginPage(): void {
    this.#eventCount = 0
    if (this.#skipped.size > 0) this.#skipped = new Set()
  }

  /**
   * Runs the reads that the client pipelined ahead of this write. Returns true if the write's result is needed here.
   */
  onApplying(session: SessionId, requestId: RequestId, zxid: Zxid): boolean | 'batch' {
    const { sessions } = this.#hosting
    const hosted = sessions.get(session)
    if (hosted === undefined) return this.#wasHostedBeforeRestart(session)
    sessions.readBefore(hosted, requestId, zxid, this.#applied().tree)
    return hosted.forwarded.first?.request.type === 'batch' ? 'batch' : true
  }

  /** Returns true if this peer hosted the session before its restart, and does not host it again yet. */
  #wasHostedBeforeRestart(session: SessionId): boolean {
    return this.#applied().sessions.get(session)?.host === this.#hosting.id
  }

  onChanged(type: WatchEvent['type'], znode: Znode, zxid: Zxid): void {
    this.#recent.note(type, znode, zxid)
    // Without this limit, 10,000 creates in one txn under 10,000 watches take minutes and all memory.
    const isOverLimit = this.#eventCount >= this.#maxEvents
    if (isOverLimit) this.#skipWatches(znode.path)
    else this.#notifyWatches(type, znode, zxid)
    const wireEvents = this.#wireEvents(type, znode.path)
    this.#eventCount += wireEvents.length
    for (const { session, type: event, path } of wireEvents) {
      if (isOverLimit) {
        this.#hosting.breakWireWatches(session, 'a page had more than maxPageEvents watch events')
        continue
      }
      // 'children-changed' is about the parent, so the parent's ACL decides.
      const subject = event === 'children-changed' ? this.#applied().tree.get(path) : znode
      if (subject === undefined || !this.#mayNotify(session, subject)) continue
      this.#hosting.output.deliver(session, { type: 'wire-event', event, path, zxid })
    }
  }

  #wireEvents(type: WatchEvent['type'], path: string): readonly WireWatchEvent[] {
    const { wireWatches } = this.#hosting
    switch (type) {
      case 'created':
        return wireWatches.onCreated(path)
      case 'changed':
        return wireWatches.onChanged(path)
      case 'deleted':
        return wireWatches.onDeleted(path)
    }
  }

  #notifyWatches(type: WatchEvent['type'], znode: Znode, zxid: Zxid): void {
    const watches = this.#hosting.watches.matching(znode.path)
    if (watches.length === 0) return
    const isGone = type === 'deleted'
    const event: WatchEvent = {
      type,
      path: znode.path,
      zxid,
      data: isGone ? null : znode.data,
      stat: isGone ? null : statOf(znode),
    }
    this.#eventCount += watches.length
    for (const { session, watch } of watches) {
      if (!this.#mayNotify(session, znode)) continue
      this.#hosting.output.deliver(session, { type: 'watch-event', watch, event })
    }
  }

  /** Sends one gap, for the rest of the page, to each watch that sees this change. */
  #skipWatches(path: string): void {
    for (const { session, watch } of this.#hosting.watches.matching(path, this.#skipped)) {
      this.#hosting.output.deliver(session, { type: 'watch-gap', watch, reason: 'overflow' })
    }
  }

  onApplied(txn: Txn, zxid: Zxid, result: WriteResult | null): void {
    if (txn.requestId !== 0) this.#answer(txn, zxid, result)
    switch (txn.type) {
      case 'create-session':
        this.#hosting.arriving.onCreated(this.#liveSession(sessionIdAt(zxid)))
        break
      case 'close-session':
        this.#end(txn.closed, txn.reason, 'the session ended before this write')
        this.#hosting.sessions.kept.forget(txn.closed)
        this.#hosting.arriving.onEnded(txn.closed)
        break
      case 'move-session':
        this.#end(txn.moved, 'moved', 'the session moved before this write')
        if (txn.host !== this.#hosting.id) this.#hosting.sessions.kept.forget(txn.moved)
        this.#hosting.arriving.onMoved(this.#liveSession(txn.moved))
        break
      case 'check':
        this.#lost.onCheck(txn)
        break
      default:
        break
    }
  }

  onClosing(session: SessionRecord, txn: Txn & { readonly type: 'close-session' }): void {
    this.#lost.onClosing(session, txn)
  }

  /** Returns true if the session may read the znode (W9). */
  #mayNotify(session: SessionId, znode: Znode): boolean {
    return (
      znode.acl === null || mayRead(znode, this.#hosting.sessions.get(session)?.identities ?? [])
    )
  }

  /**
   * Replies to the request behind a txn. If the client has not reconnected since this peer's restart, caches the reply
   * for its retry instead (`sessions.kept`). The cached call id, 0, is a placeholder for the retry's id.
   */
  #answer(txn: Txn, zxid: Zxid, result: WriteResult | null): void {
    // Most txns belong to sessions of other peers, so no result was computed for them.
    if (result === null && txn.type !== 'refuse') return
    const { sessions } = this.#hosting
    const session = sessions.get(txn.session)
    if (session === undefined && !this.#wasHostedBeforeRestart(txn.session)) return
    const { requestId } = txn
    if (txn.type === 'refuse') {
      // Exactly the txns before this refusal are applied, so this is the version that the leader saw.
      const version = this.#applied().tree.get(txn.path)?.version ?? null
      if (session !== undefined) sessions.refuse(session, requestId, zxid, txn, version)
      else sessions.kept.keep(txn.session, requestId, refusedAnswer(0, zxid, txn, version))
    } else if (result !== null) {
      if (session !== undefined) sessions.answer(session, requestId, zxid, result)
      else sessions.kept.keep(txn.session, requestId, { type: 'reply', call: 0, zxid, result })
    }
  }

  #liveSession(id: SessionId): SessionRecord {
    const record = this.#applied().sessions.get(id)
    assert(record !== undefined, 'S3: a created or moved session exists')
    return record
  }

  #end(id: SessionId, reason: 'closed' | 'expired' | 'moved', detail: string): void {
    const session = this.#hosting.sessions.get(id)
    if (session !== undefined) this.#hosting.end(session, reason, 'not-applied', detail)
  }
}
