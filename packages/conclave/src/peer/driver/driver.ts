/**
 * The driver: the main loop of a peer. The protocol lives in the *core*, a pure state machine without I/O. The driver
 * queues *events* (messages, requests, finished disk writes), and passes them to the core in one batch per turn of the
 * event loop, a *step*. The core returns *effects* (append to the log, send, reply), which the driver performs.
 *
 * Any error in here stops the peer, but not the process: the driver rejects the unanswered calls, leaves the data as it
 * is, and reports the failure. It never throws into the application, prints or exits.
 */
import {
  assert,
  CoordinationError,
  messageOf,
  type CallId,
  type Effect,
  type Event,
  type Limits,
  type PeerCore,
  type RecentChanges,
  type Replica,
  type SessionEvent,
  type SessionId,
  type Timing,
  type StorageTrouble,
} from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import type { Transport, TransportListener } from '@conclave/net'
import type { Log, LogListener, Snapshot } from '@conclave/storage'
import { sleptMs, type Clock } from '@conclave/runtime'
import type { SaveProgress, SaveRequest } from '@conclave/zookeeper'
import { ApplicationCallbacks } from '../../platform/application-callbacks.ts'
import { ReplicaState } from '../../session/local/applied-state.ts'
import type { ArchiveWork } from '../archive/archive-work.ts'
import { Alarm } from './alarm.ts'
import type { ClientSessions } from './client-sessions.ts'
import { storeChannel } from '../../platform/diagnostics.ts'
import type { DriverListener } from './driver-listener.ts'
import { EventLanes } from '../../platform/event-lanes.ts'
import { brokenPeer, neverForwarded, storageError } from './failures.ts'
import { FlightRecorder } from './flight-recorder.ts'
import type { FormationWork, Warn } from './formation-work.ts'
import type { GuestSessions } from './guest-sessions.ts'
import { Measurements } from './measurements.ts'
import { PeerReads } from './peer-reads.ts'
import { SaveRequests } from './save-requests.ts'
import { SessionRegistry } from './session-registry.ts'
import type { LocalSession } from '../../session/local/local-session.ts'
import type { SessionListener, SessionHost } from '../../session/local/session-host.ts'
import { LoopPulse } from '../../platform/loop-pulse.ts'
import { SnapshotRepair } from './snapshot-repair.ts'
import { SnapshotTransfers } from './snapshot-transfers.ts'
import { StoreWork } from './store-work.ts'
import { MemberVersions } from './member-versions.ts'

/** The core, and the parts on which the driver performs its effects. */
export interface DriverWorld {
  readonly core: PeerCore
  readonly log: Log
  readonly snapshot: Snapshot<Replica>
  /** `null` for a standalone peer. */
  readonly transport: Transport | null
  /** Performs the effects of a peer with discovery. */
  readonly form?: FormationWork
  /** Performs the effects of a peer with the option `backup`. */
  readonly archive?: Pick<ArchiveWork, 'perform' | 'close'> | undefined
  readonly warn?: Warn | undefined
}

