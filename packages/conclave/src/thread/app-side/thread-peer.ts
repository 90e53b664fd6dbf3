/** The application's view of a peer that runs in another thread. */
import { CoordinationError, isError } from '@conclave/core/internal'
import type { Call, Session, Zxid } from '@conclave/core'
import type { Clock } from '@conclave/runtime'
import { createEmitter } from '../../platform/emitter.ts'
import { warn } from '../../platform/warning.ts'
import { peerChannel } from '../../platform/diagnostics.ts'
import { adviceOnFullHeap } from '../../platform/heap-capacity.ts'
import type { Entropy } from '../../platform/entropy.ts'
import { onCancelled, refuseAborted } from '../../platform/cancellation.ts'
import type { PeerOptions } from '../../options/options.ts'
import {
  healthOfEnded,
  type QueryResults,
  type InspectedPeer,
  type Query,
} from '../../peer/inspection.ts'
import { assertWanted } from '../../peer/backups.ts'
import { splitHandOver, type HandOverOptions } from '../../peer/hand-over.ts'
import type { Peer, PeerEvents, Role, Status } from '../../peer/peer.ts'
import {
  checkReconfigureOptions,
  type Reconfigured,
  type ReconfigureOptions,
} from '../../peer/reconfiguration.ts'
import { openSession } from '../../session/local/session-opening.ts'
import type { SessionOptions } from '../../options/session-options.ts'
import type { RenewedCertificates } from '../../options/tls-options.ts'
import { splitWait, type WaitOptions } from '../../options/wait-options.ts'
import { closeBudgetOf, closeTimeoutMs, type CloseBudget } from '../../peer/close-budget.ts'
import { PeerCalls } from '../../peer/peer-calls.ts'
import { ApplicationSession } from '../../session/application-session.ts'
import { publishRelayed, wantedChannels } from '../messages/diagnostics-relay.ts'
import { isPackedError, unpackError, unpackOwnError } from '../messages/packed-errors.ts'
import type { PeerMessage, WorkerChannel } from './worker-channel.ts'
import { plainCopy, plainOptions } from './plain-copy.ts'
import { answerDiscovery } from './discovery-relay.ts'
import { ThreadHost } from './thread-host.ts'

export class ThreadPeer implements Peer, InspectedPeer {
  readonly closed: Promise<CoordinationError | undefined>
  readonly #options: PeerOptions
  readonly #thread: WorkerChannel
  readonly #host: ThreadHost
  readonly #calls: PeerCalls
  #backupCount = 0
  readonly #clock: Clock
  readonly #entropy: Entropy
  readonly #events = createEmitter<PeerEvents>()
  /** The last known status. After the end it no longer changes. */
  #status: Status
  /** The diagnostics channels that the peer's thread relays. */
  #channels = wantedChannels().join()
  /** Set when sessions get no more answers. The peer may still be closing its files. */
  #gone: CoordinationError | undefined
  /** Set when the peer is closed or has failed. All calls throw this. */
  #over: CoordinationError | undefined
  #closing: Promise<void> | undefined
  #settleClosed: (error: CoordinationError | undefined) => void = () => undefined

  constructor(
    options: PeerOptions,
    thread: WorkerChannel,
    dependencies: { readonly clock: Clock; readonly entropy: Entropy; readonly status: Status },
  ) {
    this.#options = options
    this.#thread = thread
    this.#clock = dependencies.clock
    this.#entropy = dependencies.entropy
    this.#status = dependencies.status
    this.#calls = new PeerCalls(this, options, this.#clock, () => this.#tooLate())
    this.closed = new Promise((resolve) => {
      this.#settleClosed = resolve
    })
    this.#host = new ThreadHost(thread, this.#clock, options.limits, () => this.#listen())
    thread.listen(
      (message) => this.#onMessage(message),
      () => this.#host.afterTurn(),
    )
  }

  get id(): number {
    return this.#options.id || this.#thread.sharedState.id
  }

