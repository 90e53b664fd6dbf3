/**
 * A ZooKeeper protocol client that keeps one session across reconnects. It picks a server, resumes the session there,
 * and sends requests in order. session-lease.ts keeps the session alive. Transport and clock are injected.
 *
 * After a disconnect, in-flight reads and queued requests are sent on the next connection. An in-flight write may have
 * been applied, so it is resent only if both the old and the new server deduplicate writes by sequence number
 * (`hasNumberedWrites`). Otherwise the write fails, and the next connection starts with a `sync`, so the application
 * does not check the write's outcome against stale state.
 *
 * Invariants: C1 a failed write is reported as not applied or as unknown; C5 replies come in the order of requests; W4
 * a watch event is reported before the replies that came after it.
 */
import {
  CoordinationError,
  zeroZxid,
  type LockNotices,
  type Zxid,
  parseTrouble,
  type StorageTrouble,
} from '@conclave/core/internal'
import { afterAbout } from '@conclave/runtime'
import type { Long } from '../jute/long.ts'
import { passwordBytes, type ConnectRequest, type ConnectResponse } from '../messages/connect.ts'
import { opcodes, wireErrors, xids } from '../messages/headers.ts'
import type { SaveProgress, SaveRequest } from '../messages/saves.ts'
import type { WatcherEvent } from '../messages/watches.ts'
import type { SaslLogin } from '../sasl/digest-md5.ts'
import { ArmedWatches } from './armed-watches.ts'
import { Authentications, type Credentials, type CredentialsReceiver } from './authentications.ts'
import { ClientCall } from './client-call.ts'
import { answerSlackBytes } from './client-limits.ts'
import type {
  ClientListener,
  ClientOptions,
  ClientDependencies,
  SessionEnding,
} from './client-options.ts'
import { LockPings } from './lock-pings.ts'
import { syncRequest } from './requests.ts'
import {
  readUnorderedReading,
  readUnorderedSync,
  type UnorderedReading,
} from './unordered-answers.ts'
import {
  type InquiryReader,
  ServerConnection,
  type ConnectionListener,
} from './server-connection.ts'
import { nameOf, ServerList, type Server } from './server-list.ts'
import { SessionLease } from './session-lease.ts'
import { Silence, silentShare } from './silence.ts'
import { UnsentCalls } from './unsent-calls.ts'

/**
 * A silent session has expired after 1.5 timeouts: servers expire it up to one `tickTime` late, and that is at most
 * half a timeout.
 */
const expiryShare = 3 / 2
const ticksPerTimeout = 30
const leastTickMs = 20
const leastAttemptMs = 500
/** Maximum number of times a write is sent, in case the write itself causes the disconnects. */
const maxSends = 10
/** A connection that breaks sooner counts as a failed attempt. */
const stableConnectionMs = 1_000

/** Why a server replies with the error -124, and what to do. */
export const authenticationRequired =
  'the server admits only authenticated clients; pass a SASL user or a client certificate that it knows'

export class Client implements ConnectionListener {
  readonly watches: ArmedWatches
  readonly locks = new LockPings()
  readonly #options: ClientOptions
  readonly #dependencies: ClientDependencies
  readonly #listener: ClientListener
  readonly #servers: ServerList
  readonly #proofs: Authentications
  readonly #lease: SessionLease
  readonly #silence: Silence
  readonly #unsent = new UnsentCalls()
  #connection: ServerConnection | undefined
  /** The unanswered save ping. It is sent again on each new connection. */
  #save:
    | { readonly request: SaveRequest; readonly resolve: (answer: SaveProgress | null) => void }
    | undefined
  #pong: PromiseWithResolvers<void> | undefined
  #cancelDial: (() => void) | undefined
  #cancelTick: (() => void) | undefined
  #cancelSuccessorWatch: (() => void) | undefined
  #sessionId: Long = 0
  #password: Uint8Array = new Uint8Array(passwordBytes)
  #timeoutMs: number
  #lastZxid: Zxid = zeroZxid
  /** When data last arrived from any server. */
  #heardMs: number
  /** True from when a write fails with an unknown outcome until a `sync` succeeds. */
  #hasLostWrites = false
  /** Number of times that SASL has failed since it last succeeded. */
  #saslRefusalCount = 0
  /** True if the last connection was closed because the client has not authenticated. */
  #wasAuthRequired = false
  #isOpen = false
  #isOver = false
  #lastWrite: ClientCall | undefined
  /** Number of writes so far. */
  writeCount = 0
  /** Number of connections that broke after their server had accepted the session. */
  breakCount = 0
  /** The last reason for having no connection, for error messages. */
  trouble: string | undefined
  /** True if a Conclave peer has answered the last heartbeat, or the handshake on a local socket. */
  isAtPeer = false
  /** As of the last heartbeat. */
  storageTrouble: StorageTrouble | undefined
  /** The lowest version of the peers' protocol among the members, once a peer has told it. */
  commonVersion: number | undefined

