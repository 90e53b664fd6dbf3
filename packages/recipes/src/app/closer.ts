/**
 * Announces a shutdown, and decides which options it gets when `close()` is called several times, or after a stop
 * signal. shutdown.ts has the steps.
 */
import { callKeys, checkCallOptions, defaultWorkMs, durationOption } from '@conclave/runtime'
import type { ReconnectingSession } from './reconnecting-session.ts'
import { shutDown, type CloseOptions, type DrainStep, type OwnedPeer } from './shutdown.ts'

export class Closer {
  /** Called whenever a shutdown has ended. */
  onClosed: (() => void) | undefined
  readonly #app: ReconnectingSession
  readonly #owned: OwnedPeer | undefined
  /** The limits of `closeOnSignals`, from the stop signal on. */
  #defaults: CloseOptions | undefined
  #drain: DrainStep | undefined
  /** Without a peer, each call has its own shutdown. The first one since the signal, and the one with the defaults. */
  #firstSinceSignal: Promise<void> | undefined
  #withDefaults: Promise<void> | undefined
  #firstOptions: CloseOptions | undefined
  #withPeer: Promise<void> | undefined

  constructor(app: ReconnectingSession, owned: OwnedPeer | undefined) {
    this.#app = app
    this.#owned = owned
  }

  /** Aborts `shutdownSignal`, and closes nothing. Its listeners run at once, and may call `close()`. */
  announce(): void {
    this.#app.interruptions.announce()
  }

  /** Notes a stop signal. It closes nothing yet, so that the application's own listeners can still use the app. */
  onStopSignal(defaults: CloseOptions, drain: DrainStep | undefined): void {
    this.#defaults = defaults
    this.#drain = drain
    if (drain !== undefined) this.#app.grace.begin()
    this.announce()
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
    if (this.#drain?.endsAtClose === true) this.#drain.end()
    const defaults = this.#defaults
    if (this.#owned !== undefined) {
      return this.closeWith(this.#owned, {
        signal,
        graceMs: graceMs ?? defaults?.graceMs,
        timeoutMs: timeoutMs ?? defaults?.timeoutMs,
      })
    }
    if (defaults === undefined) return this.#closeAlone(given)
    if (Object.keys(given).length > 0) {
      const closed = this.#closeAlone(given)
      this.#firstSinceSignal ??= closed
      return closed
    }
    // A shutdown without `graceMs` would end the grace period that a listener has asked for, so wait for that one.
    const close = (): Promise<void> => this.#closeAlone(defaults)
    return (this.#withDefaults ??= this.#firstSinceSignal?.then(close, close) ?? close())
  }

  /** Closes the app and this peer under one deadline. Only the options of the first call count. */
  closeWith(peer: OwnedPeer, options: CloseOptions): Promise<void> {
    this.#firstOptions ??= options
    this.announce()
    return (this.#withPeer ??= this.#shutDown(this.#firstOptions, peer))
  }

  #closeAlone(given: CloseOptions): Promise<void> {
    this.announce()
    const { signal, graceMs } = given
    // An explicit `undefined` means no limit.
    const timeoutMs = given.timeoutMs ?? ('timeoutMs' in given ? undefined : defaultWorkMs)
    return this.#shutDown({ signal, graceMs, timeoutMs })
  }

  #shutDown(options: CloseOptions, peer?: OwnedPeer): Promise<void> {
    return shutDown(this.#app, options, peer, this.#drain).finally(this.onClosed)
  }
}
