/**
 * Hosts the application's sessions if the peer runs in another thread. Sends their events to the peer's
 * thread, and hands that thread's messages to the sessions.
 */
import type {
  CallId,
  Limits,
  SessionEvent,
  SessionId,
  Zxid,
  StorageTrouble,
} from '@conclave/core/internal'
import type { Call, CoordinationError } from '@conclave/core'
import { shareWakeUp, sleptMs, type Clock } from '@conclave/runtime'
import type { SaveProgress, SaveRequest } from '@conclave/zookeeper'
import { ApplicationCallbacks } from '../../platform/application-callbacks.ts'
import type { AppliedState } from '../../session/local/applied-state.ts'
import { SessionRegistry } from '../../peer/driver/session-registry.ts'
import type { LocalSession } from '../../session/local/local-session.ts'
import { LoopPulse } from '../../platform/loop-pulse.ts'
import type { SessionListener, SessionHost } from '../../session/local/session-host.ts'
import type { UnseenEvents } from '../../session/session-life.ts'
import { pulseMs, SharedSessionState } from '../messages/shared-state.ts'
import { costOf } from '../messages/messages.ts'
import type { PeerMessage, WorkerChannel } from './worker-channel.ts'
import { ThreadState } from './thread-state.ts'
import { endingIn } from '../../session/local/ending.ts'

export class ThreadHost implements SessionHost {
  readonly limits: Limits
  readonly clock: Clock
  readonly state: AppliedState
  storageTrouble: StorageTrouble | undefined
  commonVersion: number | undefined
  readonly #thread: WorkerChannel
  readonly #sessions: SessionRegistry
  readonly #sharedStates = new Map<SessionId, SharedSessionState>()
  readonly #pulse: LoopPulse
  readonly #onBeat: () => void
  #cancelPulse: (() => void) | undefined
  #lastCall: CallId = 0
  readonly #callbacks: ApplicationCallbacks
  #isOver = false

  /** `onBeat` is called about ten times a second. */
  constructor(thread: WorkerChannel, clock: Clock, limits: Limits, onBeat: () => void) {
    this.limits = limits
    this.clock = clock
    this.state = new ThreadState(thread, clock)
    this.#thread = thread
    this.#onBeat = onBeat
    this.#callbacks = new ApplicationCallbacks((callback) => clock.soon(callback))
    this.#pulse = new LoopPulse(clock.nowMs())
    // Read-only sessions get odd ids in this thread, and even ones in the peer's thread.
    this.#sessions = new SessionRegistry(this, undefined, 'odd')
    this.#beat()
  }

  get sessions(): readonly LocalSession[] {
    return this.#sessions.all()
  }

  isCurrent(path?: string): boolean {
    const { sharedState } = this.#thread
    return !this.#isOver && sharedState.lease.neededFor(path, this.clock) <= sharedState.lastApplied
  }

  nextCall(): CallId {
    return (this.#lastCall += 1)
  }

  submit(event: SessionEvent): void {
    if (!this.#isOver) this.#thread.send({ type: 'submit', event })
  }

  /** Returns the end of the session's lease. Read-only sessions have negative ids, and never expire. */
  deadlineMs(session: SessionId): number {
    const { sharedState } = this.#thread
    const deadlineMs =
      this.#sharedStates.get(session)?.deadlineMs ?? (session < 0 ? Infinity : -Infinity)
    // The monotonic clock stops while the machine is suspended, but the lease keeps running out.
    return deadlineMs - sleptMs(this.clock, sharedState.wallAheadMs)
  }

  /** Returns what shared memory says about the session, which can be ahead of the messages read so far. */
  unseen(session: SessionId): UnseenEvents {
    return this.#sharedStates.get(session) ?? { lapseCount: 0, hasEnded: false }
  }

  save(request: SaveRequest): Promise<SaveProgress | null> {
    return this.#thread.ask({ type: 'save', ...request }) as Promise<SaveProgress | null>
  }

  stalledMs(): number {
    return this.#pulse.stalledMs(this.clock.nowMs())
  }

  awaitApplied(session: SessionListener, zxid: Zxid): void {
    this.#sessions.awaitApplied(session)
    this.#thread.send({ type: 'await-applied', zxid })
  }

  afterDelivery(callback: () => void): void {
    this.#callbacks.run(callback)
  }

  requestSession(timeoutMs: number, password: Uint8Array, call: Call): Promise<LocalSession> {
    return this.#sessions.ask(timeoutMs, password, call)
  }

  openReadOnlySession(): LocalSession {
    return this.#sessions.openReadOnly()
  }

  /** Hands a message of the peer's thread to the sessions. Callbacks wait for `afterTurn()`. */
  onMessage(message: PeerMessage): void {
    this.#callbacks.hold()
    switch (message.type) {
      case 'session-opened':
        this.#sharedStates.set(message.effect.session, new SharedSessionState(message.sharedState))
        this.#sessions.onOpened(message.effect)
        break
      case 'session-failed':
        this.#sessions.onFailed(message.effect)
        break
      case 'deliver':
        this.#deliver(message)
        break
      case 'storage-trouble':
        this.storageTrouble = message.trouble
        break
      case 'common-version':
        this.commonVersion = message.version
        break
      case 'lapsed':
        this.#sessions.onTimeMoved()
        break
      case 'applied':
        this.#sessions.onApplied(message.zxid)
        break
      default:
        break
    }
  }

  /** Runs the callbacks that have waited. */
  afterTurn(): void {
    this.#callbacks.release()
  }

  /**
   * Ends all sessions, because the peer gives no more answers. `unsent` calls never left the peer, so they were not
   * applied.
   */
  end(error: CoordinationError, unsent: ReadonlySet<CallId>): void {
    if (this.#isOver) return
    this.#isOver = true
    this.storageTrouble = undefined
    this.#cancelPulse?.()
    this.#sessions.endAll(error, unsent)
    this.#sharedStates.clear()
  }

  #deliver({ to, items }: PeerMessage & { readonly type: 'deliver' }): void {
    // Report the size of the received watch events: the peer's thread limits the unread bytes.
    let cost = 0
    for (const item of items) if (item.type === 'watch-event') cost += costOf(item.event)
    if (cost > 0) this.#thread.sharedState.noteTaken(cost)
    this.#sessions.deliver(to, items)
    if (endingIn(items) !== undefined) this.#sharedStates.delete(to)
  }

  /** Tells the peer's thread that the application's event loop runs, which keeps the sessions alive. */
  #beat(): void {
    const nowMs = this.clock.nowMs()
    this.#pulse.beat(nowMs)
    this.#thread.sharedState.appSeenMs = nowMs
    this.#sessions.onTime()
    this.#onBeat()
    shareWakeUp()
    this.#cancelPulse = this.clock.after(pulseMs, () => this.#beat())
  }
}
