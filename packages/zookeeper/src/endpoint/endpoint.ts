/**
 * The endpoint: a peer's server for ZooKeeper clients. It listens, performs handshakes, and tracks connections and
 * sessions. Each session is an ordinary session of the ensemble: it survives a leader change, and expires if its client
 * is silent.
 *
 * requests.ts parses requests; client-session.ts orders requests, replies and watch events. If authentication is
 * required, gate.ts handles a connection until its client has authenticated.
 */
import { timingSafeEqual } from 'node:crypto'
import type { Socket } from 'node:net'
import type { SecureContextOptions } from 'node:tls'
import {
  epochOf,
  zeroZxid,
  type Identity,
  type SessionId,
  type SessionRecord,
  type Zxid,
} from '@conclave/core/internal'
import { afterAbout } from '@conclave/runtime'
import type { MalformedError } from '../jute/malformed-error.ts'
import { JuteReader } from '../jute/reader.ts'
import {
  numberedWritesVersion,
  expiredResponse,
  readConnectRequest,
  writeConnectResponse,
  type ConnectRequest,
} from '../messages/connect.ts'
import { wireErrors, xids } from '../messages/headers.ts'
import { Admission } from './admission.ts'
import {
  ClientConnection,
  localAddress,
  type ConnectionListener,
  type SharedByConnections,
} from './client-connection.ts'
import { ClientListener, type ListenerOwner, type ListenPlace } from './client-listener.ts'
import { ClientSession, type SessionListener, type SharedBySessions } from './client-session.ts'
import { dismissAll } from './dismissal.ts'
import type { EndpointHost, HostStatus } from './host/endpoint-host.ts'
import type { EndpointLimits } from './endpoint-limits.ts'
import { Gate, type AuthCallbacks } from './gate.ts'
import type { Long } from '../jute/long.ts'
import type { EndpointSettings, EndpointView } from './words/endpoint-view.ts'
import { answerWord, fourLetterWordOf } from './words/four-letter-words.ts'
import { OutputBudget } from './output-budget.ts'
import { Output } from './output.ts'
import { Outstanding } from './outstanding.ts'
import { Statistics } from './words/statistics.ts'
import { handleRequest } from './requests.ts'
import { WrittenLists } from './written-lists.ts'

export interface EndpointOptions {
  /** The addresses to listen on without TLS and with TLS; `null` for no such port. */
  readonly plain: ListenPlace | null
  readonly secure: ListenPlace | null
  readonly limits: EndpointLimits
  readonly minSessionTimeoutMs: number
  readonly maxSessionTimeoutMs: number
  /** The four-letter words to answer. */
  readonly words: readonly string[]
  /** Time without a leader until clients are disconnected. */
  readonly leaderlessMs: number
  /** After `leaderlessMs`, serves reads to clients that accept read-only mode. */
  readonly readOnlyMode: boolean
  /** Settings that only `conf` shows. */
  readonly settings: EndpointSettings
}

/** The session fields of a handshake response. */
type Offer = Pick<ClientSession, 'wireId' | 'timeoutMs' | 'password'> &
  Partial<Pick<ClientSession, 'isReadOnly' | 'lastRequestId'>>

/** A session id too high to ever be assigned. */
const noSuchSession = Number.MAX_SAFE_INTEGER as SessionId

/** Opens a peer's port for ZooKeeper clients. Resolves once it listens; rejects with `LISTEN_FAILED`. */
export async function openEndpoint(
  host: EndpointHost,
  options: EndpointOptions,
): Promise<Endpoint> {
  const endpoint = new Endpoint(host, options)
  await endpoint.listen()
  return endpoint
}

