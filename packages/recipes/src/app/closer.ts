/**
 * Announces a shutdown, and decides which options it gets when `close()` is called several times, after a stop
 * signal, or by a framework. shutdown.ts has the steps.
 */
import {
  briefStepMs,
  callKeys,
  checkCallOptions,
  defaultGraceMs,
  defaultWorkMs,
  durationOption,
  keepVoteMs,
  planShutdown,
  retireMs,
} from '@conclave/runtime'
import { after } from '../support/abort-signals.ts'
import { localMsOf } from '../support/clock.ts'
import type { ReconnectingSession } from './reconnecting-session.ts'
import {
  cannotFinish,
  finishRuns,
  resolves,
  shutDown,
  type CloseOptions,
  type DrainStep,
  type OwnedPeer,
} from './shutdown.ts'
import type { StopNotice } from './stopping-clients.ts'

/** What a stop signal means for the app's shutdown. */
export interface StopSignal {
  readonly limits: CloseOptions
  /** True for Ctrl-C, which has no grace period by default. */
  readonly isInterrupt: boolean
  /** Returns the first step of the close, and begins it at the first call. */
  readonly beginClose: () => DrainStep
  /** Stops waiting for the application's function `drain`. */
  readonly endDrain: () => void
}

/** @internal The callback to which the calling code belongs. */
export interface Caller {
  /** True for the run of a job, and for a `once`. */
  readonly isJob: boolean
  readonly isRunning: () => boolean
}

export class Closer {
  /** Called whenever a shutdown has ended. */
  readonly onClosed: (() => unknown)[] = []
  readonly #app: ReconnectingSession
  readonly #owned: OwnedPeer | undefined
  readonly #leaveGroup: () => Promise<void>
  /** Set for a client. */
  readonly #notice: StopNotice | undefined
  #stopSignal: StopSignal | undefined
  /** The limits of a framework's adapter, once that framework shuts down. */
  #hostLimits: CloseOptions | undefined
  /** The `graceMs` of the `close()` that is under way. */
  #closeGraceMs: number | undefined
  /** Without a peer, each call has its own shutdown. The first one since the signal, and the one with the defaults. */
  #firstSinceSignal: Promise<void> | undefined
  #withDefaults: Promise<void> | undefined
  #firstOptions: CloseOptions | undefined
  #withPeer: Promise<void> | undefined
  #isVotingLimited = false

  constructor(
    app: ReconnectingSession,
    owned: OwnedPeer | undefined,
    leaveGroup: () => Promise<void>,
    notice: StopNotice | undefined,
  ) {
    this.#notice = notice
    this.#app = app
    this.#leaveGroup = leaveGroup
    this.#owned = owned
  }

  /** The names of the calls and runs that a shutdown waits for. */
  get awaited(): string[] {
    const { invocations, grace, isClosing } = this.#app
    const running = invocations.filter(({ kind }) => isClosing || kind !== 'lasting')
    return [...running.map(({ name }) => name), ...grace.runs.values()]
  }

