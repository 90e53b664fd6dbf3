/**
 * What a stop signal does to one app, by default or by the option `closeOnSignals`: drains it, and closes it.
 * stop-signals.ts has what concerns the whole process.
 */
import { env } from 'node:process'
import { systemClock, type App, type Clock, type CloseOptions } from '@conclave/recipes'
import {
  badOption,
  briefStepMs,
  checkCall,
  defaultDrainMs,
  defaultGraceMs,
  durationOption,
  flagOption,
  isRecord,
  onAbort,
  planShutdown,
  refuseUnknownKeys,
  requireBag,
  warn,
} from '@conclave/runtime'
import { Drain } from './drain.ts'
import { HttpServers } from './http-servers.ts'
import { reportWaits } from './stop-report.ts'
import { onStopSignal, type StoppingApp } from './stop-signals.ts'

/** The option `closeOnSignals` as an object. */
export interface CloseOnSignalsOptions {
  /**
   * Runs first, while locks, sessions and limiters still work: `() => server.close()`. The app closes when the promise
   * that it returns has settled, and the HTTP servers that it has closed are idle. With `'listener'`, another listener
   * of the signal drains, such as that of Next.js: the app closes when that calls `app.close()` or `process.exit()`,
   * or raises the signal again, and the exit waits for it. Default: Conclave closes the process's HTTP servers, and
   * waits for their requests.
   */
  // With `unknown`, TypeScript would find a cycle in `() => io.close()` if `io` is made from the app.
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly drain?: (() => any) | 'listener' | undefined
  /** The time limit of `drain`, in ms. Then `onError` is told, and the app closes. Default: 10,000; without `drain`, at least `graceMs`. */
  readonly drainMs?: number | undefined
  /** As for `close()`. It counts from the signal, so it runs beside `drain`. Default: 20,000 after SIGTERM, but at most `timeoutMs` minus 8,000; 0 after Ctrl-C. */
  readonly graceMs?: number | undefined
  /** As for `close()`. If the app owns its peer, it includes `drain`. Default: that of `close()`. */
  readonly timeoutMs?: number | undefined
}