export class Endpoint implements ConnectionListener, SessionListener, ListenerOwner {
  readonly #host: EndpointHost
  readonly #options: EndpointOptions
  readonly #plain: ClientListener | null
  readonly #secure: ClientListener | null
  readonly #shared: SharedByConnections
  readonly #admission: Admission
  readonly #gate: Gate
  readonly #sharedBySessions: SharedBySessions
  readonly #startedMs: number
  /** Every open connection and its session; `null` until the handshake is done, and the client is admitted. */
  readonly #connections = new Map<ClientConnection, ClientSession | null>()
  readonly #sessions = new Map<SessionId, ClientSession>()
  /** Cancel functions of the timers that close connections which do not complete handshake and authentication. */
  readonly #handshakeTimers = new Map<ClientConnection, () => void>()
  #leaderlessSinceMs: number | null = null
  #isReadOnly = false
  #isClosed = false
  #cancelCheck: (() => void) | undefined

  constructor(host: EndpointHost, options: EndpointOptions) {
    this.#host = host
    this.#options = options
    this.#admission = new Admission(options.limits, host)
    this.#gate = new Gate(host, options.limits)
    const outstanding = new Outstanding(options.limits)
    const budget = new OutputBudget(options.limits)
    this.#shared = {
      output: new Output(),
      budget,
      reader: new JuteReader(),
      statistics: new Statistics(),
    }
    this.#sharedBySessions = { outstanding, budget, lists: new WrittenLists() }
    this.#startedMs = host.clock.nowMs()
    const listenerAt = (place: ListenPlace | null): ClientListener | null =>
      place && new ClientListener(place, options.limits.handshakeMs, this)
    this.#plain = listenerAt(options.plain)
    this.#secure = listenerAt(options.secure)
  }

  /** The port without TLS; `null` if there is none. */
  get port(): number | null {
    return this.#plain?.port ?? null
  }

  get securePort(): number | null {
    return this.#secure?.port ?? null
  }

  async listen(): Promise<void> {
    try {
      for (const listener of this.#listeners) await listener.listen()
    } catch (error) {
      await this.close()
      throw error
    }
    this.#checkLeader()
  }

  /** Uses these credentials for new TLS connections. Throws if they are invalid. */
  renew(credentials: SecureContextOptions): void {
    this.#secure?.renew(credentials)
  }

  /** Drains the clients on the local socket before shutdown: see dismissal.ts. */
  dismissLocal(): Promise<void> {
    const local = [...this.#connections].filter(([{ address }]) => address === localAddress)
    return dismissAll(local, this.#host.clock)
  }

  /** The same for the clients on the peers' port. Resolves after `withinMs` at the latest, while the drain goes on. */
  dismissPeerPort(withinMs: number): Promise<void> {
    const clients = [...this.#connections].filter(([{ isOnPeerPort }]) => isOnPeerPort)
    const { clock } = this.#host
    return new Promise((resolve, reject) => {
      const cancel = clock.after(withinMs, resolve)
      dismissAll(clients, clock).finally(cancel).then(resolve, reject)
    })
  }

  /**
   * Serves a client that has authenticated on the peers' port, which also limits their number. The client has just got
   * the result of `announce`, and gets it again when the members have changed.
   */
  onPeerPortSocket(socket: Socket, announce: () => Uint8Array): void {
    // A socket that was already reset has no address, and must not be mistaken for a local client.
    if (this.#isClosed || socket.remoteAddress === undefined) return void socket.destroy()
    const connection = this.onSocket(socket, null)
    let told = this.#host.replica.configuration
    connection.tellReplicas = (isDue = false) => {
      const isGreeted = this.#connections.get(connection)?.connection === connection
      if (!isGreeted || (!isDue && told === this.#host.replica.configuration)) return
      told = this.#host.replica.configuration
      connection.beginReply(xids.announcement, zeroZxid, wireErrors.ok).buffer(announce())
      connection.end()
    }
  }

  /** Disconnects all clients. Their sessions live on, and may continue on another peer. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancelCheck?.()
    const closed = Promise.all(this.#listeners.map((listener) => listener.close()))
    for (const connection of [...this.#connections.keys()]) connection.destroy()
    this.#admission.destroyAll()
    await closed
  }

  /** Returns the state that the four-letter words report. */
  view(): EndpointView {
    const { minSessionTimeoutMs, maxSessionTimeoutMs, limits, settings } = this.#options
    const host = this.#host
    const { isServing, mode } = host.status
    const connections = [...this.#connections].map(([one, session]) => one.view(session))
    return {
      host,
      mode: isServing ? mode : this.#isReadOnly ? 'read-only' : 'not-serving',
      port: this.port,
      securePort: this.securePort,
      startedMs: this.#startedMs,
      minSessionTimeoutMs,
      maxSessionTimeoutMs,
      handshakeMs: limits.handshakeMs,
      settings,
      statistics: this.#shared.statistics,
      connections,
    }
  }

  admits(socket: Socket): boolean {
    const isAdmitted = !this.#isClosed && this.#admission.admit(socket)
    if (!isAdmitted) this.#shared.statistics.rejectedCount += 1
    return isAdmitted
  }

  onSocket(socket: Socket, identity: Identity | null): ClientConnection {
    const { clock } = this.#host
    const { limits } = this.#options
    const connection = new ClientConnection(socket, this.#shared, limits, clock, this, identity)
    this.#connections.set(connection, null)
    const cancel = clock.after(limits.handshakeMs, () => connection.destroy())
    this.#handshakeTimers.set(connection, cancel)
    socket.resume()
    return connection
  }

  onHeard(connection: ClientConnection): void {
    this.#connections.get(connection)?.heard()
  }

  onFrame(connection: ClientConnection, reader: JuteReader): void {
    const session = this.#connections.get(connection)
    if (session === undefined) return
    if (session !== null) handleRequest(session, connection, reader)
    else if (!this.#gate.take(connection, reader)) {
      this.#handshake(connection, readConnectRequest(reader))
    }
  }

  onWritable(connection: ClientConnection): void {
    this.#connections.get(connection)?.answerWaiting()
  }

  /** Closes the connection, unless its first four bytes are an admin command such as `ruok` instead of a length. */
  onMalformed(connection: ClientConnection, error: MalformedError): void {
    const isFirst =
      this.#connections.get(connection) === null && connection.statistics.receivedCount === 0
    const word =
      isFirst && error.reason === 'FRAME_LENGTH' ? fourLetterWordOf(error.prefix) : undefined
    if (word === undefined || connection.isOnPeerPort) connection.destroy()
    else this.#answerWord(connection, word)
  }

  onDefect(error: unknown): void {
    this.#host.fail(error)
  }

  onRefused({ address }: ClientConnection, reason: string): void {
    this.#admission.reportRefused(address, reason)
  }

  onClosed(connection: ClientConnection): void {
    const session = this.#connections.get(connection)
    if (session === undefined) return
    this.#connections.delete(connection)
    this.#cancelHandshakeTimer(connection)
    this.#gate.onClosed(connection)
    session?.detach(connection)
  }

  onEnded(session: ClientSession): void {
    this.#sessions.delete(session.sessionId)
  }

  get #listeners(): readonly ClientListener[] {
    return [this.#plain, this.#secure].filter((listener) => listener !== null)
  }

  #answerWord(connection: ClientConnection, word: string): void {
    connection.noteReceived()
    connection.awaitFinalText()
    const finish = (text: string): void => {
      connection.finish(text)
      this.#shared.statistics.sentCount += 1
    }
    const needsAuth = this.#gate.needsAuth(connection)
    const answer = answerWord(word, this.#options.words, this.view(), needsAuth)
    if (typeof answer === 'string') finish(answer)
    else answer.then(finish, (error: unknown) => this.onDefect(error))
  }

  #cancelHandshakeTimer(connection: ClientConnection): void {
    this.#handshakeTimers.get(connection)?.()
    this.#handshakeTimers.delete(connection)
  }

  /**
   * Handles a connection's first frame. The cases, in order:
   * - This peer cannot serve the client, or is behind it: disconnect, so that the client tries another peer.
   * - There is no leader, but both sides allow read-only mode: open a read-only session.
   * - The client names a session: resume it.
   * - The client lacks a required certificate, and SASL is no alternative: reject it.
   * - Otherwise create a session. An unauthenticated client first waits for a slot at the gate.
   */
  #handshake(connection: ClientConnection, request: ConnectRequest): void {
    const needsAuth = this.#gate.needsAuth(connection)
    if (!needsAuth) this.#cancelHandshakeTimer(connection)
    connection.hasNumberedWrites = wantsNumberedWrites(connection, request)
    const { replica, status } = this.#host
    // A client never goes back to an older state: if it has seen more than this peer, it must try another.
    const { isServing } = status
    const isServed = isServing || (this.#isReadOnly && request.readOnly === true)
    const isBehind = request.lastZxidSeen > replica.lastApplied || mustMove(connection, status)
    if (!isServed || isBehind) connection.destroy()
    else if (!isServing) this.#beginReadOnly(connection, request)
    else if (request.sessionId !== 0) this.#resume(connection, request)
    else if (needsAuth && !this.#gate.admitsBySasl) this.#rejectUnauthenticated(connection, request)
    else {
      // The client's next requests wait until the session exists.
      connection.hold('handshake')
      const begin = (): void => this.#createSession(connection, request)
      if (needsAuth) this.#gate.enqueue(connection, begin)
      else begin()
    }
  }

  /**
   * Rejects a client that cannot authenticate. A handshake cannot carry an error, so this offers a fake session and
   * lets the first request fail.
   */
  #rejectUnauthenticated(
    connection: ClientConnection,
    { timeoutMs, readOnly }: ConnectRequest,
  ): void {
    const password = this.#host.password()
    const offer = { wireId: noSuchSession, timeoutMs: this.#grantedTimeoutMs(timeoutMs), password }
    this.#awaitAuth(connection, offer, readOnly, { onAdmitted: () => connection.destroy() })
  }

  /** Clamps a requested session timeout to the configured range. */
  #grantedTimeoutMs(timeoutMs: number): number {
    const { minSessionTimeoutMs, maxSessionTimeoutMs } = this.#options
    return Math.min(Math.max(timeoutMs, minSessionTimeoutMs), maxSessionTimeoutMs)
  }

  /** Opens a read-only session. If the client has a session that this peer knows, it keeps that id. */
  #beginReadOnly(connection: ClientConnection, request: ConnectRequest): void {
    const known = sessionIdOf(request.sessionId)
    const record = known === undefined ? undefined : this.#host.replica.sessions.get(known)
    const isKnown = record !== undefined && isSame(record.password, request.password)
    if (request.sessionId !== 0 && !isKnown) {
      this.#replyExpired(connection, request.readOnly)
      return
    }
    this.#host.openReadOnlySession((id) => {
      const session = new ClientSession(this.#host, this, this.#sharedBySessions, {
        id,
        wireId: record?.id ?? id,
        timeoutMs: record?.timeoutMs ?? this.#grantedTimeoutMs(request.timeoutMs),
        password: record?.password ?? this.#host.password(),
      })
      this.#completeHandshake(connection, session, request.readOnly)
      return session
    })
  }

  #createSession(connection: ClientConnection, { timeoutMs, readOnly }: ConnectRequest): void {
    const granted = this.#grantedTimeoutMs(timeoutMs)
    const password = this.#host.password()
    this.#host.requestSession(granted, password, {
      onOpened: (id) => {
        const session = this.#adopt({ id, timeoutMs: granted, password })
        this.#completeHandshake(connection, session, readOnly)
        return session
      },
      onFailed: () => connection.destroy(),
    })
  }

  /**
   * Resumes the session that a reconnecting client names. An unknown session or a wrong password is reported as
   * expired, unless this peer may just be lagging. A client that must authenticate gets its handshake response at once,
   * but takes over the session only after it has authenticated.
   */
  #resume(connection: ClientConnection, request: ConnectRequest): void {
    const { replica } = this.#host
    const id = sessionIdOf(request.sessionId)
    const record = id === undefined ? undefined : replica.sessions.get(id)
    if (record === undefined || !isSame(record.password, request.password)) {
      // A session's id is the zxid of the txn that created it, which this peer may not have applied yet.
      const isAhead = record === undefined && id !== undefined && this.#mayBeUnapplied(id)
      if (isAhead) connection.destroy()
      else this.#replyExpired(connection, request.readOnly)
      return
    }
    const { readOnly } = request
    if (!this.#gate.needsAuth(connection)) {
      this.#takeOver(record, connection, {
        onTaken: (session) => this.#completeHandshake(connection, session, readOnly),
        onExpired: () => this.#replyExpired(connection, readOnly),
      })
      return
    }
    const { timeoutMs, password } = record
    this.#awaitAuth(connection, { wireId: record.id, timeoutMs, password }, readOnly, {
      onAdmitted: (identities, confirm) => {
        // The session can have ended or moved meanwhile. The client learns that from its next handshake.
        const present = replica.sessions.get(record.id)
        if (present === undefined) return connection.destroy()
        this.#takeOver(present, connection, {
          onTaken: (session) => this.#admit(connection, session, identities, confirm),
          onExpired: () => connection.destroy(),
        })
      },
    })
  }

  /**
   * Acquires an existing session for a new connection. Requests a move if another peer hosts it, or this peer did
   * before a restart.
   */
  #takeOver(
    { id, timeoutMs, password, hostedSince }: SessionRecord,
    connection: ClientConnection,
    { onTaken, onExpired }: { onTaken: (session: ClientSession) => void; onExpired: () => void },
  ): void {
    const hosted = this.#sessions.get(id)
    if (hosted !== undefined) {
      // A client that numbers its writes needs the last logged number in the response. That number is not final while
      // requests of the old connection are pending, so the client must then try again.
      if (connection.hasNumberedWrites && !hosted.disconnect()) connection.destroy()
      else onTaken(hosted)
      return
    }
    connection.hold('handshake')
    this.#host.moveSession(id, hostedSince, {
      onOpened: () => {
        const session = this.#adopt({ id, timeoutMs, password })
        onTaken(session)
        return session
      },
      onFailed: () => {
        if (this.#host.replica.sessions.has(id)) connection.destroy()
        else onExpired()
      },
    })
  }

  /** Hosts the session from now on. If its client has left meanwhile, the session expires. */
  #adopt(given: Pick<SessionRecord, 'id' | 'timeoutMs' | 'password'>): ClientSession {
    const { id } = given
    const session = new ClientSession(this.#host, this, this.#sharedBySessions, {
      ...given,
      wireId: id,
    })
    this.#sessions.set(id, session)
    session.heard()
    return session
  }

  #mayBeUnapplied(id: SessionId): boolean {
    const { replica, status } = this.#host
    return id > replica.lastApplied && epochOf(id as number as Zxid) <= status.epoch
  }

  /** Replies that the session has expired: the client must open a new one. */
  #replyExpired(connection: ClientConnection, readOnly: boolean | undefined): void {
    writeConnectResponse(connection.begin(), expiredResponse(readOnly))
    connection.end()
    connection.finish()
  }

  /** Responds to the handshake and attaches the session. If authentication is required, attaching waits for it. */
  #completeHandshake(
    connection: ClientConnection,
    session: ClientSession,
    readOnly: boolean | undefined,
  ): void {
    if (this.#gate.needsAuth(connection)) {
      this.#awaitAuth(connection, session, readOnly, {
        onAdmitted: (identities, confirm) => this.#admit(connection, session, identities, confirm),
        onLeft: () => session.abandon(),
      })
      return
    }
    // The client has left meanwhile. The session expires unless the client reconnects.
    if (connection.isClosed) return
    this.#connections.set(connection, session)
    session.attach(connection)
    respond(connection, session, readOnly)
  }

  /** Responds to the handshake of an unauthenticated client, and routes its requests to the gate. */
  #awaitAuth(
    connection: ClientConnection,
    offer: Offer,
    readOnly: boolean | undefined,
    outcomes: AuthCallbacks,
  ): void {
    if (connection.isClosed) return outcomes.onLeft?.()
    this.#gate.intercept(connection, outcomes)
    respond(connection, offer, readOnly)
  }

  /** Attaches the session once its client has authenticated. */
  #admit(
    connection: ClientConnection,
    session: ClientSession,
    identities: readonly Identity[],
    confirm: () => void,
  ): void {
    if (connection.isClosed) return
    // A session can expire while its client authenticates.
    if (session.hasEnded) return connection.destroy()
    this.#cancelHandshakeTimer(connection)
    this.#connections.set(connection, session)
    session.attach(connection)
    for (const identity of identities) session.prove(identity)
    confirm()
    connection.release('handshake')
  }

  /** Disconnects clients that another peer may serve better: after `leaderlessMs` without a leader, or once the disk hangs. */
  #checkLeader(): void {
    if (this.#isClosed) return
    const { clock, status } = this.#host
    const { leaderlessMs } = this.#options
    if (status.isServing) this.#leaderlessSinceMs = null
    else this.#leaderlessSinceMs ??= clock.nowMs()
    const since = this.#leaderlessSinceMs
    // Disconnect the sessions of the wrong kind: full sessions after too long without a leader, and read-only sessions
    // once a leader is back. Their clients reconnect.
    const isTooLong = since !== null && clock.nowMs() - since >= leaderlessMs
    this.#isReadOnly = isTooLong && this.#options.readOnlyMode
    for (const [connection, session] of isTooLong || status.isServing
      ? [...this.#connections]
      : []) {
      if (session !== null && session.isReadOnly === status.isServing) connection.destroy()
      else if (session !== null && mustMove(connection, status)) connection.destroy()
    }
    this.#cancelCheck = afterAbout(clock, leaderlessMs / 4, () => this.#checkLeader())
  }
}