  constructor(options: ClientOptions, dependencies: ClientDependencies, listener: ClientListener) {
    this.#options = options
    this.#dependencies = dependencies
    this.#listener = listener
    this.#servers = new ServerList(options.servers, dependencies.random)
    this.#proofs = new Authentications(options.proofs)
    this.#lease = new SessionLease(dependencies.clock)
    this.#silence = new Silence(options.finder)
    this.#timeoutMs = options.sessionTimeoutMs
    this.#heardMs = dependencies.clock.nowMs()
    this.watches = new ArmedWatches({
      submit: (call) => this.submit(call),
      cancel: (call) => this.cancel(call),
    })
  }

  /** 0 until a server has granted the session. */
  get sessionId(): Long {
    return this.#sessionId
  }

  /** The timeout that the server has granted. */
  get timeoutMs(): number {
    return this.#timeoutMs
  }

  /** The latest zxid that this client has seen. It only connects to servers that have applied it. */
  get lastZxid(): Zxid {
    return this.#lastZxid
  }

  /** The end of the lease: the session is guaranteed to be alive until this time (S8). */
  get deadlineMs(): number {
    return this.#lease.deadlineMs
  }

  get isConnected(): boolean {
    return this.#connection?.isGreeted === true
  }

  /** Number of requests without an answer. */
  get unansweredCount(): number {
    return this.#unsent.size + (this.#connection?.sentCount ?? 0)
  }

  /** Bytes of the requests that are not sent yet. */
  get unsentBytes(): number {
    return this.#unsent.bytes
  }

  /** False if the server has answered the last write, and so all before it. */
  get mayHaveOpenWrites(): boolean {
    return this.#lastWrite?.wasAnswered === false
  }

  /** Starts to connect. */
  start(): void {
    this.#dial()
    this.#tickLater()
  }

  /** Sends a request after all earlier ones. */
  submit(call: ClientCall): void {
    if (this.#isOver) {
      call.fail('over')
      return
    }
    if (call.isWrite) {
      this.writeCount += 1
      this.#lastWrite = call
    }
    this.#unsent.push(call)
    this.sendNext()
  }

  /** Ignores the answer to a call. A call that is not sent yet will not be sent. */
  cancel(call: ClientCall): void {
    if (call.isWaiting) this.#unsent.cancel(call)
    else call.cancel()
  }

