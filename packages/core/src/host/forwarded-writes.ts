/**
 * Tracks the pending writes of the sessions that this peer hosts. A write is queued, forwarded to the leader, resent
 * after every leader change, and answered when its txn is applied here. If it fails instead, the error says whether it
 * may have been applied.
 *
 * A client may number its own requests to make retries idempotent. Each write then carries the request id that the
 * client expects, and a retried write gets the cached reply.
 *
 * A write may also carry `readsBefore`: reads and watch changes that the client pipelined ahead of it. They run just
 * before the write's txn is applied, which preserves the client's order.
 *
 * Invariants: R2 request ids increase by one, are assigned when a request is first forwarded, and are never reused; R4
 * a resent write keeps its id and gets one reply; C1 a call that fails as not applied is never applied; C5 a session's
 * replies come in request order.
 */
import { assert } from '../assert.ts'
import type { ErrorCode, Outcome } from '../errors.ts'
import type { CallId } from '../step/events.ts'
import type { RequestId, SessionId } from '../ids.ts'
import type { Limits } from '../limits.ts'
import type { ReadBefore, WireWatchChange } from '../session/wire-watches.ts'
import type { ReadingBefore } from '../step/effects.ts'
import type { StepOutput } from '../step/step-output.ts'
import { advanceZxid, type Zxid } from '../zxid.ts'
import { CallQueue } from './call-queue.ts'
import { Fifo } from '../fifo.ts'
import { unforwardable } from './forwarding-bounds.ts'
import { HostedSession, unlink, type Write } from './hosted-session.ts'
import { ReplyCache, refusedAnswer, type KeptAnswer } from './reply-cache.ts'
import { SharedReadings } from './shared-readings.ts'
import type { ForwardedRequest, Refusal, WriteRequest, WriteResult } from '../state/request.ts'
import { mayRead } from '../state/read.ts'
import type { Replica } from '../state/replica.ts'
import { requestBytes } from '../state/txn-bytes.ts'
import type { Tree } from '../tree/tree.ts'

const noReads: readonly ReadBefore[] = []

/** Access to the state and the watches, for running a write's `readsBefore`. */
export interface ReadSource {
  /** Returns the current state. */
  applied(): Replica
  /** Returns false if there are too many watches, or none to remove. */
  changeWatches(session: HostedSession, change: WireWatchChange): boolean
}

export class ForwardedWrites {
  /** Cached replies for clients that number their requests. */
  readonly kept = new ReplyCache()
  readonly readings = new SharedReadings()
  readonly #limits: Limits
  readonly #output: StepOutput
  readonly #source: ReadSource | undefined
  readonly #sessions = new Map<SessionId, HostedSession>()
  /** Every write whose caller still waits. */
  readonly #writes = new CallQueue<Write>()
  /** Writes of all sessions that are not forwarded yet, oldest first. */
  readonly #waiting = new Fifo<Write>()
  #waitingBytes = 0
  #forwardedBytes = 0
  /** Number of abandoned writes in `#waiting`. */
  #abandonedCount = 0

  constructor(limits: Limits, output: StepOutput, source?: ReadSource) {
    this.#limits = limits
    this.#output = output
    this.#source = source
  }

  /** Number of writes in the queue, including abandoned ones that are not removed yet. */
  get waitingCount(): number {
    return this.#waiting.size
  }

  /** Number of hosted sessions. */
  get size(): number {
    return this.#sessions.size
  }

  get(id: SessionId): HostedSession | undefined {
    return this.#sessions.get(id)
  }

  sessions(): IterableIterator<HostedSession> {
    return this.#sessions.values()
  }

