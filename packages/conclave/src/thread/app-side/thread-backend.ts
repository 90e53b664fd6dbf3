/** The backend of a peer that runs in a worker thread. Forwards the application's calls, and relays the peer's events. */
import { CoordinationError, isError } from '@conclave/core/internal'
import type { Call, Zxid } from '@conclave/core'
import type { Stream } from '@conclave/net'
import type { Clock } from '@conclave/runtime'
import { warn } from '@conclave/runtime'
import { createEmitter } from '../../platform/emitter.ts'
import { peerChannel } from '../../platform/diagnostics.ts'
import { adviceOnFullHeap } from '../../platform/heap-capacity.ts'
import { dialLocalRelay } from '../../platform/relay-socket.ts'
import { onCancelled } from '../../platform/cancellation.ts'
import type { PeerOptions } from '../../options/options.ts'
import { healthOfEnded, type QueryResults, type Query } from '../../peer/monitoring/inspection.ts'
import { assertWanted } from '../../peer/backups.ts'
import type { CloseBudget } from '../../peer/close-budget.ts'
import { untilSessionsClose } from '../../peer/closing-sessions.ts'
import { closedError } from '../../peer/driver/failures.ts'
import type { BackupChunks, PeerBackend } from '../../peer/peer-backend.ts'
import type { PeerEvents, Role, Status } from '../../peer/api/peer.ts'
import type { Reconfigured, ReconfigureOptions } from '../../peer/api/reconfiguration.ts'
import type { ReadHost } from '../../session/local/host-reads.ts'
import type { SessionOpener } from '../../session/local/session-opening.ts'
import type { RenewedCertificates } from '../../options/tls-options.ts'
import { publishRelayed, wantedChannels } from '../messages/diagnostics-relay.ts'
import { isPackedError, unpackError, unpackOwnError } from '../messages/packed-errors.ts'
import type { PeerMessage, WorkerChannel } from './worker-channel.ts'
import { plainCopy, plainOptions } from './plain-copy.ts'
import { answerDiscovery } from './discovery-relay.ts'
import { answerPassword } from './password-relay.ts'
import { tellAtExit } from '../../stopping/process-exit.ts'
import { ThreadHost } from './thread-host.ts'

export class ThreadBackend implements PeerBackend {
  readonly closed: Promise<CoordinationError | undefined>
  readonly events: PeerBackend['events'] = createEmitter<PeerEvents>()
  readonly #options: PeerOptions
  readonly #thread: WorkerChannel
  readonly #host: ThreadHost
  readonly #forgetExit: () => void
  #backupCount = 0
  readonly #clock: Clock
  /** The last known status. It is final once the peer has closed or failed. */
  #status: Status
  /** The diagnostics channels that the peer's thread relays. */
  #channels = wantedChannels().join()
  /** Set when sessions get no more answers. The peer may still be closing its files. */
  #sessionsError: CoordinationError | undefined
  /** Set when the peer is closed or has failed. All calls throw this. */
  #finalError: CoordinationError | undefined
  #closing: Promise<void> | undefined
  #settleClosed: (error: CoordinationError | undefined) => void = () => undefined

