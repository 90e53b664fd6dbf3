/**
 * The option `drain` of `closeOnSignals`: the first step of a shutdown, in which the application finishes its requests
 * while the app still works.
 */
import { CoordinationError } from '@conclave/core'
import { startTimer, type Clock, type DrainStep } from '@conclave/recipes'
import { briefStepMs } from '@conclave/runtime'
import type { HttpConnections } from './http-servers.ts'
import { holdExit } from './stop-signals.ts'

/** The times of the step, and who learns of its failure. */
export interface DrainOptions {
  readonly clock: Clock
  readonly startMs: number
  readonly untilMs: number
  readonly drainMs: number
  readonly connections: HttpConnections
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

  /** Begins the step. Follow with `run` or `awaitListener`. */
  constructor(options: DrainOptions) {
    const { clock, startMs, untilMs, drainMs, connections, onError } = options
    this.#options = options
    this.startMs = startMs
    this.drainMs = drainMs
    let resolve: () => void
    this.over = new Promise((given) => (resolve = given))
    const cancelTimer = startTimer(clock, untilMs - startMs, () => {
      this.#running = undefined
      const message = `the drain has not ended within ${String(untilMs - startMs)} ms, so the app closes now; a client may be silent, or a request may need a longer drainMs; end event streams and WebSockets when app.shutdownSignal aborts${this.endsAtClose ? '' : '; do not await app.close() in the function'}`
      onError(new CoordinationError('TIMEOUT', message))
      this.end()
    })
    const keepIdle = connections.endIdle()
    this.end = () => {
      cancelTimer()
      keepIdle()
      resolve()
    }
  }

  /** Calls `fn` after the application's own signal listeners. The step ends with it, and with the servers it closes. */
  run(fn: () => unknown): void {
    const drained = Promise.resolve().then(() => this.#options.connections.drain(fn))
    this.#running = drained.catch(this.#options.onError).finally(this.end)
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
    const [{ clock, untilMs }, running] = [this.#options, this.#running]
    if (running === undefined) return
    await new Promise<void>((resolve) => {
      const cancel = startTimer(clock, Math.max(briefStepMs, untilMs - clock.now()), resolve)
      void running.finally(cancel).finally(resolve)
    })
  }
}
