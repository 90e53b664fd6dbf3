/**
 * The virtual clock of a test ensemble. Time stands still while the test's code runs, and advances while the test
 * awaits a call of the ensemble. Each turn of the event loop runs one scheduled callback, so the test can react before
 * the next one, and a run is deterministic for its seed.
 *
 * While the ensemble is idle, time jumps to the end of the next `sleep`. The peers' monotonic clock excludes jumps, so
 * no heartbeats are missed; only the timestamps of txns include them.
 *
 * No global is replaced and no real clock is read, so this works together with a test runner's fake timers.
 */
// Not the globals, so that Jest's `runAllTimers()` finds no endless chain of turns.
import timers from 'node:timers'
import type { Call, CoordinationError } from '@conclave/core'
import { isSignal, onAbort, startImmediate, startTimeout } from '@conclave/runtime'
import { Scheduler } from '@conclave/sim'

/**
 * Time stops this long after the last event that the test can observe. It is twice the longest session timeout, so the
 * ensemble has finished all background work by then.
 */
export const quietMs = 120_000
/** The wall clock at the start of virtual time, unless a test chooses another. */
export const defaultStartMs = 1_700_000_000_000
/** A shorter wait is not worth a jump. */
const minJumpUs = 1_000_000
/** No jump happens for this long after activity, so that a commit can reach all watches and the test can react. */
const settleUs = 20_000
/** With `isRealTime`, the longest step of virtual time. It bounds the delay before a new call is served. */
const realStepUs = 5_000

/** How the time passes. */
export interface TimeOptions {
  /** The wall clock at the start, in ms since 1970. */
  readonly startMs?: number
  /** True if virtual time must not run faster than real time. */
  readonly isRealTime?: boolean
  /** Returns for how long the peers would do nothing but send heartbeats, in ms. Without it, time never jumps. */
  readonly idleMs?: () => number
}

/** A promise that the test awaits. `call` names it, or is `null` if the promise may never settle. */
interface Awaited {
  readonly call: string | null
  readonly settled: Promise<unknown>
}

export class VirtualTime {
  /** The timers of peers, links and disks, on the peers' clock, which excludes jumps. */
  readonly #scheduler = new Scheduler()
  /** The timers of `sleep`, on the test's clock, which includes jumps. */
  readonly #sleeps = new Scheduler()
  readonly #options: TimeOptions
  #skippedUs = 0
  /** No jump happens before this time on the peers' clock. */
  #noJumpBeforeUs = 0
  /** With `isRealTime`: how far virtual time is ahead of real time. */
  #aheadUs = 0
  readonly #onStandstill: (calls: readonly string[]) => void
  readonly #awaited = new Set<Awaited>()
  /** Rejects each running `sleep` when the ensemble is closed. */
  readonly #sleepers = new Set<(error: unknown) => void>()
  /** Time stops here, unless `flow()` extends it. */
  #flowsUntilMs = 0
  /** Cancels the last turn that was scheduled; set while time advances. */
  #cancelTurn: (() => void) | undefined
  #finalError: CoordinationError | undefined

  /** `onStandstill` gets the names of the waiting calls when time stops although they have no answer. */
  constructor(onStandstill: (calls: readonly string[]) => void, options: TimeOptions = {}) {
    this.#onStandstill = onStandstill
    this.#options = options
  }

  /** Milliseconds since the ensemble was created. */
  get nowMs(): number {
    return this.#nowUs / 1_000
  }

  /** The monotonic clock of the peers, which does not jump. */
  get peerMs(): number {
    return this.#scheduler.now / 1_000
  }

  /** The sum of all jumps, which are whole milliseconds. */
  get skippedMs(): number {
    return this.#skippedUs / 1_000
  }

