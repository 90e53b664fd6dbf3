/**
 * The first step of a shutdown after a stop signal, in which the application finishes its requests
 * while the app still works.
 */
import { CoordinationError } from '@conclave/core'
import { startTimer, type Clock, type DrainStep } from '@conclave/recipes'
import { briefStepMs } from '@conclave/runtime'
import type { HttpServers } from './http-servers.ts'
import { holdExit } from './stop-signals.ts'

/** The times of the step, and who learns of its failure. */
export interface DrainOptions {
  readonly clock: Clock
  readonly startMs: number
  readonly untilMs: number
  /** The limit after `extend`. */
  readonly latestMs: number
  readonly drainMs: number
  readonly servers: HttpServers
  readonly onError: (error: unknown) => void
}

export class Drain implements DrainStep {
  readonly startMs: number
  readonly drainMs: number
  readonly over: Promise<void>
  endsAtClose = false
  /** Ends the step. */
  readonly end: () => void
  readonly #options: DrainOptions
  /** The application's function, unless it has used up its time. */
  #running: Promise<void> | undefined
  #untilMs: number
  /** `undefined` once the step has ended. */
  #cancelTimer: (() => void) | undefined

  /** Begins the step. Follow with `run` or `awaitListener`. */
  constructor(options: DrainOptions) {
    this.#options = options
    this.startMs = options.startMs
    this.drainMs = options.drainMs
    this.#untilMs = options.untilMs
    let resolve: () => void
    this.over = new Promise((given) => (resolve = given))
    this.end = () => {
      this.#cancelTimer?.()
      this.#cancelTimer = undefined
      resolve()
    }
    this.#startTimer()
    options.servers.endIdle()
  }

  /** Calls `fn` after the application's own signal listeners. The step ends with it. */
  run(fn: () => Promise<void>): void {
    this.#running = Promise.resolve().then(fn).catch(this.#options.onError).finally(this.end)
  }

  extend(): void {
    if (this.#cancelTimer === undefined) return
    this.#cancelTimer()
    this.#untilMs = Math.max(this.#untilMs, this.#options.latestMs)
    this.#startTimer()
  }

  /** Leaves the draining to the application's listener for the signal, until that closes the app or exits. */
  awaitListener(hasListener: boolean): void {
    this.endsAtClose = true
    if (hasListener) return holdExit(this.end)
    const message = `closeOnSignals.drain is 'listener', but nothing else listens for this signal, so no request is drained; let the framework handle the signal, or pass a function`
    this.#options.onError(new CoordinationError('BAD_OPTION', message))
    this.end()
  }

  /** Waits for the rest of a function that has closed the app itself, such as the later hooks of a framework. */
  async finish(): Promise<void> {
    const [{ clock }, untilMs, running] = [this.#options, this.#untilMs, this.#running]
    if (running === undefined) return
    await new Promise<void>((resolve) => {
      const cancel = startTimer(clock, Math.max(briefStepMs, untilMs - clock.now()), resolve)
      void running.finally(cancel).finally(resolve)
    })
  }

  #startTimer(): void {
    const { clock, startMs, onError } = this.#options
    this.#cancelTimer = startTimer(clock, this.#untilMs - clock.now(), () => {
      this.#running = undefined
      const message = `the drain has not ended within ${String(Math.round(this.#untilMs - startMs))} ms, so the app closes now; a client may be silent, or a request may need a longer closeOnSignals.drainMs; end event streams and WebSockets when app.shutdownSignal aborts, and do not await app.close() in a request or a drain`
      onError(new CoordinationError('TIMEOUT', message))
      this.end()
    })
  }
}