/** Returns true if the client must leave a peer whose disk hangs. A client on the local socket has no other peer. */
function mustMove({ address }: ClientConnection, { isLeftBehind }: HostStatus): boolean {
  return isLeftBehind && address !== localAddress
}

/** Returns the id as a session id of Conclave; `undefined` if it cannot be one. */
function sessionIdOf(id: Long): SessionId | undefined {
  return typeof id === 'number' && id > 0 ? (id as SessionId) : undefined
}

/** Compares two passwords. */
function isSame(one: Uint8Array, other: Uint8Array | null): boolean {
  return other?.length === one.length && timingSafeEqual(one, other)
}

/**
 * Returns true if the client asks for numbered writes, a Conclave extension that deduplicates resent writes. Only
 * clients on the local socket may: a third-party client could send this protocol version by accident.
 */
function wantsNumberedWrites(
  { address }: ClientConnection,
  { protocolVersion }: ConnectRequest,
): boolean {
  return protocolVersion === numberedWritesVersion && address === localAddress
}

/** Sends the response to a handshake, and reads the next requests. `readOnly` is from the request. */
function respond(connection: ClientConnection, offer: Offer, readOnly: boolean | undefined): void {
  const { hasNumberedWrites } = connection
  writeConnectResponse(connection.begin(), {
    protocolVersion: hasNumberedWrites ? numberedWritesVersion : 0,
    timeoutMs: offer.timeoutMs,
    sessionId: offer.wireId,
    password: offer.password,
    readOnly: readOnly === undefined ? undefined : offer.isReadOnly === true,
    lastRequestId: hasNumberedWrites ? offer.lastRequestId : undefined,
  })
  connection.end()
  connection.release('handshake')
}