  /** Starts to host a session. `lastForwarded` is its last request id at an earlier host. */
  open(
    id: SessionId,
    timeoutMs: number,
    hostedSince: Zxid,
    lastForwarded: RequestId = 0,
  ): HostedSession {
    assert(!this.#sessions.has(id), 'S1: a session is opened once')
    const session = new HostedSession(id, timeoutMs, hostedSince, lastForwarded)
    this.#sessions.set(id, session)
    return session
  }

  /**
   * Queues a write, or fails the call if the write is too large or a queue is full. `requestId` is set if the client
   * numbers its own requests.
   */
  receive(
    session: HostedSession,
    call: CallId,
    request: WriteRequest,
    readsBefore: readonly ReadBefore[] = noReads,
    requestId?: RequestId,
  ): void {
    if (requestId !== undefined && !this.#isNext(session, call, requestId, readsBefore)) return
    const fault = unforwardable(request)
    if (fault !== null) {
      this.#fail(session, call, 'LIMIT_EXCEEDED', 'not-applied', fault)
      return
    }
    const bytes = requestBytes(request)
    const { maxTxnBytes } = this.#limits
    if (bytes > maxTxnBytes) {
      const detail = `write of about ${String(bytes)} bytes exceeds maxTxnBytes (${String(maxTxnBytes)}); split it`
      this.#fail(session, call, 'LIMIT_EXCEEDED', 'not-applied', detail)
      return
    }
    const busy = this.#busyReason(session, request, bytes)
    if (busy !== null) {
      this.#fail(session, call, 'BUSY', 'not-applied', busy)
      return
    }
    const { identities } = session
    const write: Write = {
      session,
      call,
      request,
      identities,
      bytes,
      readsBefore,
      forwarded: null,
      isAbandoned: false,
      before: session.lastWaiting,
      after: null,
    }
    if (session.lastWaiting === null) session.firstWaiting = write
    else session.lastWaiting.after = write
    session.lastWaiting = write
    session.waitingCount += 1
    this.#writes.push(write)
    this.#waiting.push(write)
    this.#waitingBytes += bytes
    session.unansweredCount += 1
  }

  /** Fails a write that its caller has cancelled. Returns false if the call is not a pending write. */
  abandon(call: CallId): boolean {
    const write = this.#writes.take(call)
    if (write === undefined) return false
    write.isAbandoned = true
    const { session } = write
    if (write.forwarded !== null) {
      const detail = 'the caller cancelled after the write was sent; it may still be applied'
      this.#fail(session, call, 'ABORTED', 'unknown', detail)
      return true
    }
    this.#skipWaiting(write)
    const detail = 'the caller cancelled before the write was sent'
    this.#fail(session, call, 'ABORTED', 'not-applied', detail)
    return true
  }

  /** Assigns ids to the waiting writes that fit into `maxForwardedBytes`, and returns them to be sent. */
  forward(): ForwardedRequest[] {
    const requests: ForwardedRequest[] = []
    for (let write = this.#waiting.first; write !== undefined; write = this.#waiting.first) {
      if (write.isAbandoned) {
        this.#waiting.shift()
        this.#abandonedCount -= 1
        continue
      }
      const { bytes, session } = write
      const isFull = this.#forwardedBytes + bytes > this.#limits.maxForwardedBytes
      if (isFull && this.#forwardedBytes > 0) break
      this.#waiting.shift()
      unlink(write)
      this.#waitingBytes -= bytes
      this.#forwardedBytes += bytes
      session.lastForwarded += 1
      write.forwarded = {
        session: session.id,
        requestId: session.lastForwarded,
        hostedSince: session.hostedSince,
        identities: write.identities,
        request: write.request,
      }
      session.forwarded.push(write)
      requests.push(write.forwarded)
    }
    return requests
  }

  /** Returns all forwarded, unanswered requests in order, to be sent to a new leader before new ones. */
  unanswered(): ForwardedRequest[] {
    const requests: ForwardedRequest[] = []
    for (const session of this.#sessions.values()) {
      for (const { forwarded } of session.forwarded) {
        if (forwarded !== null) requests.push(forwarded)
      }
    }
    return requests
  }

  /** Runs the `readsBefore` of the request whose txn is about to be applied. */
  readBefore(session: HostedSession, requestId: RequestId, zxid: Zxid, tree: Tree): void {
    const write = session.forwarded.first
    if (write === undefined || write.readsBefore.length === 0) return
    if (write.isAbandoned || write.forwarded?.requestId !== requestId) return
    this.#runReads(session, write.call, write.readsBefore, zxid, tree)
  }

  /** Drops the `readsBefore` of all pending writes, so that a closed connection sets no more watches. */
  forgetReads(session: HostedSession): void {
    for (const write of session.forwarded) write.readsBefore = noReads
    for (let write = session.firstWaiting; write !== null; write = write.after) {
      write.readsBefore = noReads
    }
  }

  #runReads(
    session: HostedSession,
    call: CallId,
    reads: readonly ReadBefore[],
    zxid: Zxid,
    tree: Tree,
  ): void {
    const readings = reads.map((read): ReadingBefore => {
      if (typeof read !== 'string') return this.#source?.changeWatches(session, read)
      const znode = tree.get(read)
      if (znode === undefined) return undefined
      return mayRead(znode, session.identities) ? this.readings.of(znode) : 'forbidden'
    })
    this.#output.deliver(session.id, { type: 'wire-readings', call, zxid, readings })
  }

  /** Answers the call of a request whose txn is applied here, unless its caller has cancelled. */
  answer(session: HostedSession, requestId: RequestId, zxid: Zxid, result: WriteResult): void {
    const call = this.#takeAnswered(session, requestId)
    if (call !== null)
      this.#cacheAndDeliver(session, requestId, { type: 'reply', call, zxid, result })
  }

  /** Rejects the call of a request that the leader refused. `version` is that of the refused znode. */
  refuse(
    session: HostedSession,
    requestId: RequestId,
    zxid: Zxid,
    refusal: Refusal,
    version: number | null,
  ): void {
    const call = this.#takeAnswered(session, requestId)
    if (call !== null) {
      this.#cacheAndDeliver(session, requestId, refusedAnswer(call, zxid, refusal, version))
    }
  }

  #cacheAndDeliver(session: HostedSession, requestId: RequestId, answer: KeptAnswer): void {
    if (session.isNumbered) this.kept.keep(session.id, requestId, answer)
    this.#output.deliver(session.id, answer)
  }

  /** Removes the session's oldest write. Returns its call, or `null` if the caller has cancelled. */
  #takeAnswered(session: HostedSession, requestId: RequestId): CallId | null {
    const write = this.#takeFirst(session)
    assert(write?.forwarded?.requestId === requestId, 'C5: answers come in request order')
    return write.isAbandoned ? null : write.call
  }

