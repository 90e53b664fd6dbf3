/**
 * The server side of a ZooKeeper client's session. It holds the current connection and identities, and forwards the
 * peer's deliveries (results and watch events) to the client. open-requests.ts orders the requests. A session survives
 * reconnects, and has at most one connection at a time.
 *
 * A client on the peer's local socket may use *numbered writes*: each write has a sequence number, so that the peer can
 * deduplicate writes that are resent after a reconnect.
 *
 * Invariants: W4 a watch event arrives before the session can read the change; W5 the zxids that a session receives
 * never decrease.
 */
import {
  isReadOnlySession,
  type Delivery,
  type Identity,
  type SessionId,
  type WireWatchMode,
  type Zxid,
} from '@conclave/core/internal'
import { grant } from './authentication.ts'
import type { ClientConnection } from './client-connection.ts'
import type { EndpointHost, HostedClient } from './host/endpoint-host.ts'
import { OpenRequests, type PeerRequest } from './open-requests.ts'
import type { OutputBudget } from './output-budget.ts'
import type { Outstanding } from './outstanding.ts'
import { ReadPings } from './read-pings.ts'
import type { ReadContext, WireRead } from './read-requests.ts'
import { ServedLockPings } from './served-lock-pings.ts'
import type { WrittenLists } from './written-lists.ts'

export interface SessionListener {
  onEnded(session: ClientSession): void
}

/** State shared by all sessions of an endpoint. */
export interface SharedBySessions {
  /** Tracks the unanswered requests, for backpressure. */
  readonly outstanding: Outstanding
  readonly budget: OutputBudget
  /** A cache of encoded child lists. */
  readonly lists: WrittenLists
}

export class ClientSession implements HostedClient, ReadContext {
  readonly sessionId: SessionId
  /** The id that the client knows. A read-only session may stand in for a session with another id. */
  readonly wireId: SessionId
  readonly timeoutMs: number
  readonly password: Uint8Array
  readonly #host: EndpointHost
  readonly #listener: SessionListener
  readonly #outstanding: Outstanding
  readonly lists: WrittenLists
  readonly readPings: ReadPings
  readonly lockPings: ServedLockPings
  #connection: ClientConnection | null = null
  #identities: readonly Identity[] = []
  readonly #requests: OpenRequests
  #heardMs = -Infinity
  #wasAttached = false
  #hasEnded = false
  /** Cancels the timer that disconnects a client which does not read the last replies of its ended session. */
  #cancelPatience: (() => void) | undefined

  constructor(
    host: EndpointHost,
    listener: SessionListener,
    { outstanding, budget, lists }: SharedBySessions,
    session: {
      readonly id: SessionId
      readonly wireId: SessionId
      readonly timeoutMs: number
      readonly password: Uint8Array
    },
  ) {
    this.#host = host
    this.#listener = listener
    this.#outstanding = outstanding
    this.lists = lists
    this.sessionId = session.id
    this.wireId = session.wireId
    this.timeoutMs = session.timeoutMs
    this.password = session.password
    this.#requests = new OpenRequests(host, this, outstanding, budget)
    this.readPings = new ReadPings(host, this)
    this.lockPings = new ServedLockPings(host, this)
  }

  /** The session whose ephemerals `getEphemerals` lists. */
  get session(): SessionId {
    return this.wireId
  }

  /** True for a session that only reads. It ends with its connection. */
  get isReadOnly(): boolean {
    return isReadOnlySession(this.sessionId)
  }

  get hasEnded(): boolean {
    return this.#hasEnded
  }

  get replica(): EndpointHost['replica'] {
    return this.#host.replica
  }

  get connection(): ClientConnection | null {
    return this.#connection
  }

  get identities(): readonly Identity[] {
    return this.#identities
  }

  get host(): EndpointHost {
    return this.#host
  }

  get maxAnswerBytes(): number {
    return this.#outstanding.limits.maxUnwrittenBytes
  }

