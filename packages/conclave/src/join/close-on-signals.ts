/**
 * The option `closeOnSignals` of one app: checks it, and drains and closes the app at a stop signal. stop-signals.ts
 * has what concerns the whole process.
 */
import { systemClock, type App, type Clock, type CloseOptions } from '@conclave/recipes'
import {
  badOption,
  checkCall,
  defaultDrainMs,
  durationOption,
  flagOption,
  isRecord,
  planShutdown,
  refuseUnknownKeys,
  requireBag,
  warn,
} from '@conclave/runtime'
import { Drain } from './drain.ts'
import { HttpConnections } from './http-servers.ts'
import { onStopSignal } from './stop-signals.ts'

/** The option `closeOnSignals` as an object. */
export interface CloseOnSignalsOptions {
  /**
   * Runs first, while locks, sessions and limiters still work: `() => server.close()`. The app closes when the promise
   * that it returns has settled, and the HTTP servers that it has closed are idle. With `'listener'`, another listener
   * of the signal drains, such as that of Next.js: the app closes when that calls `app.close()` or `process.exit()`,
   * or raises the signal again, and the exit waits for it. Default: none.
   */
  // With `unknown`, TypeScript would find a cycle in `() => io.close()` if `io` is made from the app.
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly drain?: (() => any) | 'listener' | undefined
  /** The time limit of `drain`, in ms. Then `onError` is told, and the app closes. Default: 10,000. */
  readonly drainMs?: number | undefined
  /** As for `close()`. It counts from the signal, so it runs beside `drain`. Default: 0. */
  readonly graceMs?: number | undefined
  /** As for `close()`. If the app owns its peer, it includes `drain`. Default: that of `close()`. */
  readonly timeoutMs?: number | undefined
}

/** Returns the checked option, or `undefined` if it is off. Throws `BAD_OPTION`. */
export function closeOnSignalsOption(given: unknown): CloseOnSignalsOptions | undefined {
  if (!isRecord(given)) return flagOption(given, 'closeOnSignals') ? {} : undefined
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
    `${name} was refused, because the app has closed at the stop signal while another listener of that signal still works. To keep the app open for it, set closeOnSignals: { drain: 'listener' }, or pass that work as the function drain`,
  )
}

/** Starts an app, and closes it at a stop signal. The signal that `start` gets then aborts, to cancel a pending start. */
export function closingOnSignals(
  start: (stopping: AbortSignal) => Promise<App>,
  options: CloseOnSignalsOptions,
  {
    clock = systemClock,
    ownsPeer,
  }: { readonly clock: Clock | undefined; readonly ownsPeer: boolean },
): Promise<App> {
  const stopping = new AbortController()
  const connections = options.drain === undefined ? undefined : new HttpConnections()
  let joined: App | undefined

  function beginDrain(hasListener: boolean): Drain | undefined {
    const { drain: how, drainMs = defaultDrainMs } = options
    if (how === undefined || connections === undefined) return undefined
    const startMs = clock.now()
    const peer = ownsPeer ? { workMs: undefined } : undefined
    const untilMs = planShutdown(options, { startMs, drainMs, peer }).drain
    // Until `join` has resolved, the function may fail because its server does not exist yet.
    const onError = (error: unknown): void => joined?.reportError(error, 'drain')
    const drain = new Drain({ clock, startMs, untilMs, drainMs, connections, onError })
    if (how === 'listener') drain.awaitListener(hasListener)
    else drain.run(how)
    return drain
  }

  const forgetSignals = onStopSignal(async (hasListener) => {
    stopping.abort()
    const drain = beginDrain(hasListener)
    joined?.closer().onStopSignal(options, drain)
    // The application's own listeners run during this `await`, and can start work or call `close()` first.
    const app = await starting.catch(() => undefined)
    app?.closer().onStopSignal(options, drain)
    if (drain !== undefined) await drain.over
    else if (hasListener) app?.closer().watchRefusals(warnOfMissingDrain)
    try {
      await app?.close()
    } finally {
      await drain?.finish()
    }
  }, options.timeoutMs)
  const forget = (): void => {
    forgetSignals()
    connections?.stop()
  }
  const starting = start(stopping.signal)
  starting.then((app) => {
    joined = app
    app.closer().onClosed = forget
  }, forget)
  return starting
}
