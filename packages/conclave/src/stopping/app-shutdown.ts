/**
 * The steps of one app after a stop signal. It retires in any case: it leaves its group, lets requests and earlier work
 * finish, and stops its runs, leaders and partitions. It closes only when stop-signals.ts or the application says so.
 */
import { CoordinationError } from '@conclave/core'
import { localMsOf, startTimer, type App, type Clock, type DrainStep } from '@conclave/recipes'
import {
  briefStepMs,
  defaultDrainMs,
  defaultGraceMs,
  holdProcess,
  planShutdown,
  type Schedule,
} from '@conclave/runtime'
import { serversClosed, type HttpServers } from './http-servers.ts'
import { isInterrupt } from './interrupt.ts'

/** The settings of a shutdown, from `closeOnSignals` and from the adapter of a framework. */
export interface ShutdownSettings {
  readonly clock: Clock
  readonly ownsPeer: boolean
  readonly drain: (() => unknown) | undefined
  readonly drainMs?: number | undefined
  readonly graceMs?: number | undefined
  readonly timeoutMs?: number | undefined
  /** Closes the framework, which then closes the app. */
  readonly closeHost: (() => PromiseLike<unknown>) | undefined
}

export class AppShutdown {
  /** Resolves when the runs, leaders and partitions have ended, or have ignored their signals for some seconds. */
  readonly retired: Promise<void>
  readonly #app: App
  readonly #servers: HttpServers
  readonly #settings: ShutdownSettings
  readonly #graceMs: number
  readonly #drainMs: number
  /** These three resolve when the app has left its group, its earlier work has ended, and its requests have too. */
  readonly #announced: Promise<void>
  readonly #worked: Promise<void>
  readonly #finished: Promise<unknown>
  /** Resolves when the function `drain` has ended or is overdue, or has begun to close the app. */
  readonly #drained: Promise<void>
  /** Resolves when a framework begins to close the app. */
  readonly #hostClosing: Promise<void>
  /** What the application's function still does after that, such as the later hooks of a framework. */
  #rest: Promise<void> | undefined
  #closeStep: DrainStep | undefined
  #isOverdue = false

  constructor(app: App, servers: HttpServers, settings: ShutdownSettings, signal: NodeJS.Signals) {
    const { clock, drain, timeoutMs } = settings
    const [closer, startMs] = [app.closer(), localMsOf(clock)]
    this.#app = app
    this.#servers = servers
    this.#settings = settings
    this.#graceMs = settings.graceMs ?? (isInterrupt(signal) ? 0 : defaultGraceMs(timeoutMs))
    // A slow request deserves as much time as a job.
    this.#drainMs = settings.drainMs ?? Math.max(defaultDrainMs, drain ? 0 : this.#graceMs)
    let endDrain!: () => void
    this.#hostClosing = new Promise((resolve) => (endDrain = resolve))
    const stopSignal = { limits: settings, isInterrupt: isInterrupt(signal), endDrain }
    // The application's own signal listeners run before this resolves.
    this.#announced = closer.onStopSignal({ ...stopSignal, beginClose: () => this.#beginClose() })
    const plan = this.#planFrom(startMs)
    this.#worked = this.#announced.then(() => closer.earlierWorkEnded())
    this.#drained = this.#announced.then(() => drain && this.#call(drain, startMs))
    const requests = this.#announced.then(() =>
      servers.requestsEnded(plan.drain - localMsOf(clock)),
    )
    this.#finished = Promise.all([this.#worked, requests])
    this.retired = this.#finished.then(() => closer.retire()).finally(holdProcess())
    servers.beginDrain(this.retired)
    // Last, because the listeners of `shutdownSignal` may call `close()`.
    closer.begin()
  }

  /** Stops accepting connections, finishes the requests and the work, and closes the app. */
  async close(endsProcess: boolean): Promise<void> {
    const { clock, drain, closeHost } = this.#settings
    const { startMs, over } = this.#beginClose()
    const closesServers = endsProcess && drain === undefined
    await this.#announced
    if (closesServers) this.#servers.stopListening()
    await Promise.all([over, this.#finished])
    if (closesServers) {
      // A server may have begun to listen meanwhile.
      this.#servers.stopListening()
      await this.#awaitRequests(startMs)
      if (closeHost !== undefined && !this.#isOverdue) await this.#call(closeHost, startMs)
    }
    try {
      await this.#app.close()
    } finally {
      const untilMs = Math.max(this.#planFrom(startMs).drain, localMsOf(clock) + briefStepMs)
      if (!this.#isOverdue) await this.#endsBy(this.#rest, untilMs)
    }
  }

  /** The deadline of the close counts from its first call, because a listener may work for minutes before that. */
  #beginClose(): DrainStep {
    if (this.#closeStep !== undefined) return this.#closeStep
    const startMs = localMsOf(this.#settings.clock)
    const over = this.#drained.then(() => this.#awaitRequests(startMs))
    return (this.#closeStep = { startMs, drainMs: this.#drainMs, over })
  }

  async #awaitRequests(startMs: number): Promise<void> {
    const leftMs = this.#planFrom(startMs).drain - localMsOf(this.#settings.clock)
    if (!(await this.#servers.requestsEnded(leftMs))) this.#reportOverdue(startMs)
  }

  /** Calls a function of the application. It may await a server's `close`, so the wait for jobs does not count against it. */
  async #call(fn: () => unknown, startMs: number): Promise<void> {
    const { drain, callbacks } = this.#planFrom(startMs)
    const report = (error: unknown): void => this.#app.reportError(error, 'drain')
    this.#rest = Promise.resolve().then(fn).then(serversClosed).catch(report)
    const ended = Promise.race([this.#rest, this.#hostClosing])
    await Promise.race([ended, this.#worked])
    const extendedMs = Math.min(
      localMsOf(this.#settings.clock) + this.#drainMs,
      callbacks - briefStepMs,
    )
    if (!(await this.#endsBy(ended, Math.max(drain, extendedMs)))) this.#reportOverdue(startMs)
  }

  #endsBy(step: Promise<void> | undefined, untilMs: number): Promise<boolean> {
    const { clock } = this.#settings
    return new Promise((resolve) => {
      const cancel = startTimer(clock, Math.max(1, untilMs - localMsOf(clock)), () =>
        resolve(false),
      )
      void Promise.resolve(step)
        .finally(cancel)
        .then(() => resolve(true))
    })
  }

  #reportOverdue(startMs: number): void {
    if (this.#isOverdue) return
    this.#isOverdue = true
    const limitMs = Math.round(this.#planFrom(startMs).drain - startMs)
    const message = `the drain has not ended within ${String(limitMs)} ms, so the shutdown continues; a client may be silent, or a request may need a longer closeOnSignals.drainMs; end event streams and WebSockets when app.shutdownSignal aborts, and do not await app.close() in a request or a drain`
    this.#app.reportError(new CoordinationError('TIMEOUT', message), 'drain')
  }

  #planFrom(startMs: number): Schedule {
    const { ownsPeer, timeoutMs } = this.#settings
    const peer = ownsPeer ? { workMs: undefined } : undefined
    return planShutdown(
      { graceMs: this.#graceMs, timeoutMs },
      { startMs, drainMs: this.#drainMs, peer },
    )
  }
}