  constructor(options: PeerOptions, thread: WorkerChannel, clock: Clock, status: Status) {
    this.#options = options
    this.#thread = thread
    this.#clock = clock
    this.#status = status
    this.closed = new Promise((resolve) => {
      this.#settleClosed = resolve
    })
    this.#host = new ThreadHost(thread, this.#clock, options.limits, () => this.#updateChannels())
    thread.listen(
      (message) => this.#onMessage(message),
      () => this.#host.afterTurn(),
    )
    this.#forgetExit = tellAtExit({
      dir: options.dir,
      tell: (close, untilMs) => {
        // Only the replicas of a shared storage gain from hearing of a crash.
        if (close !== undefined || options.archive !== null)
          thread.askNow({ type: 'exit', close }, untilMs)
      },
    })
  }

  get id(): number {
    return this.#options.id || this.#thread.sharedState.id
  }

  get role(): Role {
    return (this.#finalError ?? this.#sessionsError) === undefined
      ? this.#thread.sharedState.role
      : 'looking'
  }

  get lastApplied(): Zxid {
    // The zxid that the application sees in this turn of the event loop. The peer's thread may be ahead.
    return this.#thread.see()
  }

  get refusal(): CoordinationError | undefined {
    const closed = this.#closing === undefined ? undefined : closedError(this.id)
    return this.#finalError ?? this.#sessionsError ?? closed
  }

  get sessionOpener(): SessionOpener {
    return this.#host
  }

  get readHost(): ReadHost {
    return this.#host
  }

  async ready({ timeoutMs, signal }: Call): Promise<void> {
    await this.#thread.ask({ type: 'ready', timeoutMs }, signal)
  }

  status(): Status {
    if (this.#finalError !== undefined) return this.#status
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
    const { refusal } = this
    if (query.about === 'health' && refusal !== undefined) return healthOfEnded(refusal)
    if (query.about === 'status' && this.#finalError !== undefined) return this.#status
    return this.#thread.ask({ type: 'inspect', query })
  }

  async reconfigure(given: ReconfigureOptions): Promise<Reconfigured> {
    const options = plainOptions(given)
    return (await this.#thread.ask({ type: 'reconfigure', options }, given.signal)) as Reconfigured
  }

  announceStop(): void {
    // A thread that has ended has no vote to give.
    this.#thread.ask({ type: 'announceStop' }, undefined).catch(() => undefined)
  }

  async handOver(to: number | undefined, { timeoutMs, signal }: Call): Promise<void> {
    await this.#thread.ask({ type: 'handOver', to, timeoutMs }, signal)
  }

  async *backup({ signal, timeoutMs }: Call): BackupChunks {
    const backup = (this.#backupCount += 1)
    try {
      for (;;) {
        const bytes = await this.#thread.ask({ type: 'backup', backup, timeoutMs }, signal)
        if (bytes === undefined) return
        assertWanted({ signal }, 'backup()')
        yield bytes as Uint8Array
      }
    } finally {
      // The thread may have ended, and the backup with it.
      await this.#thread.ask({ type: 'end-backup', backup }).catch(() => undefined)
    }
  }

  dialRelay(signal: AbortSignal): Promise<Stream> {
    const { socketFailure } = this.#status
    if (socketFailure === undefined) return dialLocalRelay(this.#options.dir, signal)
    const message = `direct channels need the peer's socket, which cannot be created: ${socketFailure}; correct that, or open the peer with thread: 'inline'`
    return Promise.reject(new CoordinationError('UNIMPLEMENTED', message))
  }

  renewCertificates(renewed: RenewedCertificates): void {
    if (this.refusal !== undefined) throw this.refusal
    this.#thread.askNow({ type: 'renewCertificates', renewed: plainCopy(renewed) })
  }

  close(budget: CloseBudget): Promise<void> {
    this.#closing ??= this.#close(budget)
    return this.#closing
  }

  /** Reports that the peer's thread has ended unexpectedly. The process continues. */
  onCrashed(cause: unknown): void {
    if (this.#finalError !== undefined) return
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
    this.events.emit('failed', error, [])
  }

  async #close(budget: CloseBudget): Promise<void> {
    await this.#closeSessions(budget)
    const { signal, timeoutMs: withinMs, overtimeMs } = budget
    try {
      if (this.#finalError === undefined)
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
      const askStatus = (): Promise<Status> => this.inspect({ about: 'status' })
      void untilSessionsClose(closing, call, this.#clock, askStatus).then(() => {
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
          this.events.emit<keyof PeerEvents>(message.name, ...(values as never))
        })
        return
      }
      case 'diagnostics':
        return publishRelayed(message.channel, message.message)
      case 'discover':
        return answerDiscovery(this.#thread, this.#options)
      case 'ask-password':
        return answerPassword(this.#thread, this.#options, message)
      case 'warning':
        return warn(message.code, message.message)
      case 'sessions-gone':
        // Set this first: an application that loses a session may open another one at once.
        this.#sessionsError = unpackOwnError(message.error)
        return this.#host.end(this.#sessionsError, message.unsent)
      case 'closed': {
        const { reply } = message
        this.#status = message.status
        const error = reply.error === undefined ? undefined : unpackOwnError(reply.error)
        this.#end(error, error ?? closedError(this.id), message.isReusable)
        return
      }
      default:
        this.#host.onMessage(message)
    }
  }

  /** Ends the thread. Later calls throw `over`, and `closed` resolves with `error`. */
  #end(error: CoordinationError | undefined, over: CoordinationError, keepsThread = false): void {
    if (this.#finalError !== undefined) return
    this.#finalError = over
    this.#forgetExit()
    this.#host.end(this.#finalError, new Set())
    const settle = (): void => this.#settleClosed(error)
    this.#thread.end(over, keepsThread).then(settle, settle)
  }

  /** Tells the peer's thread which diagnostics channels have subscribers, if that has changed. */
  #updateChannels(): void {
    const channels = wantedChannels()
    if (channels.join() === this.#channels) return
    this.#channels = channels.join()
    this.#thread.send({ type: 'listen', channels })
  }
}
