/**
 * Abort signals of recipes: signals that follow others, and the limits of a call.
 */
import { CoordinationError, type Call } from '@conclave/core'
import { createAskingController, onAbort } from '@conclave/runtime'
import type { Clock } from './clock.ts'

// Taken now, because a test environment may replace the globals later.
const { AbortController } = globalThis

type Callback = () => void

/** What a wait can be cancelled by. */
export type Abortable = AbortSignal | FollowingSignal

/** The reason with which timers are stopped. Without one, each abort makes a `DOMException` with its stack. */
const noLongerNeeded = new Error('the timer is no longer needed')

/**
 * Aborts with others, or when `abort` is called. Its `AbortSignal` is only made for those who ask: making and aborting
 * one costs more than all else that a lock does in this thread.
 */
export class FollowingSignal {
  #leaders: readonly Abortable[]
  #releases: Callback[] = []
  #callbacks: Set<Callback> | undefined
  #controller: AbortController | undefined
  /** Set once it has aborted. */
  #reasonOf: (() => unknown) | undefined
  #reason: unknown

  constructor(leaders: readonly Abortable[]) {
    this.#leaders = leaders
    if (this.aborted) return
    for (const leader of leaders)
      this.#releases.push(listen(leader, () => this.abort(leader.reason)))
  }

  /** Also asks the signals that it follows. */
  get aborted(): boolean {
    this.#ask()
    return this.#reasonOf !== undefined
  }

  get reason(): unknown {
    return (this.#reason ??= this.#reasonOf?.())
  }

  /** The same as an `AbortSignal`, for sessions and for the application. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      const isAborted = this.aborted
      this.#controller = createAskingController(() => this.#ask())
      if (isAborted) this.#controller.abort(this.reason)
    }
    return this.#controller.signal
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason
  }

  /** Aborts, unless it is aborted. */
  abort(reason: unknown): void {
    this.abortLazily(() => reason)
  }

  /** Like `abort`, but makes the reason only if somebody reads it. */
  abortLazily(reasonOf: () => unknown): void {
    if (this.#reasonOf !== undefined) return
    this.#reasonOf = reasonOf
    this.release()
    this.#controller?.abort(this.reason)
    for (const callback of this.#callbacks ?? []) callback()
    this.#callbacks = undefined
  }

  /** Stops following the others. */
  release(): void {
    const releases = this.#releases
    this.#leaders = []
    this.#releases = []
    for (const release of releases) release()
  }

  /** Calls back when it is released or aborts. */
  onRelease(callback: Callback): void {
    if (this.#reasonOf === undefined) this.#releases.push(callback)
    else callback()
  }

  /** See `listen`. */
  onAbort(callback: Callback): Callback {
    const once = (): void => callback()
    this.#callbacks ??= new Set()
    this.#callbacks.add(once)
    return () => this.#callbacks?.delete(once)
  }

  #ask(): void {
    for (const leader of this.#leaders) if (leader.aborted) this.abort(leader.reason)
  }
}

/**
 * Returns a signal that aborts with the first of `leaders`, and with its reason. A signal of `session.certain()` looks
 * at the clock whenever `aborted` is read; so does the new one. `AbortSignal.any` would not.
 */
export function follow(...leaders: readonly Abortable[]): FollowingSignal {
  return new FollowingSignal(leaders)
}

/** Calls back when the signal aborts, unless the returned function is called first. Check `aborted` before. */
export function listen(signal: Abortable, callback: Callback): Callback {
  return signal instanceof FollowingSignal ? signal.onAbort(callback) : onAbort(signal, callback)
}

/**
 * Returns a signal that aborts with `ABORTED` when the caller's `signal` does, or with `TIMEOUT` after `timeoutMs`.
 * Release it when the call has ended. `what` begins the message of the error, such as `lock /a`. `leftMs` is the rest of
 * `timeoutMs` if the call has waited before.
 */
export function limitCall(
  call: Call | undefined,
  clock: Clock,
  what: string,
  leftMs = call?.timeoutMs ?? Infinity,
): FollowingSignal {
  const limits = follow()
  const signal = call?.signal
  const onAborted = (): void => {
    const message = `${what} was cancelled: its signal aborted`
    limits.abort(new CoordinationError('ABORTED', message, { cause: signal?.reason }))
  }
  if (signal?.aborted === true) onAborted()
  else if (signal !== undefined) limits.onRelease(onAbort(signal, onAborted))
  if (Number.isFinite(leftMs)) {
    const onTimeout = (): void => {
      const message = `${what} was cancelled after ${String(call?.timeoutMs)} ms (timeoutMs); try again, or wait longer`
      limits.abort(new CoordinationError('TIMEOUT', message))
    }
    const timer = new AbortController()
    clock.sleep(leftMs, timer.signal).then(onTimeout, () => undefined)
    limits.onRelease(() => timer.abort(noLongerNeeded))
  }
  return limits
}

/** Returns the limits that a call has left, if it began at `beganMs`. For a call that consists of others. */
export function restOfCall({ signal, timeoutMs }: Call, clock: Clock, beganMs: number): Call {
  if (timeoutMs === undefined) return { signal }
  // The clock can go back.
  const passedMs = Math.max(0, clock.now() - beganMs)
  return { signal, timeoutMs: Math.max(1, timeoutMs - passedMs) }
}

/**
 * Limits several waits of one call together: `timeoutMs` is for all of them. The time between them does not count, such
 * as that of a function of the application.
 */
export class SharedLimits {
  readonly #call: Call
  readonly #clock: Clock
  readonly #what: string
  #leftMs: number

  constructor(call: Call, clock: Clock, what: string) {
    this.#call = call
    this.#clock = clock
    this.#what = what
    this.#leftMs = call.timeoutMs ?? Infinity
  }

  /** Waits with a signal that aborts when the caller cancels, or when no time is left. */
  async during<T>(wait: (limits: FollowingSignal) => Promise<T>): Promise<T> {
    const beganMs = this.#clock.now()
    const limits = limitCall(this.#call, this.#clock, this.#what, this.#leftMs)
    try {
      return await wait(limits)
    } finally {
      limits.release()
      // The clock can go back.
      const waitedMs = Math.max(0, this.#clock.now() - beganMs)
      this.#leftMs = Math.max(0, this.#leftMs - waitedMs)
    }
  }
}

/** Settles like the promise. Rejects with the reason of the signal if that aborts first. */
export function orAborted<T>(promise: Promise<T>, signal: Abortable): Promise<T> {
  return new Promise((resolve, reject) => {
    // The reason belongs to whoever aborted: it is passed on as it is.
    // oxlint-disable-next-line typescript/prefer-promise-reject-errors
    const abort = (): void => reject(signal.reason)
    if (signal.aborted) {
      promise.catch(() => undefined)
      abort()
      return
    }
    const release = listen(signal, abort)
    promise.then(resolve, reject)
    promise.then(release, release)
  })
}

/** Resolves when the first of the signals aborts. */
export async function whenAborted(...signals: readonly AbortSignal[]): Promise<void> {
  const either = follow(...signals)
  if (!either.aborted) {
    await new Promise<void>((resolve) => {
      either.onAbort(resolve)
    })
  }
  either.release()
}