  /**
   * Fails the writes up to request `upTo` with an unknown outcome (C1). This peer has installed a snapshot instead of
   * applying their txns, so it has no results for them.
   */
  lose(session: HostedSession, upTo: RequestId): void {
    const detail = 'a snapshot skipped the answer; the write may have been applied'
    while ((session.forwarded.first?.forwarded?.requestId ?? Infinity) <= upTo) {
      this.#failFirst(session, 'RESULT_LOST', 'unknown', detail)
    }
  }

  /**
   * Stops hosting a session and rejects its unanswered writes: forwarded ones with `outcome`, waiting
   * ones as not applied.
   */
  end(session: HostedSession, code: ErrorCode, outcome: Outcome, detail: string): void {
    this.#failSessionWrites(session, code, outcome, detail)
    this.#sessions.delete(session.id)
    this.kept.forget(session.id)
  }

  /** Rejects all unanswered writes. Forwarded ones may have been applied. Keeps the sessions. */
  failAll(code: ErrorCode, detail: string): void {
    for (const session of this.#sessions.values())
      this.#failSessionWrites(session, code, 'unknown', detail)
  }

  /**
   * Returns true if a client-numbered request has the session's next id. Otherwise replies to it here. A lower id is a
   * retry, and gets the cached reply. A higher id means that this peer rejected an earlier request without assigning it
   * an id. The request then fails: forwarded under a different id than the client's, it could be applied twice by a
   * retry.
   */
  #isNext(
    session: HostedSession,
    call: CallId,
    requestId: RequestId,
    readsBefore: readonly ReadBefore[],
  ): boolean {
    session.isNumbered = true
    const next = session.lastForwarded + session.waitingCount + 1
    if (requestId === next) return true
    const replica = this.#source?.applied()
    if (requestId < next && readsBefore.length > 0 && replica !== undefined) {
      // The write is already applied, so these reads can only see the current state.
      this.#runReads(session, call, readsBefore, advanceZxid(replica.end.last, 1), replica.tree)
    }
    const kept = this.kept.find(session.id, requestId)
    if (kept !== undefined) {
      this.#output.deliver(session.id, { ...kept, call })
    } else if (requestId < next) {
      const detail = 'the write was sent before, and its answer is no longer known'
      this.#fail(session, call, 'RESULT_LOST', 'unknown', detail)
    } else {
      const detail = `the client counts ${String(requestId)} requests instead of ${String(next)}; connect again`
      this.#fail(session, call, 'ABORTED', 'not-applied', detail)
    }
    return false
  }