  /** Sends a ping, whose answer tells `commonVersion`. Resolves at that answer, or at the end of the connection. */
  learnCommonVersion(): Promise<void> {
    if (!this.isConnected || this.#connection === undefined) return Promise.resolve()
    this.#lease.ping(this.#connection)
    return (this.#pong ??= Promise.withResolvers()).promise
  }

  /** Sends a save ping. Await its answer before the next one. The promise stays pending if the session ends. */
  save(request: SaveRequest): Promise<SaveProgress | null> {
    return new Promise((resolve) => {
      this.#save = { request, resolve }
      if (this.isConnected) this.#connection?.savePing(request)
    })
  }

  /** Sends a read ping. Resolves with `undefined` if that gets no result, whatever the reason. */
  readUnordered(path: string): Promise<UnorderedReading | undefined> {
    return this.#inquire(xids.readPing, readUnorderedReading, path)
  }

  /** The same for a sync ping. Await it before the next one. */
  syncUnordered(): Promise<Zxid | undefined> {
    return this.#inquire(xids.syncPing, readUnorderedSync)
  }

  #inquire<T>(xid: number, read: InquiryReader<T>, path?: string): Promise<T | undefined> {
    const connection = this.isConnected ? this.#connection : undefined
    return connection?.inquire(xid, read, path) ?? Promise.resolve(undefined)
  }

  /** Sends credentials now, and again on each new connection. */
  authenticate(proof: Credentials, callbacks: CredentialsReceiver): void {
    this.#proofs.add(proof, callbacks, this.isConnected ? this.#connection : undefined)
  }

  /** Number of credentials that are sent on each new connection. */
  get credentialCount(): number {
    return this.#proofs.size
  }

  /** Ends the session after all earlier requests. `onEnded` follows. */
  close(): void {
    this.submit(
      new ClientCall(
        { opcode: opcodes.closeSession, isWrite: false, write: () => undefined },
        { onAnswer: () => this.end({ reason: 'closed' }), onNoAnswer: () => undefined },
      ),
    )
  }

  /** Ends the session at once, without a message to a server. */
  end(ending: SessionEnding): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#cancelDial?.()
    this.#cancelTick?.()
    this.#silence.end()
    this.#endSuccessorWatch()
    const unanswered = this.#connection?.takeUnanswered() ?? []
    this.#connection?.close()
    this.#connection = undefined
    const calls = [...unanswered, ...this.#unsent.takeAll()]
    this.#listener.onEnded(ending)
    this.#endWaitForPong()
    this.watches.refuseAll('over')
    this.#proofs.endAll()
    for (const call of calls) call.fail('over')
  }

  /** The public members from here on implement `ConnectionListener`. */
  get sasl(): SaslLogin | undefined {
    return this.#options.sasl
  }

  /** Returns the handshake request for a new connection. */
  greeting(): ConnectRequest {
    this.#lease.onGreeting()
    return {
      protocolVersion: 0,
      lastZxidSeen: this.#lastZxid,
      timeoutMs: this.#options.sessionTimeoutMs,
      sessionId: this.#sessionId,
      password: this.#password,
      readOnly: false,
    }
  }

  /** Returns true if this server has granted or resumed our session. */
  onGreeted(connection: ServerConnection, response: ConnectResponse): boolean {
    const { timeoutMs, sessionId, password, readOnly } = response
    const isNew = this.#sessionId === 0
    if (timeoutMs <= 0 || sessionId === 0 || (!isNew && sessionId !== this.#sessionId)) {
      // No session, or another one: ours has expired.
      if (this.#wasAuthRequired) this.#endRefused(connection, authenticationRequired)
      else if (this.#isOpen) this.end({ reason: 'expired' })
      else this.#requestNewSession(connection)
      return false
    }
    if (readOnly === true) {
      connection.hangUp('the server is in read-only mode')
      return false
    }
    this.#sessionId = sessionId
    this.#timeoutMs = timeoutMs
    this.#lease.onGreeted(response, isNew)
    if (password !== null) this.#password = password
    return true
  }

  /** Sends credentials, watches and the `sync` for lost writes before any other request. */
  onUp(connection: ServerConnection): void {
    this.trouble = undefined
    this.isAtPeer ||= connection.hasNumberedWrites
    this.#saslRefusalCount = 0
    this.#wasAuthRequired = false
    // This server cannot deduplicate, so fail the writes that were queued for a resend.
    if (!connection.hasNumberedWrites) this.#retry(this.#unsent.takeAll(), false)
    this.#proofs.sendAll(connection)
    this.watches.restore(connection, this.#lastZxid, this.#options.limits.maxRestoredBytes)
    if (this.#hasLostWrites) this.#syncAfterLostWrites(connection)
    if (this.#save !== undefined) connection.savePing(this.#save.request)
    this.locks.onUp(connection)
    this.#openIfAuthenticated()
    this.#listener.onTime()
    this.sendNext()
  }

  onZxid(zxid: Zxid): void {
    if (zxid > this.#lastZxid) this.#lastZxid = zxid
  }

  onEvent(event: WatcherEvent, zxid: Zxid | undefined): void {
    this.watches.onEvent(event, zxid)
  }

  onAuthenticated(error: number): void {
    const refusal = this.#proofs.onAnswer(error, this.#connection)
    if (refusal !== undefined) this.end({ reason: 'refused', cause: refusal })
    else this.#openIfAuthenticated()
  }

  /** Tries every server before giving up, because new credentials are rolled out one server at a time. */
  onSaslRefused(connection: ServerConnection, why: string): void {
    this.#saslRefusalCount += 1
    if (this.#saslRefusalCount < this.#servers.size) connection.hangUp(why)
    else
      this.#endRefused(connection, `${why}; compare the client's SASL settings with the server's`)
  }

  onAuthRequired(): void {
    this.#wasAuthRequired = true
  }

  onRestored(error: number): void {
    if (error !== wireErrors.ok) {
      this.#connection?.hangUp(`the server refused to restore watches (error ${String(error)})`)
    }
    if (error === wireErrors.unimplemented) this.watches.refuseAll(error)
  }

  onPong(leaseMs: number | undefined, trouble?: string | null, commonVersion?: number): void {
    this.commonVersion = commonVersion
    this.storageTrouble = typeof trouble === 'string' ? parseTrouble(trouble) : undefined
    this.isAtPeer = leaseMs !== undefined
    this.#lease.onPong(leaseMs)
    this.#endWaitForPong()
  }

  onSaveAnswer(answer: SaveProgress | null): void {
    this.#save?.resolve(answer)
    this.#save = undefined
  }

  onLockNotices(notices: LockNotices): void {
    this.locks.listener?.onNotices(notices)
  }

  /** Sends waiting requests, as many as the limits allow. */
  sendNext(): void {
    const connection = this.#connection
    const { maxSentRequests, maxSentBytes } = this.#options.limits
    while (
      this.#connection === connection &&
      connection?.isGreeted === true &&
      connection.isOpen &&
      connection.sentCount < maxSentRequests &&
      connection.sentBytes < maxSentBytes
    ) {
      const call = this.#unsent.first
      if (call === undefined || !connection.canSend(call)) return
      this.#unsent.shift()
      connection.send(call)
    }
  }

  /**
   * Handles a lost connection: updates the backoff, requeues or fails the in-flight calls, and schedules a reconnect.
   */
  onBroken(connection: ServerConnection, why: string): void {
    if (this.#connection !== connection || this.#isOver) return
    const { clock } = this.#dependencies
    this.#connection = undefined
    this.#silence.end()
    this.#endSuccessorWatch()
    this.trouble = `${nameOf(connection.server)}: ${why}`
    if (connection.isGreeted) {
      this.breakCount += 1
      this.#heardMs = Math.max(this.#heardMs, connection.heardMs)
      if (clock.nowMs() - connection.openedMs >= stableConnectionMs) this.#servers.onStable()
      else this.#servers.onFailed()
      this.watches.onBroken()
    } else this.#servers.onFailed()
    this.#lease.onBroken()
    this.#endWaitForPong()
    this.#retry(connection.takeUnanswered(), connection.hasNumberedWrites)
    this.#dialLater()
  }

  onDefect(error: unknown): void {
    this.end({ reason: 'defect', cause: error })
  }

  #endRefused({ server }: ServerConnection, why: string): void {
    const cause = new CoordinationError('AUTH_FAILED', `${nameOf(server)}: ${why}`)
    this.end({ reason: 'refused', cause })
  }

  #endWaitForPong(): void {
    this.#pong?.resolve()
    this.#pong = undefined
  }

  /** Reports the session as open once its first credentials are accepted. */
  #openIfAuthenticated(): void {
    if (this.#isOpen || this.#proofs.areUnanswered) return
    this.#isOpen = true
    this.#listener.onOpened()
  }

  /** Starts over with a new session. Only used before the application was told that the session is open. */
  #requestNewSession(connection: ServerConnection): void {
    this.#sessionId = 0
    this.#password = new Uint8Array(passwordBytes)
    connection.hangUp('the server granted no session')
  }

  /**
   * Puts unanswered calls back at the front of the queue. Writes that were already sent fail as `lost` instead, unless
   * the server deduplicates them (`areNumbered`).
   */
  #retry(unanswered: readonly ClientCall[], areNumbered: boolean): void {
    const isLost = (call: ClientCall): boolean =>
      call.isWrite && call.wasSent && (!areNumbered || call.sentCount >= maxSends)
    const lost = unanswered.filter(isLost)
    this.#unsent.putFirst(unanswered.filter((call) => !isLost(call) && !call.isSettled))
    if (lost.length > 0) this.#hasLostWrites = true
    for (const call of lost) call.fail('lost')
  }

  #syncAfterLostWrites(connection: ServerConnection): void {
    connection.send(
      new ClientCall(syncRequest(), {
        onAnswer: ({ error }) => {
          if (error === wireErrors.ok) this.#hasLostWrites = false
          // Without the sync, later reads could see the state from before the lost write.
          else connection.hangUp(`the server refused a sync (error ${String(error)})`)
        },
        onNoAnswer: () => undefined,
      }),
    )
  }

  #dialLater(): void {
    const backoffMs = this.#servers.backoffMs(
      Math.min(this.#options.limits.maxBackoffMs, this.#timeoutMs / 3),
    )
    this.#cancelDial = this.#dependencies.clock.after(backoffMs, () => this.#dial())
  }

  #dial(): void {
    const { finder } = this.#options
    if (finder === undefined) return this.#connectTo(this.#servers.next())
    this.#cancelDial = finder.find(
      (server) => this.#connectTo(server),
      (cause) => {
        // An open session keeps trying: it may still find a server that accepts it before it expires.
        if (!this.#isOpen) this.end({ reason: 'refused', cause })
      },
      this.#isOpen,
    )
  }

  #connectTo(server: Server): void {
    this.#cancelDial = undefined
    const { clock, dial } = this.#dependencies
    const { limits } = this.#options
    const maxAnswerBytes = Math.max(limits.maxAnswerBytes, limits.maxFrameBytes + answerSlackBytes)
    this.#connection = new ServerConnection(server, dial, clock, maxAnswerBytes, this)
  }

  #tickLater(): void {
    if (this.#isOver) return
    const { clock } = this.#dependencies
    const tickMs = Math.max(this.#timeoutMs / ticksPerTimeout, leastTickMs)
    this.#cancelTick = afterAbout(clock, tickMs, () => {
      // Process pending input first. Otherwise a blocked event loop would make a responsive server look silent.
      clock.soon(() => {
        this.#onTick()
        this.#tickLater()
      })
    })
  }

  /**
   * Runs the periodic checks. While connecting, it times out the attempt, and eventually the session. While connected,
   * it drops a silent server, or else sends the heartbeats that are due.
   */
  #onTick(): void {
    if (this.#isOver) return
    const nowMs = this.#dependencies.clock.nowMs()
    const connection = this.#connection
    if (connection !== undefined) this.#maybeWatchForSuccessor(connection, nowMs)
    this.#listener.onTime()
    if (connection?.isGreeted !== true) {
      const maxWaitMs = (this.#timeoutMs * silentShare) / this.#servers.size
      const deadlineMs = (connection?.openedMs ?? nowMs) + Math.max(maxWaitMs, leastAttemptMs)
      if (nowMs >= deadlineMs) connection?.hangUp('the server does not answer')
      this.#expireWhenSilent(nowMs)
      return
    }
    if (this.#silence.isFinal(connection, nowMs, this.#timeoutMs, this.#lease.pongWaitMs)) {
      const silentMs = nowMs - connection.heardMs
      connection.hangUp(`the server was silent for ${String(Math.round(silentMs))} ms`)
      return
    }
    this.#lease.beat({
      ping: (xid) => connection.ping(xid),
      sendWrite: (call) => this.#sendFirst(connection, call),
    })
  }

