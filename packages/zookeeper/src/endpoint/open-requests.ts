/**
 * The request pipeline of one client session: submits requests to the peer, and sends replies in request order.
 *
 * Writes are submitted immediately. A read must see all earlier requests and no later ones, so it is answered from the
 * current state once the earlier requests are answered. A pending read need not block a later write: the read is
 * attached to that write (`readsBefore`), and the peer executes it just before applying the write.
 *
 * Only single-znode reads, `addWatch` and `removeWatches` can be attached. The last two must run exactly once, so once
 * attached they wait for their write. All other reads, other watch requests and rejected requests are barriers: they
 * wait for all earlier requests, and block all later ones.
 *
 * The result of an attached read is *stored* until the connection can take it, and later replies and watch events wait
 * behind it. If the output budget has no room for such results, the write waits until its reads are answered.
 *
 * A queued `sync` needs no quorum round of its own if a round has started and succeeded since it arrived. So 100
 * pipelined pairs of `sync` and read take two rounds, not 100.
 *
 * Invariants: C5 replies come in the order of requests; C6 a session reads its own writes, and none that it sent later;
 * C7 after a `sync`, it reads everything that was committed when the `sync` was sent.
 */
import {
  Fifo,
  minSharedReadingBytes,
  type CallId,
  type Delivery,
  type ReadBefore,
  type ReadingBefore,
  type SessionId,
  type WireWatchChange,
  type WriteRequest,
  type Zxid,
} from '@conclave/core/internal'
import { numberOfWrite, wireErrors } from '../messages/headers.ts'
import type { MultiPart } from '../messages/multi.ts'
import { eventTypes } from '../messages/watches.ts'
import { writeAnswer, type Answer } from './answers.ts'
import type { ClientConnection } from './client-connection.ts'
import type { OutputBudget } from './output-budget.ts'
import { weightOf, type Outstanding } from './outstanding.ts'
import {
  errorOfRead,
  errorOfReading,
  readBeforeOf,
  writeEarlierReading,
  writeReading,
  type ReadContext,
  type WireRead,
} from './read-requests.ts'
import type { ClientEvent, EndpointHost } from './host/endpoint-host.ts'

/** A request that is submitted to the peer and answered asynchronously. */
export type PeerRequest =
  | { readonly type: 'write'; readonly request: WriteRequest; readonly parts: readonly MultiPart[] }
  | { readonly type: 'sync'; readonly path: string | null }
  | {
      readonly type: 'watches'
      readonly event: (call: CallId) => ClientEvent
      /** The watches to remove, for `removeWatches`; otherwise `null`. */
      readonly removal: WireWatchChange | null
    }

/** A request that is not answered yet. */
export interface OpenRequest {
  readonly connection: ClientConnection
  readonly xid: number
  readonly opcode: number
  readonly receivedMs: number
  /** The arrival order within the session, starting at 1. */
  readonly position: number
  /** For a submitted `sync`: the position of the last request that arrived before its quorum round began. */
  coversUpTo: number
  readonly weight: number
  /** A request for the peer, a read, or the error code of a request that is already refused. */
  readonly what: PeerRequest | WireRead | number
  /** The operation to attach to a later write; `null` if this request cannot be attached. */
  readonly read: ReadBefore | null
  /** True once the request is submitted, attached to a write, or answered. */
  isTaken: boolean
  /** The id that matches the peer's answer to this request; 0 unless the request was submitted. */
  call: CallId
  answer: Answer | null
  /** Upper bound for the reply's zxid, to keep it below the zxid of a later write that completed first. */
  upTo: number
  /** The reads attached to this write. */
  readsBefore: readonly OpenRequest[]
  /** The size of their data, for the output budget. It is an estimate until the peer has executed them. */
  readBytes: number
  /** The watch events that wait for this request's stored reply. */
  eventsAfter: WireEvent[] | null
  /** The result of an attached read; `null` until the peer has executed it. */
  reading: { readonly znode: ReadingBefore } | null
}

/** The session that has the requests. */
export interface RequestingSession extends ReadContext {
  readonly sessionId: SessionId
  readonly connection: ClientConnection | null
  /** The number of the session's last write in the log. */
  readonly lastRequestId: number
  /** The zxid for a reply that has none of its own. */
  readonly shownZxid: Zxid
}