  get role(): Role {
    return (this.#over ?? this.#gone) === undefined ? this.#thread.sharedState.role : 'looking'
  }

  get lastApplied(): Zxid {
    return this.#thread.see()
  }

  async ready(options?: WaitOptions): Promise<void> {
    const { call, onWait } = splitWait(options)
    const { timeoutMs, signal } = this.#calls.begin('ready()', call)
    await this.#calls.reported(
      'ready()',
      this.#thread.ask({ type: 'ready', timeoutMs }, signal),
      onWait,
    )
  }

  status(): Status {
    if (this.#over !== undefined) return this.#status
    try {
      this.#status = this.#thread.askNow({ type: 'status' }) as Status
    } catch (error) {
      // The peer's thread is overloaded: the last known status is better than none.
      if (!(error instanceof CoordinationError) || error.code !== 'TIMEOUT') throw error
    }
    return this.#status
  }

  inspect<Q extends Query>(query: Q): Promise<QueryResults[Q['about']]>
  async inspect(query: Query): Promise<unknown> {
    const tooLate = this.#tooLate()
    if (query.about === 'health' && tooLate !== undefined) return healthOfEnded(tooLate)
    if (query.about === 'status' && this.#over !== undefined) return this.#status
    return this.#thread.ask({ type: 'inspect', query })
  }

  async session(options?: SessionOptions): Promise<Session> {
    const opening = openSession(options, {
      timing: this.#options.timing,
      entropy: this.#entropy,
      tooLate: this.#tooLate(),
      opener: () => this.#host,
    })
    return new ApplicationSession(await this.#calls.reported('session()', opening, options?.onWait))
  }

  async reconfigure(given: ReconfigureOptions): Promise<Reconfigured> {
    checkReconfigureOptions(given, this.#options)
    this.#refuseWhenOver()
    refuseAborted(given, `reconfigure() of peer ${String(this.id)}`)
    const options = plainOptions(given)
    const changing = this.#thread.ask({ type: 'reconfigure', options }, given.signal)
    return (await this.#calls.reported('reconfigure()', changing)) as Reconfigured
  }

  async handOver(options?: HandOverOptions): Promise<void> {
    const { to, call } = splitHandOver(options)
    const { timeoutMs, signal } = this.#calls.begin('handOver()', call)
    await this.#calls.reported(
      'handOver()',
      this.#thread.ask({ type: 'handOver', to, timeoutMs }, signal),
    )
  }

  async *backup(call?: Call): AsyncGenerator<Uint8Array, void, undefined> {
    const checked = this.#calls.begin('backup()', call)
    yield* relayedBackup(this.#thread, (this.#backupCount += 1), checked, (asked) =>
      this.#calls.reported('backup()', asked),
    )
  }

  renewCertificates(renewed: RenewedCertificates): void {
    this.#refuseWhenOver()
    this.#thread.askNow({ type: 'renewCertificates', renewed: plainCopy(renewed) })
  }

  async close(call?: Call): Promise<void> {
    const budget = closeBudgetOf(call, closeTimeoutMs(this.#options), this.#clock)
    this.#closing ??= this.#close(budget)
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  on<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this {
    this.#events.on(event, listener as never)
    return this
  }

  once<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this {
    this.#events.once(event, listener as never)
    return this
  }

  off<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this {
    this.#events.off(event, listener as never)
    return this
  }

  /** Reports that the peer's thread has ended unexpectedly. The process continues. */
  onCrashed(cause: unknown): void {
    if (this.#over !== undefined) return
    const why = isError(cause) ? `${cause.name}: ${cause.message}` : String(cause)
    const advice =
      adviceOnFullHeap(cause) ??
      `${why}; the data directory is unchanged: open the peer again, and report this bug`
    const error = new CoordinationError(
      'PEER_FAILED',
      `the thread of peer ${String(this.id)} has ended: ${advice}`,
      { outcome: 'unknown', cause },
    )
    this.#status = {
      ...this.#status,
      role: 'looking',
      leader: undefined,
      phase: 'election',
      ready: false,
      failuresTolerated: 0,
      waitsFor: error.message,
      reason: error.message,
    }
    this.#end(error, error)
    if (peerChannel.hasSubscribers) {
      peerChannel.publish({ type: 'failed', id: this.id, error, flightRecord: [] })
    }
    this.#events.emit('failed', error, [])
  }

  async #close(budget: CloseBudget): Promise<void> {
    await this.#closeSessions(budget)
    const { signal, timeoutMs: withinMs, overtimeMs } = budget
    try {
      if (this.#over === undefined)
        await this.#thread.ask({ type: 'close', withinMs, overtimeMs }, signal)
    } finally {
      await this.closed
    }
  }

  /** Closes the sessions. Resolves when they are closed, or when the call is cancelled. */
  #closeSessions(call: CloseBudget): Promise<void> {
    // Without a leader, sessions cannot be closed. They expire, as after a crash.
    if (call.signal?.aborted === true || this.role === 'looking') return Promise.resolve()
    return new Promise((resolve) => {
      const release = onCancelled(call, this.#clock, () => resolve())
      const closing = this.#host.sessions.map((session) =>
        session.life.closeWithPeer(() => session.close(), call.stepMs),
      )
      void Promise.allSettled(closing).then(() => {
        release?.()
        resolve()
      })
    })
  }

  #onMessage(message: PeerMessage): void {
    switch (message.type) {
      case 'event': {
        const values = message.args.map((one) => (isPackedError(one) ? unpackError(one) : one))
        this.#host.afterDelivery(() => {
          this.#events.emit<keyof PeerEvents>(message.name, ...(values as never))
        })
        return
      }
      case 'diagnostics':
        return publishRelayed(message.channel, message.message)
      case 'discover':
        return answerDiscovery(this.#thread, this.#options)
      case 'warning':
        return warn(message.code, message.message)
      case 'sessions-gone':
        // Set this first: an application that loses a session may open another one at once.
        this.#gone = unpackOwnError(message.error)
        return this.#host.end(this.#gone, message.unsent)
      case 'closed': {
        const { reply } = message
        this.#status = message.status
        const error = reply.error === undefined ? undefined : unpackOwnError(reply.error)
        this.#end(error, error ?? this.#closedError())
        return
      }
      default:
        this.#host.onMessage(message)
    }
  }

  /** Ends the thread. Later calls throw `over`, and `closed` resolves with `error`. */
  #end(error: CoordinationError | undefined, over: CoordinationError): void {
    if (this.#over !== undefined) return
    this.#over = over
    this.#host.end(this.#over, new Set())
    const settle = (): void => this.#settleClosed(error)
    this.#thread.end(over).then(settle, settle)
  }

  /** Tells the peer's thread which diagnostics channels have subscribers, if that has changed. */
  #listen(): void {
    const channels = wantedChannels()
    if (channels.join() === this.#channels) return
    this.#channels = channels.join()
    this.#thread.send({ type: 'listen', channels })
  }

  #refuseWhenOver(): void {
    const tooLate = this.#tooLate()
    if (tooLate !== undefined) throw tooLate
  }

  #tooLate(): CoordinationError | undefined {
    const closed = this.#closing === undefined ? undefined : this.#closedError()
    return this.#over ?? this.#gone ?? closed
  }

  #closedError(): CoordinationError {
    return new CoordinationError('PEER_CLOSED', `peer ${String(this.id)} is closed: open it again`)
  }
}

/** Yields a backup in the application's thread. `backup` is a number that no other one of this peer has. */
async function* relayedBackup(
  thread: WorkerChannel,
  backup: number,
  { signal, timeoutMs }: Call,
  reported: (asked: Promise<unknown>) => Promise<unknown>,
): AsyncGenerator<Uint8Array, void, undefined> {
  try {
    for (;;) {
      const bytes = await reported(thread.ask({ type: 'backup', backup, timeoutMs }, signal))
      if (bytes === undefined) return
      assertWanted({ signal }, 'backup()')
      yield bytes as Uint8Array
    }
  } finally {
    // The thread may have ended, and the backup with it.
    await thread.ask({ type: 'end-backup', backup }).catch(() => undefined)
  }
}