export class Driver implements SessionHost {
  readonly clock: Clock
  readonly limits: Limits
  readonly #alarm: Alarm
  readonly #listener: DriverListener
  readonly #recorder = new FlightRecorder()
  readonly measured = new Measurements()
  readonly saves: SaveRequests = new SaveRequests(this, (event) => this.#enqueue(event))
  readonly reads: PeerReads = new PeerReads(this, (event) => this.#enqueue(event))
  #world: DriverWorld | undefined
  #snapshot: SnapshotRepair | undefined
  #storeWork: StoreWork | undefined
  #transfers: SnapshotTransfers | undefined
  #isStopped = false
  #earlyFailure: { readonly cause: unknown } | undefined
  /** Events for the next steps. */
  readonly events = new EventLanes()
  #isScheduled = false
  /** The wall clock minus the monotonic clock in the last step. A jump shows that the machine was suspended. */
  #wallAheadMs: number | undefined
  readonly #pulse: LoopPulse
  #lastCall: CallId = 0
  readonly state = new ReplicaState(this)
  /** The application's sessions, if this peer runs in a worker thread. */
  readonly #guests: GuestSessions | undefined
  readonly #sessions: SessionRegistry
  readonly #callbacks: ApplicationCallbacks
  #onHandedOver: (() => void) | undefined
  /** Called with the time of each step, for work that needs no timer of its own. */
  afterStep: ((nowMs: number) => void) | undefined

  constructor(
    clock: Clock,
    limits: Limits,
    timing: Timing,
    listener: DriverListener,
    guests?: GuestSessions,
  ) {
    this.clock = clock
    this.limits = limits
    this.#alarm = new Alarm(clock, timing, (dueMs) => this.#onAlarm(dueMs))
    this.#listener = listener
    this.#guests = guests
    this.#pulse = new LoopPulse(clock.nowMs())
    this.#sessions = new SessionRegistry(this, guests)
    this.#callbacks = new ApplicationCallbacks((callback) => clock.soon(callback))
  }

  get clients(): ClientSessions {
    return this.#sessions.clients
  }

  /** Turns the log's callbacks into events. The log may call it before `start()`. */
  readonly logListener: LogListener = {
    onSynced: (seq) => {
      if (storeChannel.hasSubscribers) storeChannel.publish({ type: 'synced', seq })
      this.measured.onSynced(seq, this.clock)
      this.#enqueue({ type: 'log-synced', seq })
    },
    onFailed: (error) => this.fail(storageError('the log', error)),
    onPurged: (failure) => {
      const reason = failure === null ? undefined : messageOf(failure)
      if (reason !== undefined) storeChannel.publish({ type: 'purge-failed', reason })
      this.#listener.onPurged(reason)
    },
    onThreadMissing: (reason) => storeChannel.publish({ type: 'log-thread-missing', reason }),
  }

  readonly #versions = new MemberVersions()

  /** Turns the transport's callbacks into events. The transport may call it before `start()`. */
  readonly transportListener: TransportListener = {
    onLinkUp: (peer, { directoryId, protocolVersion, isIndirect = false }) => {
      this.#versions.onLinkUp(peer, protocolVersion)
      this.#listener.onLink(peer, isIndirect ? 'database' : 'direct')
      this.#enqueue({ type: 'link-up', peer, directoryId, isIndirect })
    },
    onLinkDown: (peer, reason) => {
      this.#listener.onLink(peer, null)
      this.#enqueue({ type: 'link-down', peer, reason })
    },
    onMessages: (from, messages) => {
      for (const message of messages) {
        if (message.type === 'report') this.#listener.onReport(from, message)
        else this.#enqueue({ type: 'message-received', from, message })
      }
    },
    onRefused: (refusal) => this.#listener.onRefused(refusal),
    onAnnounced: (announcement) => this.#enqueue({ type: 'announced', announcement }),
  }

  /** Starts the loop. The first step runs in the next turn. */
  start(world: DriverWorld): void {
    this.#world = world
    const { clock, measured } = this
    const onEvent = (event: Event): void => this.#enqueue(event)
    const onFailed = (cause: unknown): void => this.fail(cause)
    const snapshot = (this.#snapshot = new SnapshotRepair(world.snapshot, onEvent, world.warn))
    this.#storeWork = new StoreWork({
      log: world.log,
      snapshot,
      clock,
      measured,
      onEvent,
      onFailed,
    })
    const current = (): Replica | undefined => (this.#isStopped ? undefined : this.replica)
    this.#transfers = new SnapshotTransfers(snapshot, onEvent, onFailed, current)
    this.#schedule()
    const early = this.#earlyFailure
    if (early !== undefined) this.clock.soon(() => this.fail(early.cause))
  }

  /** Reports the size so far of a snapshot that is being loaded. Does nothing before `start()`. */
  onStoreProgress(treeBytes: number): void {
    this.#transfers?.onLoading(treeBytes)
    if (this.#world !== undefined) this.#enqueue({ type: 'store-progressed' })
  }

  get core(): PeerCore {
    return this.#started().core
  }

  /** The snapshot, for backups. */
  get snapshot(): Pick<SnapshotRepair, 'openReader' | 'failure'> {
    assert(this.#snapshot !== undefined, 'the driver is started')
    return this.#snapshot
  }

  get replica(): Replica {
    return this.core.replica
  }

  get recent(): RecentChanges {
    return this.core.recent
  }

  isCurrent(path?: string): boolean {
    return this.reads.isCurrent(path)
  }

  nextCall(): CallId {
    return (this.#lastCall += 1)
  }

  submit(event: SessionEvent): void {
    this.#enqueue(event, 'session')
  }

  deadlineMs(session: SessionId): number {
    const deadlineMs = this.#world?.core.sessionDeadlineMs(session) ?? -Infinity
    return deadlineMs - sleptMs(this.clock, this.#wallAheadMs)
  }

  save(request: SaveRequest): Promise<SaveProgress | null> {
    return this.saves.ask(request)
  }

  stalledMs(): number {
    return this.#pulse.stalledMs(this.clock.nowMs())
  }

  awaitApplied(session: SessionListener): void {
    this.#sessions.awaitApplied(session)
  }

  afterDelivery(callback: () => void): void {
    this.#callbacks.run(callback)
  }

  requestSession(timeoutMs: number, password: Uint8Array, call: Call): Promise<LocalSession> {
    return this.#sessions.ask(timeoutMs, password, call)
  }

  /** Opens a read-only session, which only this peer knows. */
  openReadOnlySession(): LocalSession {
    return this.#sessions.openReadOnly()
  }

  /** The application's sessions on this peer. */
  get sessions(): readonly LocalSession[] {
    return this.#sessions.all()
  }

  /** Asks the core to hand the leadership over to another peer, or to write a checkpoint. */
  request(
    event: Extract<
      Event,
      { type: 'hand-over-requested' | 'checkpoint-requested' | 'stop-announced' }
    >,
  ): void {
    this.#enqueue(event, 'session')
  }

  /**
   * Starts the graceful shutdown, and resolves once the core has handed over its duties. `stays` is true if another
   * process will reopen this peer, which then remains a member. See the event `close-requested`.
   */
  handOver(stays: boolean, withinMs: number, overtimeMs: number): Promise<void> {
    if (this.#isStopped) return Promise.resolve()
    return new Promise((resolve) => {
      // A corrupt snapshot can be rebuilt only while the tree is there.
      this.#snapshot?.retryNow()
      this.#onHandedOver = () => resolve(this.#snapshot?.rebuilding)
      this.#enqueue({ type: 'close-requested', stays, withinMs, overtimeMs }, 'session')
    })
  }

  /** Tells the other peers that this process ends without `close()`. */
  announceExit(): void {
    this.#enqueue({ type: 'process-exiting' })
  }

  /** Ends the loop and rejects the unanswered calls with `error`. The caller closes store and transport. */
  stop(error: CoordinationError): void {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#alarm.stop()
    this.reads.stop()
    this.#snapshot?.stop(error)
    const unsent = neverForwarded(this.#world?.core, this.events.calls, error)
    this.events.clear()
    this.#sessions.endAll(error, unsent)
    this.#guests?.onGone(error, unsent)
    this.saves.stop()
    this.#onHandedOver?.()
  }

  get commonVersion(): number {
    return this.#versions.commonIn(this.core.configuration)
  }

  get storageTrouble(): StorageTrouble | undefined {
    return this.#isStopped ? undefined : this.core.storageTrouble
  }

  /** Stops the peer permanently, leaves its data as it is, and reports the failure. */
  fail(cause: unknown): void {
    if (this.#isStopped) return
    if (this.#world === undefined) {
      // The disk can fail while the peer is still opening. `start()` reports that.
      this.#earlyFailure ??= { cause }
      return
    }
    const error = cause instanceof CoordinationError ? cause : brokenPeer(cause)
    this.stop(
      new CoordinationError('PEER_FAILED', `the peer has failed and stopped: ${error.message}`, {
        outcome: 'unknown',
        cause: error,
      }),
    )
    this.#listener.onFailed(error, this.#recorder.lines())
  }

  /** Ends the transfers of snapshots, and those of the archive. The caller closes everything else. Never rejects. */
  async release(): Promise<void> {
    await Promise.all([this.#transfers?.closeAll(), this.#world?.archive?.close()])
  }

  #started(): DriverWorld {
    if (this.#world === undefined) throw new Error('the driver is not started')
    return this.#world
  }

  #enqueue(event: Event, from: 'world' | 'session' = 'world'): void {
    if (this.#isStopped) return
    this.events.add(event, from)
    if (this.#world !== undefined) this.#schedule()
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.clock.soon(() => {
      this.#isScheduled = false
      this.#turn()
    })
  }

  #onAlarm(dueMs: number): void {
    this.measured.onTick(dueMs, this.clock)
    // Schedule the step, so that messages which arrived during a stall of the event loop are read first.
    this.#schedule()
  }

  /** Runs one step. Callbacks of the application wait until it is complete. */
  #turn(): void {
    if (this.#isStopped) return
    this.#callbacks.hold()
    try {
      this.#step()
    } catch (error) {
      this.fail(error)
    }
    this.#callbacks.release()
  }

  #step(): void {
    const { core } = this.#started()
    const nowMs = this.clock.nowMs()
    const wallMs = this.clock.wallMs()
    const appAliveMs = this.#guests?.aliveMs(nowMs) ?? nowMs
    const { dueMs } = this.#alarm
    const tick: Event = {
      type: 'tick',
      nowMs,
      wallMs,
      appAliveMs,
      dueMs,
      skippedMs: this.clock.skippedMs,
    }
    // Check the session deadlines before the step can extend them, so that a session notices a lapse (S8).
    this.#sessions.onTime()
    this.#guests?.onTime(nowMs, wallMs)
    const hasSlept = sleptMs(this.clock, this.#wallAheadMs) > 0
    this.#wallAheadMs = wallMs - nowMs
    this.#pulse.beat(nowMs)
    if (hasSlept) {
      // The machine was suspended. Pass only the tick, so that the core shortens the session deadlines, and check those
      // again. Other events wait for the next turn: in its second step after a pause, the core decides which peers were
      // silent, and all pending messages must have been read by then.
      const effects = core.step([tick])
      this.#recorder.record(nowMs, [tick], effects)
      this.#perform(effects)
      this.#sessions.onTimeMoved()
      this.#schedule()
      return
    }

    const events = this.events.take(tick)
    if (!this.events.isEmpty) this.#schedule()

    const effects = core.step(events)
    this.#recorder.record(nowMs, events, effects)
    this.#perform(effects)
    this.#sessions.onApplied(core.replica.lastApplied)
    this.measured.onApplied(core.replica.lastApplied, this.clock)
    this.#listener.onStepped(core.replica)
    this.afterStep?.(nowMs)
    // Set the timer for the core's next deadline. Sample the application's event loop delay only if the timer moved.
    if (this.#isStopped || !this.#alarm.set(nowMs, core.restsUntilMs)) return
    this.measured.longestLoopDelay.add(this.#guests?.stalledMs(nowMs) ?? 0, nowMs)
  }

  /**
   * Performs a step's effects. Replies go first, so that an application in another thread need not wait for the I/O.
   */
  #perform(effects: readonly Effect[]): void {
    this.#guests?.onStepped()
    // A step can open a session and already deliver to it.
    for (const effect of effects)
      if (effect.type === 'open-session') this.#sessions.onOpened(effect)
    for (const effect of effects)
      if (effect.type === 'deliver') this.#sessions.deliver(effect.to, effect.items)
    this.#guests?.onDelivered(this.replica)
    for (const effect of effects) {
      this.#performOne(effect)
      if (this.#isStopped) return
    }
  }

  #performOne(effect: Effect): void {
    const { transport, form, archive } = this.#started()
    const store = this.#storeWork
    const transfers = this.#transfers
    switch (effect.type) {
      case 'append-log':
        return store?.append(effect.seq, effect.records)
      case 'purge-log':
        return store?.purge(effect.upTo)
      case 'read-log':
        return store?.readLog(effect)
      case 'write-checkpoint':
        return store?.writeCheckpoint(effect.checkpoint)
      case 'open-snapshot':
        return transfers?.open(effect.transfer)
      case 'read-snapshot':
        return transfers?.read(effect.transfer)
      case 'write-snapshot':
        return transfers?.write(effect.transfer, effect.number, effect.bytes, effect.last)
      case 'close-snapshot':
        return transfers?.close(effect.transfer)
      case 'read-head':
      case 'write-head':
      case 'upload-snapshot':
      case 'upload-log':
      case 'append-pages':
      case 'check-chain':
      case 'prepare-restore':
        return void archive?.perform(effect).then((event) => this.#enqueue(event))
      case 'send':
        return transport?.send(effect.to, effect.messages)
      case 'disconnect':
        return transport?.disconnect(effect.peer, effect.reason)
      case 'saved':
        return this.saves.onSaved(effect.upTo)
      case 'deliver':
      case 'open-session':
        return
      case 'fail-session':
        this.#sessions.onFailed(effect)
        return
      case 'report':
        this.#listener.onStatus(effect.status)
        return
      case 'step-again':
        this.#schedule()
        return
      case 'finish-close':
        this.#onHandedOver?.()
        return
      case 'fail':
        this.fail(new CoordinationError(effect.code, effect.detail, { outcome: 'unknown' }))
        return
      default:
        form?.(effect).then(
          (event) => event !== null && this.#enqueue(event),
          (error: unknown) => this.fail(error),
        )
    }
  }
}