type Readings = Delivery & { readonly type: 'wire-readings' }
type WireEvent = Delivery & { readonly type: 'wire-event' }

const eventTypeOf = {
  created: eventTypes.created,
  deleted: eventTypes.deleted,
  changed: eventTypes.changed,
  'children-changed': eventTypes.childrenChanged,
} as const

/** The size of a watch event's frame, without its path. */
const eventFrameBytes = 32

const noRequests: readonly OpenRequest[] = []
const noEvents: readonly WireEvent[] = []
const noReads: readonly ReadBefore[] = []

export class OpenRequests {
  readonly #host: EndpointHost
  readonly #session: RequestingSession
  readonly #outstanding: Outstanding
  readonly #budget: OutputBudget
  /** Requests submitted to the peer, and the reads between them. */
  readonly #inFlight = new Fifo<OpenRequest>()
  /** The index in `#inFlight` of the request that was found last. Behind a slow reader, thousands can be before it. */
  #foundAt = 0
  /** The reads in `#inFlight` after its last write. */
  #lastReads: OpenRequest[] = []
  /** Number of `sync` requests in `#inFlight`. */
  #syncCount = 0
  #receivedCount = 0
  /** The requests up to this position arrived before the start of a successful quorum round. */
  #syncedUpTo = 0
  /** Requests not yet started. The first is blocked by the requests in `#inFlight`. */
  readonly #waiting = new Fifo<OpenRequest>()
  /** Total weight of both queues, for backpressure: see outstanding.ts. */
  #weight = 0
  /** The first requests of `#inFlight` that are known to have their results: see `#countStored`. */
  #storedCount = 0
  /** The sum of `readBytes`, and the size of all `eventsAfter`. Both count toward the output budget. */
  #readBytes = 0
  #eventBytes = 0

  constructor(
    host: EndpointHost,
    session: RequestingSession,
    outstanding: Outstanding,
    budget: OutputBudget,
  ) {
    this.#budget = budget
    this.#host = host
    this.#session = session
    this.#outstanding = outstanding
  }

  get size(): number {
    return this.#inFlight.size + this.#waiting.size
  }

  get hasQueuedEvents(): boolean {
    return this.#eventBytes > 0
  }