  /** The names of the running callbacks and runs, without handles. */
  get running(): string[] {
    return [...this.#app.callbacks, ...this.#app.grace.runs.values()]
  }

  /** The id of the session, if closing it would free nothing that a callback or a handle holds. */
  get idleSessionId(): string | undefined {
    return this.#app.invocations.length === 0 ? this.#app.currentSession?.id : undefined
  }

  get hasStopSignal(): boolean {
    return this.#stopSignal !== undefined
  }

  get caller(): Caller | undefined {
    const binding = this.#app.bindings.current()
    return binding && { isJob: this.#app.interruptions.isInJob, isRunning: () => binding.isRunning }
  }

  /** Starts the grace period, aborts `shutdownSignal`, and closes nothing. Listeners run at once, and may call `close()`. */
  begin(): void {
    this.#app.grace.begin()
    this.#notice?.post()
    this.#limitVoting(this.#owned)
    this.#app.interruptions.announce()
  }

  /** Notes a stop signal, and leaves the group. Resolves when others can know that, or after a second. */
  async onStopSignal(stopSignal: StopSignal): Promise<void> {
    this.#stopSignal = stopSignal
    // First, because a replica waits only for a member or a notice.
    this.#notice?.post()
    await resolves(this.#app, this.#leaveGroup(), { timeoutMs: briefStepMs })
  }

  /**
   * Resolves when the runs and calls in progress have ended, or with the grace period. A `close()` can change that.
   * Handles count for only 5 s.
   */
  earlierWorkEnded(): Promise<void> {
    const app = this.#app
    return app.grace.earlierEnded(() => {
      const limits = this.#limitsOf({ graceMs: this.#closeGraceMs })
      const { grace } = planShutdown(limits, { startMs: app.grace.begin(), peer: this.#owned })
      return app.isClosing || localMsOf(app.clock) >= grace || cannotFinish(app)
    })
  }

  /** Stops the runs, leaders and partitions for good, and waits some seconds for their callbacks. The app stays open. */
  async retire(): Promise<void> {
    await resolves(this.#app, this.#app.retire(), { timeoutMs: retireMs })
    if (this.#notice !== undefined)
      await resolves(this.#app, this.#notice.withdraw(), { timeoutMs: briefStepMs })
  }

  /** Begins the shutdown because a framework does. Its limits become the defaults of `close()`. */
  beginWithHost(limits: CloseOptions): void {
    this.#hostLimits = limits
    this.begin()
  }

  /** Waits for the runs of jobs, so that a framework closes their database only afterwards. */
  async finishRuns(): Promise<void> {
    if (this.#app.grace.runs.size === 0) return
    await finishRuns(this.#app, this.#limitsOf({}).graceMs ?? 0)
  }

  /** Notes that a framework has drained. A `drain` function that closes the framework is waiting for the app's close. */
  endDrain(): void {
    this.#stopSignal?.endDrain()
  }

  /** Implements `App.close`. */
  close(given: CloseOptions): Promise<void> {
    const { signal, graceMs, timeoutMs }: CloseOptions = checkCallOptions(given, [
      ...callKeys,
      'graceMs',
    ])
    if (graceMs !== undefined) durationOption(graceMs, 'graceMs')
    if (this.#owned !== undefined)
      return this.closeWith(this.#owned, { signal, graceMs, timeoutMs })
    if ((this.#stopSignal ?? this.#hostLimits) === undefined) return this.#closeAlone(given)
    if (Object.keys(given).length > 0) {
      const closed = this.#closeAlone(given)
      this.#firstSinceSignal ??= closed
      return closed
    }
    // A shutdown without `graceMs` would end the grace period that a listener has asked for, so wait for that one.
    const close = (): Promise<void> => this.#closeAlone(this.#limitsOf({}))
    return (this.#withDefaults ??= this.#firstSinceSignal?.then(close, close) ?? close())
  }

  /** Closes the app and this peer under one deadline. Only the options of the first call count. */
  closeWith(peer: OwnedPeer, options: CloseOptions): Promise<void> {
    this.#firstOptions ??= this.#limitsOf(options)
    this.#limitVoting(peer)
    this.#app.interruptions.announce()
    return (this.#withPeer ??= this.#shutDown(this.#firstOptions, peer))
  }

  /** Lets the peer hand over its vote if the app's work has not ended soon. */
  #limitVoting(peer: OwnedPeer | undefined): void {
    if (peer?.announceStop === undefined || this.#isVotingLimited) return
    this.#isVotingLimited = true
    after(this.#app.clock, keepVoteMs, this.#app.drained, peer.announceStop)
  }

  /** Adds the defaults that a stop signal or a framework has set. */
  #limitsOf({ signal, ...given }: CloseOptions): CloseOptions {
    const [stop, host] = [this.#stopSignal, this.#hostLimits]
    const timeoutMs = given.timeoutMs ?? host?.timeoutMs ?? stop?.limits.timeoutMs
    const isDeploy = stop === undefined ? host !== undefined : !stop.isInterrupt
    const graceMs =
      given.graceMs ??
      host?.graceMs ??
      stop?.limits.graceMs ??
      (isDeploy ? defaultGraceMs(timeoutMs) : 0)
    return { signal, graceMs, ...(timeoutMs !== undefined && { timeoutMs }) }
  }

  #closeAlone(given: CloseOptions): Promise<void> {
    this.#app.interruptions.announce()
    const { signal, graceMs } = given
    // An explicit `undefined` means no limit.
    const timeoutMs = given.timeoutMs ?? ('timeoutMs' in given ? undefined : defaultWorkMs)
    return this.#shutDown({ signal, graceMs, timeoutMs })
  }

  #shutDown(options: CloseOptions, peer?: OwnedPeer): Promise<void> {
    this.#closeGraceMs = options.graceMs ?? 0
    return shutDown(this.#app, options, peer, this.#stopSignal?.beginClose()).finally(() => {
      for (const callback of this.onClosed) callback()
    })
  }
}