  /** The wall clock, in ms since 1970. */
  get wallMs(): number {
    return (this.#options.startMs ?? defaultStartMs) + Math.floor(this.nowMs)
  }

  /** Calls back once, after `ms` of the peers' time. */
  after(ms: number, callback: () => void): void {
    this.#scheduler.after(Math.ceil(ms * 1_000), callback)
  }

  /** Calls back once, after `ms` of the test's time. No jump goes past that time. */
  afterTestTime(ms: number, callback: () => void): void {
    this.#sleeps.at(this.#nowUs + Math.ceil(ms * 1_000), callback)
  }

  /** Lets time pass until the promise settles. `call` names it, or is `null` if it may never settle. */
  whileAwaited<T>(call: string | null, promise: Promise<T>, options?: Call): Promise<T> {
    const { signal, timeoutMs } = options ?? {}
    // The peer needs a step to answer an abort, which can come from a real timer after time has stopped.
    const release = isSignal(signal) ? onAbort(signal, () => this.flow()) : undefined
    const settled = promise.finally(() => {
      release?.()
      this.#awaited.delete(awaited)
      if (call !== null) this.#postponeJumps()
      this.flow()
    })
    const awaited: Awaited = { call, settled }
    this.#awaited.add(awaited)
    this.flow(Number.isFinite(timeoutMs) ? timeoutMs : 0)
    return settled
  }

  /**
   * Resolves after `ms`. Rejects if the ensemble is closed first, or with the signal's reason when it aborts. With
   * `isPoll`, the sleep runs on the peers' clock, so it does not prevent jumps.
   */
  sleep(ms: number, signal?: AbortSignal, isPoll = false): Promise<void> {
    const slept = new Promise<void>((resolve, reject) => {
      if (this.#finalError !== undefined) {
        reject(this.#finalError)
        return
      }
      signal?.throwIfAborted()
      const settle = (): void => {
        this.#sleepers.delete(fail)
        signal?.removeEventListener('abort', abort)
      }
      const fail = (error: unknown): void => {
        settle()
        // The reason belongs to the caller that aborted: pass it on as it is.
        // oxlint-disable-next-line typescript/prefer-promise-reject-errors
        reject(error)
      }
      const abort = (): void => fail(signal?.reason)
      this.#sleepers.add(fail)
      signal?.addEventListener('abort', abort, { once: true })
      const wake = (): void => {
        if (!isPoll) this.#postponeJumps()
        settle()
        resolve()
      }
      if (isPoll) this.after(ms, wake)
      else this.#sleeps.at(this.#nowUs + Math.ceil(ms * 1_000), wake)
    })
    return this.whileAwaited(null, slept, { timeoutMs: ms })
  }

  /** Notes an event that the test can see: time may now advance for `quietMs`, plus `ms`. */
  flow(ms = 0): void {
    this.#flowsUntilMs = Math.max(this.#flowsUntilMs, this.nowMs + ms + quietMs)
    if (
      this.#cancelTurn !== undefined ||
      this.#awaited.size === 0 ||
      this.#finalError !== undefined
    )
      return
    this.#cancelTurn = startImmediate(this.#turn)
  }

  /** Stops the time permanently. Later rejections of awaited promises do not count as unhandled. */
  end(error: CoordinationError): void {
    this.#finalError = error
    this.#cancelTurn?.()
    for (const { settled } of this.#awaited) settled.catch(() => undefined)
    for (const wake of this.#sleepers) wake(error)
    this.#sleepers.clear()
  }

  get #nowUs(): number {
    return this.#scheduler.now + this.#skippedUs
  }

  /**
   * Advances to the next timer and runs it, a peer's timer before a `sleep`. Stops if nothing is awaited, or at
   * `#flowsUntilMs`.
   */
  readonly #turn = (): void => {
    if (this.#awaited.size === 0) {
      this.#cancelTurn = undefined
      return
    }
    this.#maybeJump()
    const latestUs = this.#options.isRealTime === true ? this.#nowUs + realStepUs : Infinity
    const nextUs = Math.min(this.#scheduler.nextAt + this.#skippedUs, this.#sleeps.nextAt, latestUs)
    if (nextUs > this.#flowsUntilMs * 1_000) {
      this.#cancelTurn = undefined
      const calls = this.#pendingCalls()
      if (calls.length > 0) this.#onStandstill(calls)
      return
    }
    // Schedule the next turn first, so that an error in a listener of the test does not stop the time.
    this.#turnAfter(nextUs - this.#nowUs)
    if (this.#scheduler.runNext(nextUs - this.#skippedUs)) return
    this.#scheduler.runUntil(nextUs - this.#skippedUs)
    this.#sleeps.runNext(nextUs)
  }

  /** Schedules the turn after one that takes `us` of virtual time. */
  #turnAfter(us: number): void {
    if (this.#options.isRealTime === true) this.#aheadUs += us
    const ms = Math.floor(this.#aheadUs / 1_000)
    this.#aheadUs -= ms * 1_000
    this.#cancelTurn = ms === 0 ? startImmediate(this.#turn) : startTimeout(timers, ms, this.#turn)
  }

  /** Jumps towards the end of the next `sleep`, if that is far away, no call is pending, and the peers are idle. */
  #maybeJump(): void {
    const { idleMs, isRealTime = false } = this.#options
    if (idleMs === undefined || isRealTime || this.#scheduler.now < this.#noJumpBeforeUs) return
    const gapUs = this.#sleeps.nextAt - this.#nowUs
    if (gapUs < minJumpUs || this.#sleeps.nextAt > this.#flowsUntilMs * 1_000) return
    this.#postponeJumps()
    if (this.#pendingCalls().length > 0) return
    this.#skippedUs += Math.floor(Math.min(gapUs / 1_000, idleMs())) * 1_000
  }

  #postponeJumps(): void {
    this.#noJumpBeforeUs = this.#scheduler.now + settleUs
  }

  #pendingCalls(): string[] {
    return [...this.#awaited].flatMap(({ call }) => (call === null ? [] : [call]))
  }
}