  /**
   * A replica that has paused still answers pings, even after others have replaced it. So a client without a lease looks for
   * them. It does not simply hang up, because its session survives a pause that ends.
   */
  #maybeWatchForSuccessor(connection: ServerConnection, nowMs: number): void {
    if (nowMs < Math.max(this.deadlineMs, connection.openedMs + stableConnectionMs))
      this.#endSuccessorWatch()
    else {
      this.#cancelSuccessorWatch ??= this.#options.finder?.watchForSuccessor(() =>
        connection.hangUp('other replicas have taken the service over'),
      )
    }
  }

  #endSuccessorWatch(): void {
    this.#cancelSuccessorWatch?.()
    this.#cancelSuccessorWatch = undefined
  }

  /**
   * Sends a write ahead of the queue. Returns false if it must wait, for example behind the resend of a numbered write.
   */
  #sendFirst(connection: ServerConnection, call: ClientCall): boolean {
    if (!connection.canSend(call) || this.#unsent.first?.number !== undefined) return false
    connection.send(call)
    return true
  }

  /** Ends the session once every server must have expired it, even if none can be reached. */
  #expireWhenSilent(nowMs: number): void {
    if (this.#isOpen && nowMs - this.#heardMs >= this.#timeoutMs * expiryShare)
      this.end({ reason: 'silent' })
  }
}