  /**
   * The zxid for a reply that has none of its own. It stays below the watch events that still wait, because a client that
   * reconnects asks only for the changes after the last zxid that it has seen.
   */
  get shownZxid(): Zxid {
    const isBehind = this.#requests.hasQueuedEvents
    return isBehind ? ((this.#connection?.lastZxid ?? 0) as Zxid) : this.replica.lastApplied
  }

  get outstandingCount(): number {
    return this.#requests.size
  }

  /** Switches to this connection. Closes the previous one, and drops its watches and identities. */
  attach(connection: ClientConnection): void {
    const former = this.#connection
    this.#connection = connection
    this.#wasAttached = true
    connection.patienceMs = this.timeoutMs
    former?.destroy()
    this.#dropWatches()
    this.#heardMs = -Infinity
    this.heard()
    this.#identities = []
    this.prove({ scheme: 'ip', id: connection.address })
    if (connection.identity !== null) grant(this, connection.identity)
  }

  /** Closes the session after failed authentication, unless a connection has attached to it in the meantime. */
  abandon(): void {
    if (!this.#wasAttached && !this.#hasEnded) this.#close()
  }

  /** Releases a closed connection. The session lives on until the client reconnects, or it expires. */
  detach(connection: ClientConnection): void {
    if (this.#connection === connection) {
      this.#connection = null
      if (this.#hasEnded) this.#requests.clear()
      else if (this.isReadOnly) this.#close()
      else this.#dropWatches()
    }
    if (connection.hasNumberedWrites) this.dropQueued(connection)
    // Unblock the requests that were held back by the closed connection's backpressure.
    this.answerWaiting()
  }

  /**
   * Closes the current connection. Returns true if no request is pending. Only then is `lastRequestId` final, so that a
   * reconnecting client can continue numbering its writes from it.
   */
  disconnect(): boolean {
    this.#connection?.destroy()
    return this.outstandingCount === 0
  }

  /** Drops a connection's queued requests that were not yet submitted to the peer. The client resends them. */
  dropQueued(from: ClientConnection): void {
    this.#requests.dropQueued(from)
  }

  /** Returns the number of the session's last write in the log. */
  get lastRequestId(): number {
    return this.replica.sessions.get(this.sessionId)?.lastRequestId ?? 0
  }

  /** Tells the peer that the client is alive, which postpones the session's expiry. */
  heard(): void {
    if (this.isReadOnly || this.#hasEnded) return
    const nowMs = this.#host.clock.nowMs()
    // Throttle to 20 reports per timeout, twice the rate of the peer's session heartbeats.
    if (nowMs - this.#heardMs < this.timeoutMs / 20) return
    this.#heardMs = nowMs
    this.#host.submit({ type: 'session-heard', session: this.sessionId })
  }

  /** Adds an identity that the client has proved. Returns false if it has too many. */
  prove(identity: Identity): boolean {
    const { scheme, id } = identity
    if (this.#identities.some((one) => one.scheme === scheme && one.id === id)) return true
    if (this.#identities.length >= this.#host.limits.maxSessionIdentities) return false
    this.#identities = [...this.#identities, identity]
    const { sessionId: session, identities } = this
    this.#host.submit({ type: 'session-authenticated', session, identities })
    return true
  }

  watch(path: string, mode: WireWatchMode): boolean {
    return addWatch(this.#host, this.sessionId, path, mode)
  }

  /** Answers a read, at once or after the earlier requests. */
  read(connection: ClientConnection, xid: number, read: WireRead): void {
    this.#requests.add(connection, xid, read.opcode, read)
  }

  /** Replies with an error that does not depend on the state, in the order of requests. */
  refuse(connection: ClientConnection, xid: number, opcode: number, error: number): void {
    this.#requests.add(connection, xid, opcode, error)
  }

  /** Passes a request to the peer, which answers it later. */
  ask(connection: ClientConnection, xid: number, opcode: number, peerRequest: PeerRequest): void {
    this.#requests.add(connection, xid, opcode, peerRequest)
  }

  /** Forwards one batch of the peer's results and watch events to the client. */
  onDeliveries(items: readonly Delivery[]): void {
    let hasEnded = false
    for (const item of items) {
      switch (item.type) {
        case 'wire-event':
          this.#requests.onEvent(item)
          break
        case 'lock-notices':
          this.lockPings.onNotices(item)
          break
        case 'wire-gap':
          this.#connection?.destroy()
          break
        case 'ended':
          hasEnded = true
          break
        case 'watch-event':
        case 'watch-gap':
        case 'watch-refused':
          // Only embedded sessions have such watches.
          break
        case 'wire-readings':
          this.#requests.onReadings(item)
          break
        default:
          if (!this.readPings.onAnswer(item)) this.#requests.onAnswer(item)
      }
    }
    // Answer reads last: they see everything that was applied, so watch events must come first (W4).
    this.answerWaiting()
    if (hasEnded) this.#end()
  }

  onHostGone(): void {
    this.#requests.clear()
    this.#end()
  }

  /** Answers or submits the queued requests that are no longer blocked. */
  answerWaiting(): void {
    this.#requests.proceed()
    if (!this.#requests.hasQueuedEvents) this.lockPings.flush()
    if (this.#hasEnded) this.#maybeFinish()
  }

  #dropWatches(): void {
    this.#host.submit({ type: 'wire-watches-dropped', session: this.sessionId })
  }

  #close(): void {
    const call = this.#host.nextCall()
    const request = { type: 'close-session' } as const
    this.#host.submit({ type: 'request-received', session: this.sessionId, call, request })
  }

  /** Forgets the session, and closes its connection after the replies whose results are known. */
  #end(): void {
    this.#hasEnded = true
    this.#requests.keepStored()
    this.#connection?.hold('end')
    this.#listener.onEnded(this)
    this.#maybeFinish()
  }

  #maybeFinish(): void {
    this.#cancelPatience?.()
    const connection = this.#connection
    if (connection === null) return
    if (this.#requests.size === 0) connection.finish()
    else this.#cancelPatience = this.#host.clock.after(this.timeoutMs, () => connection.destroy())
  }
}

/**
 * Sets a watch, which takes effect before the next change is applied. Returns false if the session or the
 * peer has too many. Setting a watch again needs no capacity.
 */
function addWatch(
  host: EndpointHost,
  session: SessionId,
  path: string,
  mode: WireWatchMode,
): boolean {
  if (!host.watches.has(session, path, mode) && !host.hasWatchCapacity(session)) return false
  // Submit even if the watch exists: an event that is already queued may remove it.
  host.submit({ type: 'wire-watch-added', session, path, mode })
  return true
}