  /** Adds a request to the pipeline. A read or a rejected request is answered immediately if nothing is pending. */
  add(connection: ClientConnection, xid: number, opcode: number, what: OpenRequest['what']): void {
    if (this.size === 0 && !isPeerRequest(what)) {
      this.#replyFromState(connection, xid, opcode, what, null)
      return
    }
    const request = {
      connection,
      xid,
      opcode,
      receivedMs: this.#host.clock.nowMs(),
      position: (this.#receivedCount += 1),
      coversUpTo: 0,
      weight: weightOf(connection.frameBytes),
      what,
      read: attachableReadOf(what),
      isTaken: false,
      call: 0,
      answer: null,
      upTo: Infinity,
      readsBefore: noRequests,
      readBytes: 0,
      eventsAfter: null,
      reading: null,
    }
    this.#addWeight(request.weight)
    if (this.#waiting.size > 0 || !this.#mayEnter(request)) this.#waiting.push(request)
    else this.#enter(request)
    if (this.#outstanding.isOverLimit(this.#weight)) connection.hold('requests')
  }

  /** Stores an answer and sends all replies that are now next in order. */
  onAnswer(answer: Answer): void {
    const request = this.#findInFlight(answer.call)
    if (request === undefined) return
    request.answer = answer
    const { type } = answer
    if (type === 'failed') this.#onFailed(request)
    if (type === 'synced') this.#syncedUpTo = Math.max(this.#syncedUpTo, request.coversUpTo)
    const isWrite = type === 'reply' || type === 'refused'
    if (isWrite) this.#limitZxidBefore(this.#foundAt, answer.zxid - 1)
    this.#sendReplies(false)
  }

  /** Stores the results of the reads attached to a write. */
  onReadings({ call, zxid, readings }: Readings): void {
    const write = this.#findInFlight(call)
    if (write === undefined) return
    for (const [index, read] of write.readsBefore.entries()) {
      read.reading = { znode: readings[index] }
      read.upTo = zxid - 1
    }
    this.#setReadBytes(write, this.#dataBytesOf(write.readsBefore))
    this.#sendReplies(false)
  }

  /**
   * Sends a watch event after the stored replies. Otherwise a client would take older data for current, or drop the
   * event because `addWatch` has no reply yet.
   */
  onEvent(event: WireEvent): void {
    const count = this.#countStored()
    if (count === 0) return notify(this.#session.connection, event)
    const last = this.#inFlight.at(count - 1) as OpenRequest
    last.eventsAfter ??= []
    last.eventsAfter.push(event)
    this.#addEventBytes(eventFrameBytes + event.path.length)
    last.connection.limitEvents(this.#eventBytes)
  }

  /**
   * Answers or submits the requests that are no longer blocked. Call this only after handling the peer's whole batch of
   * results: reads use the current state, and could otherwise see a later write.
   */
  proceed(): void {
    if (this.size > 0) this.#session.connection?.beginTurn()
    this.#sendReplies(true)
    for (let next = this.#waiting.first; next !== undefined; next = this.#waiting.first) {
      if (!this.#mayEnter(next)) break
      // A barrier read must not wait in `#inFlight`, where a later write could overtake it.
      if (this.#inFlight.size === 0 && !isPeerRequest(next.what) && !isReady(next, true)) break
      this.#waiting.shift()
      this.#enter(next)
      this.#sendReplies(true)
    }
    if (this.#outstanding.mayContinue(this.#weight)) this.#session.connection?.release('requests')
  }

  /** Drops a connection's requests that have not started. */
  dropQueued(from: ClientConnection): void {
    for (const { connection, weight } of this.#waiting) {
      if (connection === from) this.#addWeight(-weight)
    }
    this.#waiting.keep(({ connection }) => connection !== from)
  }

  /** Forgets the requests that have no result, because the session has ended. */
  keepStored(): void {
    this.#keepFirst(this.#countStored())
  }

  /** Forgets all requests. */
  clear(): void {
    this.#keepFirst(0)
  }

  #keepFirst(count: number): void {
    const dropped = new Set([...this.#inFlight, ...this.#waiting].slice(count))
    for (const request of dropped) this.#release(request)
    this.#inFlight.keep((request) => !dropped.has(request))
    this.#waiting.clear()
    this.#storedCount = count
    this.#onIdle()
  }

  /** Returns the number of requests at the head of `#inFlight` whose replies wait only for the connection. */
  #countStored(): number {
    while (hasResult(this.#inFlight.at(this.#storedCount))) this.#storedCount += 1
    return this.#storedCount
  }

  /**
   * Returns true if a request may join `#inFlight` now. Any request may if that queue is empty. Otherwise `sync` may,
   * writes may if there is room for the results of their reads, attachable reads may unless a `sync` is pending, and
   * barriers may not.
   */
  #mayEnter({ what, read }: OpenRequest): boolean {
    if (this.#inFlight.size === 0) return true
    if (read !== null) return this.#syncCount === 0
    if (isWrite(what) && this.#lastReads.length > 0) {
      return this.#budget.hasRoom(
        this.#readBytes,
        this.#dataBytesOf(this.#lastReads.filter(isAttachable)),
      )
    }
    // A request about watches waits for earlier writes, as a read does: they may trigger watches.
    return isPeerRequest(what) && what.type !== 'watches'
  }

  /** Adds a request to `#inFlight`, and either submits it or keeps it for attaching to the next write. */
  #enter(request: OpenRequest): void {
    const { what, read } = request
    const isFirst = this.#inFlight.size === 0
    this.#inFlight.push(request)
    if (isPeerRequest(what) && (read === null || isFirst)) this.#submit(request, what)
    else if (read !== null) this.#lastReads.push(request)
  }

  #submit(request: OpenRequest, peerRequest: PeerRequest): void {
    const call = this.#host.nextCall()
    const session = this.#session.sessionId
    request.call = call
    request.isTaken = true
    switch (peerRequest.type) {
      case 'write': {
        const reads = this.#takeLastReads()
        request.readsBefore = reads
        this.#setReadBytes(request, this.#dataBytesOf(reads))
        this.#host.submit({
          type: 'request-received',
          session,
          call,
          request: peerRequest.request,
          readsBefore: reads.length === 0 ? noReads : reads.map(({ read }) => read as ReadBefore),
          requestId: this.#numberOf(request, peerRequest.request),
        })
        return
      }
      case 'sync':
        this.#syncCount += 1
        // Reuse a finished round only at the head of the queue. Behind a write, the reply needs a zxid after that
        // write.
        if (request.position <= this.#syncedUpTo && request === this.#inFlight.first) {
          request.answer = { type: 'synced', call, zxid: this.#session.replica.lastApplied }
        } else {
          request.coversUpTo = this.#receivedCount
          this.#host.submit({ type: 'sync-requested', session, call })
        }
        return
      case 'watches':
        this.#host.submit(peerRequest.event(call))
    }
  }

  #takeLastReads(): readonly OpenRequest[] {
    if (this.#lastReads.length === 0) return noRequests
    const reads = this.#lastReads.filter(isAttachable)
    this.#lastReads = []
    for (const read of reads) read.isTaken = true
    return reads
  }

  /** Returns the size of the data that these reads store, or would store now. Reads of one large znode share a copy. */
  #dataBytesOf(reads: readonly OpenRequest[]): number {
    let shared: Set<string> | undefined
    let bytes = 0
    for (const { read, reading } of reads) {
      if (typeof read !== 'string' || shared?.has(read) === true) continue
      const stored = typeof reading?.znode === 'object' ? reading.znode.stat : undefined
      const length =
        (reading === null ? this.#session.replica.tree.get(read) : stored)?.dataLength ?? 0
      if (length >= minSharedReadingBytes) (shared ??= new Set()).add(read)
      bytes += length
    }
    return bytes
  }

  /** Returns a write's sequence number for deduplication; `undefined` if the client does not number its writes. */
  #numberOf({ connection, xid }: OpenRequest, { type }: WriteRequest): number | undefined {
    // The end of a session needs no number, because nothing follows it.
    if (!connection.hasNumberedWrites || type === 'close-session') return undefined
    return numberOfWrite(xid, this.#session.lastRequestId)
  }

  /** Finds an in-flight request by call id. The scan is short, because results mostly arrive in order. */
  #findInFlight(call: CallId): OpenRequest | undefined {
    const { size } = this.#inFlight
    for (let step = 0; step < size; step += 1) {
      const index = (this.#foundAt + step) % size
      const request = this.#inFlight.at(index)
      if (request?.call !== call) continue
      this.#foundAt = index
      return request
    }
    return undefined
  }

  /**
   * Sends the replies that are next in order. Removes each request first, because a reply can end the connection.
   * `isStateCurrent` is true once the peer's whole batch of results is handled, so that reads may use the replica.
   */
  #sendReplies(isStateCurrent: boolean): void {
    for (let next = this.#inFlight.first; next !== undefined; next = this.#inFlight.first) {
      const { what } = next
      if (!isReady(next, isStateCurrent)) {
        // This `removeWatches` was not attached to a write, so submit it on its own.
        if (isStateCurrent && isPeerRequest(what) && !next.isTaken) this.#submit(next, what)
        return
      }
      this.#inFlight.shift()
      if (this.#foundAt > 0) this.#foundAt -= 1
      if (this.#storedCount > 0) this.#storedCount -= 1
      next.isTaken = true
      if (isPeerRequest(what) && what.type === 'sync') this.#syncCount -= 1
      if (!next.connection.isClosed) this.#reply(next)
      for (const event of next.eventsAfter ?? noEvents) notify(next.connection, event)
      this.#release(next)
    }
    this.#onIdle()
  }

  /** Sends one reply: from the peer's answer, from the current state, or from the stored result of an attached read. */
  #reply(request: OpenRequest): void {
    const { connection, xid, opcode, what, receivedMs, reading, answer, upTo } = request
    if (answer !== null) {
      connection.noteAnswer(opcode, xid, receivedMs)
      if (writeAnswer(connection, request, answer, this.#session)) return
      // The client must still get the earlier replies, or their outcome would be unknown too.
      connection.finish()
    } else if (reading === null) {
      this.#replyFromState(connection, xid, opcode, what, receivedMs)
    } else {
      const { znode } = reading
      const error = errorOfReading(opcode, znode)
      const writer = connection.beginReply(xid, upTo as Zxid, error)
      if (error === wireErrors.ok) writeEarlierReading(writer, opcode, znode)
      connection.end()
      connection.noteAnswer(opcode, xid, receivedMs)
      connection.paceBySize()
    }
  }

  #replyFromState(
    connection: ClientConnection,
    xid: number,
    opcode: number,
    what: OpenRequest['what'],
    receivedMs: number | null,
  ): void {
    const session = this.#session
    const { lastApplied } = session.replica
    if (typeof what === 'number') {
      connection.reply(xid, lastApplied, what)
    } else if (!isPeerRequest(what)) {
      const error = errorOfRead(what, session)
      const writer = connection.beginReply(xid, lastApplied, error)
      if (error === wireErrors.ok) writeReading(writer, what, session)
      connection.end()
      connection.noteAnswer(opcode, xid, receivedMs)
      connection.pace()
    }
  }

  /** Handles a failed write, whose attached reads were not executed, by making them available to the next write. */
  #onFailed(write: OpenRequest): void {
    const unread = write.readsBefore.filter(({ reading }) => reading === null)
    if (unread.length === 0) return
    let last = this.#inFlight.size - 1
    while (!isWrite(this.#inFlight.at(last)?.what)) last -= 1
    if (this.#inFlight.at(last) !== write) {
      // The next write is already in flight, and could be applied before these reads.
      write.connection.destroy()
      return
    }
    for (const read of unread) read.isTaken = false
    this.#lastReads.unshift(...unread)
  }

  /**
   * Limits the zxid of earlier requests if a later write is answered first. Otherwise their replies, which come
   * first, would have a higher zxid than the write's.
   */
  #limitZxidBefore(writeAt: number, upTo: number): void {
    for (let index = writeAt - 1; index >= 0; index -= 1) {
      const request = this.#inFlight.at(index) as OpenRequest
      request.upTo = Math.min(request.upTo, upTo)
      // That write has already limited the requests before it.
      const { answer } = request
      if ((answer?.type === 'reply' || answer?.type === 'refused') && answer.zxid - 1 <= upTo)
        return
    }
  }

  #onIdle(): void {
    if (this.#lastReads.length > 0) this.#lastReads = []
    this.#syncCount = 0
  }

  /** Returns what a request has taken of the limits. */
  #release(request: OpenRequest): void {
    this.#addWeight(-request.weight)
    this.#setReadBytes(request, 0)
    for (const { path } of request.eventsAfter ?? noEvents) {
      this.#addEventBytes(-eventFrameBytes - path.length)
    }
  }

  #setReadBytes(write: OpenRequest, bytes: number): void {
    this.#readBytes += bytes - write.readBytes
    this.#budget.add(bytes - write.readBytes)
    write.readBytes = bytes
  }

  #addEventBytes(bytes: number): void {
    this.#eventBytes += bytes
    this.#budget.add(bytes)
  }

  #addWeight(weight: number): void {
    this.#weight += weight
    this.#outstanding.add(weight)
  }
}

function isPeerRequest(what: OpenRequest['what']): what is PeerRequest {
  return typeof what === 'object' && 'type' in what
}

function isWrite(what: OpenRequest['what'] | undefined): boolean {
  return what !== undefined && isPeerRequest(what) && what.type === 'write'
}

function isAttachable({ isTaken, connection }: OpenRequest): boolean {
  return !isTaken && !connection.isClosed
}

function hasResult(request: OpenRequest | undefined): boolean {
  return request !== undefined && (request.answer !== null || request.reading !== null)
}

function notify(connection: ClientConnection | null, { event, path, zxid }: WireEvent): void {
  if (connection?.isClosed === false) connection.notify(eventTypeOf[event], path, zxid)
}

/**
 * Returns true if the request at the head of the queue can be completed now:
 * - A submitted request needs the peer's answer.
 * - Any other request of a closed connection is simply dropped.
 * - A read with a stored result needs a writable connection.
 * - Other reads and rejected requests also need the current state. An attached watch request waits for its write.
 */
function isReady(request: OpenRequest, isStateCurrent: boolean): boolean {
  const { connection, what, call, answer, read, reading, isTaken } = request
  if (call !== 0) return answer !== null
  if (connection.isClosed) return true
  if (reading !== null) return connection.isWritable
  const isAttachedWatch = isTaken && typeof read === 'object'
  return isStateCurrent && connection.isWritable && !isAttachedWatch && !isPeerRequest(what)
}

function attachableReadOf(what: OpenRequest['what']): ReadBefore | null {
  if (typeof what === 'number') return null
  if (!isPeerRequest(what)) return readBeforeOf(what)
  return what.type === 'watches' ? what.removal : null
}
