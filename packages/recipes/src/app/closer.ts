/**
 * Announces a shutdown, and decides which options it gets when `close()` is called several times, after a stop
 * signal, or by a framework. shutdown.ts has the steps.
 */
import {
  callKeys,
  checkCallOptions,
  defaultGraceMs,
  defaultWorkMs,
  durationOption,
  keepVoteMs,
} from '@conclave/runtime'
import { after } from '../support/abort-signals.ts'
import type { ReconnectingSession } from './reconnecting-session.ts'
import {
  finishRuns,
  shutDown,
  type CloseOptions,
  type DrainStep,
  type OwnedPeer,
} from './shutdown.ts'

/** What a stop signal means for the app's shutdown. */
export interface StopSignal {
  readonly limits: CloseOptions
  /** True for Ctrl-C, which has no grace period by default. */
  readonly isInterrupt: boolean
  /** Returns the drain step, and begins it at the first call. */
  readonly drain: () => DrainStep
}

export class Closer {
  /** Called whenever a shutdown has ended. */
  onClosed: (() => void) | undefined
  readonly #app: ReconnectingSession
  readonly #owned: OwnedPeer | undefined
  #stopSignal: StopSignal | undefined
  /** The limits of a framework's adapter, once that framework shuts down. */
  #hostLimits: CloseOptions | undefined
  #drain: DrainStep | undefined
  /** Without a peer, each call has its own shutdown. The first one since the signal, and the one with the defaults. */
  #firstSinceSignal: Promise<void> | undefined
  #withDefaults: Promise<void> | undefined
  #firstOptions: CloseOptions | undefined
  #withPeer: Promise<void> | undefined
  #isVotingLimited = false

  constructor(app: ReconnectingSession, owned: OwnedPeer | undefined) {
    this.#app = app
    this.#owned = owned
  }

  /** The names of the calls and runs that a shutdown waits for. */
  get awaited(): string[] {
    const { invocations, grace, isClosing } = this.#app
    const running = invocations.filter(({ kind }) => isClosing || kind !== 'lasting')
    return [...running.map(({ name }) => name), ...grace.runs.values()]
  }

  /** Starts the grace period, aborts `shutdownSignal`, and closes nothing. Listeners run at once, and may call `close()`. */
  begin(): void {
    this.#app.grace.begin()
    this.#limitVoting(this.#owned)
    this.#app.interruptions.announce()
  }

  /** Notes a stop signal. It changes nothing yet, so that the application's own listeners can still use the app. */
  onStopSignal(stopSignal: StopSignal): void {
    this.#stopSignal = stopSignal
  }

  /** Begins the shutdown with the drain step of the stop signal. */
  beginDrain(): void {
    this.#drain = this.#stopSignal?.drain()
    this.begin()
  }

  /** Begins the shutdown because a framework does. Its limits become the defaults of `close()`. */
  beginWithHost(limits: CloseOptions): void {
    this.#hostLimits = limits
    this.begin()
  }

  /** Waits for the runs of jobs, so that a framework closes their database only afterwards. */
  async finishRuns(): Promise<void> {
    if (this.#app.grace.runs.size === 0) return
    this.#drain?.extend()
    await finishRuns(this.#app, this.#limitsOf({}).graceMs ?? 0)
  }

  /** Calls `listener` with the name of each call that is refused from now on, because the app has begun to close. */
  watchRefusals(listener: (name: string) => void): void {
    this.#app.onRefused = listener
  }

  /** Ends the drain step, if there is one. */
  endDrain(): void {
    this.#drain?.end()
  }

  /** Implements `App.close`. */
  close(given: CloseOptions): Promise<void> {
    const { signal, graceMs, timeoutMs }: CloseOptions = checkCallOptions(given, [
      ...callKeys,
      'graceMs',
    ])
    if (graceMs !== undefined) durationOption(graceMs, 'graceMs')
    this.#drain = this.#stopSignal?.drain()
    if (this.#drain?.endsAtClose === true) this.#drain.end()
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
    return shutDown(this.#app, options, peer, this.#drain).finally(this.onClosed)
  }
}