  #fail(
    session: HostedSession,
    call: CallId,
    code: ErrorCode,
    outcome: Outcome,
    detail: string,
  ): void {
    this.#output.deliver(session.id, { type: 'failed', call, code, outcome, detail })
  }

  #busyReason(session: HostedSession, request: WriteRequest, bytes: number): string | null {
    // Closing a session is always accepted, because it frees capacity.
    if (request.type === 'close-session') return null
    const { maxSessionRequests, maxWaitingBytes } = this.#limits
    if (session.unansweredCount >= maxSessionRequests) {
      const most = String(maxSessionRequests)
      return `this session has ${most} unanswered calls (maxSessionRequests); retry when some are answered`
    }
    if (this.#waitingBytes + bytes <= maxWaitingBytes || this.#waitingBytes === 0) return null
    const waiting = `${String(this.#waitingBytes)} bytes of writes wait at this peer`
    return `${waiting}, the limit is ${String(maxWaitingBytes)} (maxWaitingBytes); retry when some are answered`
  }

  #takeFirst(session: HostedSession): Write | undefined {
    const write = session.forwarded.shift()
    if (write === undefined) return undefined
    this.#forwardedBytes -= write.bytes
    session.unansweredCount -= 1
    if (!write.isAbandoned) this.#writes.take(write.call)
    return write
  }

  #failFirst(session: HostedSession, code: ErrorCode, outcome: Outcome, detail: string): void {
    const write = this.#takeFirst(session)
    if (write?.isAbandoned === false) this.#fail(session, write.call, code, outcome, detail)
  }

  #failSessionWrites(
    session: HostedSession,
    code: ErrorCode,
    outcome: Outcome,
    detail: string,
  ): void {
    while (session.forwarded.size > 0) this.#failFirst(session, code, outcome, detail)
    // Uses the session's own list: thousands of sessions can end in one page, and `#waiting` is long.
    for (let write = session.firstWaiting; write !== null; write = session.firstWaiting) {
      write.isAbandoned = true
      this.#writes.take(write.call)
      this.#skipWaiting(write, false)
      this.#fail(session, write.call, code, 'not-applied', detail)
    }
    this.#maybeCompact()
  }

  /** Stops counting an abandoned write. It stays in `#waiting` until it reaches the head, or the queue is compacted. */
  #skipWaiting(write: Write, compacts = true): void {
    unlink(write)
    write.session.unansweredCount -= 1
    this.#waitingBytes -= write.bytes
    this.#abandonedCount += 1
    if (compacts) this.#maybeCompact()
  }

  #maybeCompact(): void {
    // Rebuild the queue only when more than half of it is abandoned.
    if (this.#abandonedCount * 2 <= this.#waiting.size) return
    this.#waiting.keep((write) => !write.isAbandoned)
    this.#abandonedCount = 0
  }
}
