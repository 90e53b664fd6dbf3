/**
 * Tracks the running callbacks of one task, or of an app's locks and `once` calls. Reports callbacks that ignore an
 * abort, and detects a callback that calls `stop()` on its own task. attempt.ts runs each callback.
 *
 * An `Attempt` is one invocation of a callback. With *tracing* on, each runs in its own async context and inside a
 * marker function, so that code can find out which callback has called it.
 */
import { CoordinationError } from '@conclave/core'
import { TransientSet } from '@conclave/core/internal'
import { after, whenAborted, type LinkedSignal } from '../abort-signals.ts'
import type { Attempt, Invocation } from './attempt.ts'
import type { Binding } from '../calls/binding.ts'
import { isOnStack, nameFrame } from '../calls/call-stack.ts'
import { CallerValue } from '../calls/caller.ts'
import type { Clock } from '../clock.ts'
import type { CloseInterruptions } from '../calls/close-interruptions.ts'
import { stuckMs, type Problem } from '../problem.ts'

/** The attempt that the running code belongs to. */
const caller = new CallerValue<Attempt>()

export class Supervisor {
  readonly clock: Clock
  /** Never throws. */
  readonly onError: (error: unknown, work: string) => void
  /** Records what the app's shutdown has interrupted; `undefined` without an app. */
  readonly interruptions: CloseInterruptions | undefined
  readonly #running = new TransientSet<Attempt>()
  readonly #stuck = new Map<Attempt, Problem>()
  /** Wraps each callback while tracing is on, as a marker in async stack traces. */
  readonly #frame = async (fn: () => unknown): Promise<unknown> => await fn()
  /** Set while tracing is on. */
  #frameName: string | undefined

  constructor(
    clock: Clock,
    onError: (error: unknown, work: string) => void,
    interruptions?: CloseInterruptions,
  ) {
    this.clock = clock
    this.interruptions = interruptions
    this.onError = onError
  }

  /** The running callbacks, except abandoned ones. */
  get invocations(): readonly Invocation[] {
    return Array.from(this.#running, ({ invocation }) => invocation)
  }

  /** The callbacks that still run long after their signals aborted. */
  get stuck(): readonly { readonly name: string; readonly problem: Problem }[] {
    return Array.from(this.#stuck, ([{ invocation }, problem]) => ({
      name: invocation.name,
      problem,
    }))
  }

  /** Turns tracing on or off. `callingAttempt` and `isOnStack` need it. */
  trace(isOn: boolean): void {
    this.#frameName = isOn ? nameFrame(this.#frame) : undefined
  }

  /** Returns the running attempt in whose async context this method is called, if any. */
  callingAttempt(): Attempt | undefined {
    const one = caller.get()
    return one !== undefined && this.#running.has(one) ? one : undefined
  }

  /** Returns the running attempt with this binding, if an abort or a shutdown may have reached it. */
  disturbedAttemptOf(binding: Binding, signal: LinkedSignal): Attempt | undefined {
    if (!signal.wasAborted && this.interruptions?.shutdownReason === undefined) return undefined
    return Iterator.from(this.#running).find((one) => one.binding === binding)
  }

  /**
   * Returns true if the current code may have been started by the named callback. Without tracing, any running callback
   * qualifies.
   */
  mayBeCalledBy(name: string): boolean {
    if (this.#frameName !== undefined) return this.callingAttempt()?.invocation.name === name
    return this.invocations.some((invocation) => invocation.name === name)
  }

  /** Returns true if the async stack trace shows that a running callback calls or awaits the current code. */
  isOnStack(): boolean {
    return this.#frameName !== undefined && this.#running.size > 0 && isOnStack(this.#frameName)
  }

  /** Invokes the callback of an attempt, and counts it as running until `end`. */
  begin<T>(one: Attempt, fn: () => T | PromiseLike<T>): T | PromiseLike<T> {
    this.#running.add(one)
    if (this.#frameName === undefined) return fn()
    return caller.begin(one, () => this.#frame(fn)) as Promise<T>
  }

  end(one: Attempt): void {
    this.#running.delete(one)
    this.#stuck.delete(one)
  }

  /** Reports the callback as stuck unless it ends within `stuckMs`. */
  onAborted(one: Attempt): void {
    const { name, kind, signal } = one.invocation
    after(this.clock, stuckMs, one.over, () => {
      const [state, advice] =
        kind === 'handle'
          ? ['it is not released', 'call release()']
          : ['its function still runs', 'let the function end']
      const message = `${name} is stuck: ${state} ${String(stuckMs)} ms after its signal aborted, and other processes may wait for it; ${advice} when that happens`
      const error = new CoordinationError('TIMEOUT', message, { cause: signal.reason })
      this.#stuck.set(one, { type: 'stuck', error })
      this.onError(error, name)
    })
  }

  /** Resolves when the callbacks that are running now have ended. */
  async ended(): Promise<void> {
    await Promise.all(Array.from(this.#running, ({ over }) => whenAborted(over)))
  }
}
