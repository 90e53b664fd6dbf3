/**
 * The option `closeOnSignals`, and an app's registration for stop signals, from the call of `join` until it has closed.
 * app-shutdown.ts has the app's steps, and stop-signals.ts what concerns the whole process.
 */
import { systemClock, type App, type Clock, type CloseOptions } from '@conclave/recipes'
import {
  badOption,
  checkCall,
  durationOption,
  flagOption,
  isRecord,
  machineClock,
  refuseUnknownKeys,
  requireBag,
} from '@conclave/runtime'
import { AppShutdown, type ShutdownSettings } from './app-shutdown.ts'
import { isInterrupt } from './interrupt.ts'
import { HttpServers } from './http-servers.ts'
import { reportWaits } from './stop-report.ts'
import { onStopSignal, type StoppingApp } from './stop-signals.ts'

/** The option `closeOnSignals` as an object. */
export interface CloseOnSignalsOptions {
  /**
   * Runs at the signal, while locks, sessions and limiters still work: `() => server.close()`. The app closes only when the
   * promise that it returns has settled, and the HTTP servers that it has closed are idle. If nobody else listens for the
   * signal, the process then exits with 0. Default: if nobody else listens, Conclave closes the
   * process's HTTP servers, and waits for their requests.
   */
  // With `unknown`, TypeScript would find a cycle in `() => io.close()` if `io` is made from the app.
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly drain?: (() => any) | undefined
  /** The time limit of `drain` and of requests, in ms. Then `onError` is told, and the shutdown continues. Default: 10,000; without `drain`, at least `graceMs`. */
  readonly drainMs?: number | undefined
  /** As for `close()`. It counts from the signal, so it runs beside `drain`. Default: 20,000, but at most `timeoutMs` minus 8,000; 0 after Ctrl-C at a terminal. */
  readonly graceMs?: number | undefined
  /** As for `close()`. If the app owns its peer, it includes `drain`. Default: that of `close()`. */
  readonly timeoutMs?: number | undefined
}

/** Returns the checked option. Throws `BAD_OPTION`. */
export function closeOnSignalsOption(given: unknown): CloseOnSignalsOptions | boolean | undefined {
  if (given === undefined) return undefined
  if (!isRecord(given)) return flagOption(given, 'closeOnSignals')
  closeLimitsOf(given, 'closeOnSignals', ['drain', 'drainMs'])
  const { drain, drainMs } = given
  if (drain !== undefined && typeof drain !== 'function') {
    const advice = 'expected a function, such as () => server.close()'
    throw badOption('closeOnSignals.drain', drain, advice)
  }
  if (drainMs !== undefined) durationOption(drainMs, 'closeOnSignals.drainMs', 1)
  return given
}

/** Checks the options for a later `close()`: at the shutdown it is too late to correct them. Throws `BAD_OPTION`. */
export function closeLimitsOf(
  given: unknown,
  key: string,
  otherKeys: readonly string[] = [],
): CloseOptions {
  const bag = requireBag(given, `the option ${key}`)
  refuseUnknownKeys(bag, ['graceMs', 'timeoutMs', ...otherKeys])
  durationOption(bag['graceMs'] ?? 0, `${key}.graceMs`)
  checkCall(bag)
  return bag
}

/** What the adapter of a framework adds. */
export interface SignalHost {
  /** Its option `close`. */
  readonly limits: CloseOptions
  /** Closes the framework after its requests, if it has no listener of its own for the signal. */
  readonly close?: (() => PromiseLike<unknown>) | undefined
}

/** How an app stops. */
export interface SignalSettings {
  /** The option `closeOnSignals`; `undefined` if it is not given. */
  readonly given: CloseOnSignalsOptions | true | undefined
  readonly host: SignalHost | undefined
  readonly clock: Clock | undefined
  readonly ownsPeer: boolean
}

/** Starts an app that stop signals reach. The signal that `start` gets aborts if the app must close before it has started. */
export function closingOnSignals(
  start: (stopping: AbortSignal) => Promise<App>,
  settings: SignalSettings,
): Promise<App> {
  return new SignalledApp(start, settings).starting
}

class SignalledApp implements StoppingApp {
  readonly exitsWithZero: boolean
  readonly starting: Promise<App>
  readonly #settings: ShutdownSettings
  readonly #stopping = new AbortController()
  readonly #servers = new HttpServers(() => this.#app?.closer().caller)
  #app: App | undefined
  /** The first stop signal. */
  #signal: NodeJS.Signals | undefined
  #shutdown: AppShutdown | undefined
  #retiredMs = Infinity
  #closed: Promise<void> | undefined
  #cancelReports: (() => void) | undefined

  constructor(start: (stopping: AbortSignal) => Promise<App>, settings: SignalSettings) {
    const { given, host, clock = systemClock, ownsPeer } = settings
    const options: CloseOnSignalsOptions = { ...host?.limits, ...(given === true ? {} : given) }
    const drain = typeof options.drain === 'function' ? options.drain : undefined
    this.#settings = { ...options, drain, clock, ownsPeer, closeHost: host?.close }
    this.exitsWithZero = given === true || drain !== undefined
    const forgetSignals = onStopSignal(this)
    const forget = (): void => {
      forgetSignals()
      this.#servers.stop()
      this.#cancelReports?.()
    }
    this.starting = start(this.#stopping.signal)
    this.starting.then((app) => {
      this.#app = app
      app.closer().onClosed.push(forget)
      this.#maybeBeginShutdown()
    }, forget)
  }

  retire(signal: NodeJS.Signals): void {
    if (this.#signal !== undefined) return
    this.#signal = signal
    this.#cancelReports = reportWaits(signal, () => ({
      connectionCount: this.#servers.busyCount,
      work: this.#app?.closer().awaited ?? [],
      retiredForMs: machineClock.nowMs() - this.#retiredMs,
      isClosing: this.#closed !== undefined || this.#app?.health().state === 'closed',
      isInterrupt: isInterrupt(signal),
    }))
    this.#maybeBeginShutdown()
  }

  close(endsProcess: boolean): Promise<void> {
    this.#stopping.abort()
    const close = (): Promise<void> | undefined => this.#shutdown?.close(endsProcess)
    return (this.#closed ??= this.starting.then(close, () => undefined))
  }

  #maybeBeginShutdown(): void {
    if (this.#app === undefined || this.#signal === undefined) return
    this.#shutdown = new AppShutdown(this.#app, this.#servers, this.#settings, this.#signal)
    void this.#shutdown.retired.then(() => (this.#retiredMs = machineClock.nowMs()))
  }
}