/** Returns the checked option, with `true` as an empty object. Throws `BAD_OPTION`. */
export function closeOnSignalsOption(given: unknown): CloseOnSignalsOptions | false | undefined {
  if (given === undefined) return undefined
  if (!isRecord(given)) return flagOption(given, 'closeOnSignals') && {}
  closeLimitsOf(given, 'closeOnSignals', ['drain', 'drainMs'])
  const { drain, drainMs } = given
  if (drain !== undefined && drain !== 'listener' && typeof drain !== 'function') {
    const advice = "expected a function, such as () => server.close(), or 'listener'"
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

let hasWarned = false

function warnOfMissingDrain(name: string): void {
  if (hasWarned) return
  hasWarned = true
  warn(
    'CONCLAVE_NO_DRAIN',
    `${name} was refused, because the app has closed at the stop signal while another listener of that signal still works. To keep the app open for it, remove the option closeOnSignals, or pass that work as its function drain`,
  )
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
  readonly given: CloseOnSignalsOptions | undefined
  readonly host: SignalHost | undefined
  readonly clock: Clock | undefined
  readonly ownsPeer: boolean
}

/** Starts an app, and closes it at a stop signal. The signal that `start` gets then aborts, to cancel a pending start. */
export function closingOnSignals(
  start: (stopping: AbortSignal) => Promise<App>,
  settings: SignalSettings,
): Promise<App> {
  return new SignalledApp(start, settings).starting
}

class SignalledApp implements StoppingApp {
  readonly isExplicit: boolean
  readonly timeoutMs: number
  readonly starting: Promise<App>
  readonly #settings: SignalSettings
  readonly #options: CloseOnSignalsOptions
  readonly #stopping = new AbortController()
  readonly #servers = new HttpServers()
  #app: App | undefined
  /** The last stop signal. */
  #signal: NodeJS.Signals | undefined
  #drain: Drain | undefined
  #cancelReports: (() => void) | undefined
  #isClosed = false

  constructor(start: (stopping: AbortSignal) => Promise<App>, settings: SignalSettings) {
    const { given, host } = settings
    this.#settings = settings
    this.#options = { ...host?.limits, ...given }
    this.isExplicit = given !== undefined
    this.timeoutMs = given?.timeoutMs ?? 0
    const forgetSignals = onStopSignal(this)
    const forget = (): void => {
      this.#isClosed = true
      forgetSignals()
      this.#servers.stop()
      this.#cancelReports?.()
    }
    this.starting = start(this.#stopping.signal)
    this.starting.then((app) => {
      this.#app = app
      app.closer().onClosed = forget
      if (this.#signal !== undefined) this.#tellApp(this.#signal)
    }, forget)
  }

  notice(signal: NodeJS.Signals): void {
    this.#tellApp(signal)
    // A program that closes a server is stopping. Its event streams must end, or it would wait for them for ever.
    this.#servers.endIdle(() => this.#app?.closer().begin())
  }

  async close(signal: NodeJS.Signals, hasListener: boolean): Promise<void> {
    this.#stopping.abort()
    this.#tellApp(signal)
    this.#report()
    const drain = (this.#drain ??= this.#beginDrain(hasListener))
    this.#app?.closer().beginDrain()
    // The application's own listeners run during this `await`, and can start work or call `close()` first.
    const app = await this.starting.catch(() => undefined)
    app?.closer().beginDrain()
    await drain.over
    if (hasListener && this.isExplicit && this.#options.drain === undefined)
      app?.closer().watchRefusals(warnOfMissingDrain)
    try {
      await app?.close()
    } finally {
      await drain.finish()
    }
  }

  /** PM2 stops and reloads its processes with SIGINT. */
  get #isInterrupt(): boolean {
    return this.#signal === 'SIGINT' && env['pm_id'] === undefined
  }

  #tellApp(signal: NodeJS.Signals): void {
    this.#signal = signal
    if (this.#app === undefined) return
    this.#app.closer().onStopSignal({
      limits: this.#options,
      isInterrupt: this.#isInterrupt,
      drain: () => (this.#drain ??= this.#awaitRequests()),
    })
    onAbort(this.#app.shutdownSignal, this.#report)
  }

  readonly #report = (): void => {
    if (this.#isClosed) return
    this.#cancelReports ??= reportWaits(String(this.#signal), () => ({
      connectionCount: this.#servers.busyCount,
      work: this.#app?.closer().awaited ?? [],
      awaitsListener: this.#drain === undefined,
      isInterrupt: this.#isInterrupt,
    }))
  }

  /** Begins the drain of a program that closes the app itself. Its other servers stay open. */
  #awaitRequests(): Drain {
    const drain = this.#newDrain()
    drain.run(() => this.#servers.requestsEnded())
    return drain
  }

  #beginDrain(hasListener: boolean): Drain {
    const [drain, servers, { drain: how }] = [this.#newDrain(), this.#servers, this.#options]
    const closeServers = async (): Promise<void> => {
      servers.closeAll()
      await servers.requestsEnded()
      if (!hasListener && this.#app !== undefined) await this.#settings.host?.close?.()
    }
    if (how === 'listener') drain.awaitListener(hasListener)
    else drain.run(how === undefined ? closeServers : () => servers.drain(how))
    return drain
  }

  #newDrain(): Drain {
    const { clock = systemClock, ownsPeer } = this.#settings
    const { drain, timeoutMs } = this.#options
    const { graceMs = this.#isInterrupt ? 0 : defaultGraceMs(timeoutMs) } = this.#options
    // A slow request deserves as much time as a job.
    const { drainMs = Math.max(defaultDrainMs, drain === undefined ? graceMs : 0) } = this.#options
    const startMs = clock.now()
    const peer = ownsPeer ? { workMs: undefined } : undefined
    const plan = planShutdown({ graceMs, timeoutMs }, { startMs, drainMs, peer })
    return new Drain({
      ...{ clock, startMs, drainMs, servers: this.#servers },
      untilMs: plan.drain,
      latestMs: Math.min(plan.grace + drainMs, plan.callbacks - briefStepMs),
      // Until `join` has resolved, the function may fail because its server does not exist yet.
      onError: (error) => this.#app?.reportError(error, 'drain'),
    })
  }
}
