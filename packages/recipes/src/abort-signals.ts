/**
 * Abort signals of recipes: signals that follow others, and the limits of a call.
 */
import { CoordinationError, type Call } from '@conclave/core'
import { createAskingController, onAbort } from '@conclave/runtime'
import type { Clock } from './clock.ts'

// Taken now, because a test environment may replace the globals later.
const { AbortController } = globalThis

type Callback = () => void

/** A signal that aborts with others, or when `abort` is called. */
export interface FollowingSignal {
  /** The signal. Reading `aborted` also reads it of the signals that it follows. */
  readonly signal: AbortSignal
  /** Aborts the signal, unless it is aborted. */
  abort(reason: unknown): void
  /** Stops following the others. */
  release(): void
}

/**
 * Returns a signal that aborts with the first of `leaders`, and with its reason. A signal of `session.certain()` looks
 * at the clock whenever `aborted` is read; so does the new one. `AbortSignal.any` would not.
 */
export function follow(...leaders: readonly AbortSignal[]): FollowingSignal {
  const controller = createAskingController(() => {
    const first = releases.length === 0 ? undefined : leaders.find((one) => one.aborted)
    if (first !== undefined) abort(first.reason)
  })
  const { signal } = controller
  const releases: Callback[] = []
  const release = (): void => {
    for (const one of releases.splice(0)) one()
  }
  const abort = (reason: unknown): void => {
    release()
    controller.abort(reason)
  }
  for (const leader of leaders) {
    if (leader.aborted) {
      abort(leader.reason)
      break
    }
    releases.push(onAbort(leader, () => abort(leader.reason)))
  }
  return { signal, abort, release }
}

/** The limits of one call as one signal. */
export interface CallLimits {
  /** Aborts with a `CoordinationError`: `TIMEOUT` or `ABORTED`. */
  readonly signal: AbortSignal
  /** Call it when the call has ended: it stops the timer. */
  release(): void
}

/**
 * Returns a signal that aborts when the caller's `signal` does, or after `timeoutMs`. `what` begins the message of the
 * error, such as `lock /a`. `leftMs` is the rest of `timeoutMs` if the call has waited before.
 */
export function limitCall(
  call: Call | undefined,
  clock: Clock,
  what: string,
  leftMs = call?.timeoutMs ?? Infinity,
): CallLimits {
  const limits = follow()
  // Only for a timeout: to abort one takes as long as all else here.
  let timer: AbortController | undefined
  const { signal, timeoutMs } = call ?? {}
  const onAborted = (): void => {
    const message = `${what} was cancelled: its signal aborted`
    limits.abort(new CoordinationError('ABORTED', message, { cause: signal?.reason }))
  }
  let release: Callback = () => undefined
  if (signal?.aborted === true) onAborted()
  else if (signal !== undefined) release = onAbort(signal, onAborted)
  if (Number.isFinite(leftMs)) {
    const message = `${what} was cancelled after ${String(timeoutMs)} ms (timeoutMs); try again, or wait longer`
    timer = new AbortController()
    clock.sleep(leftMs, timer.signal).then(
      () => limits.abort(new CoordinationError('TIMEOUT', message)),
      () => undefined,
    )
  }
  return {
    signal: limits.signal,
    release: () => {
      release()
      timer?.abort()
    },
  }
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
  async during<T>(wait: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const beganMs = this.#clock.now()
    const limits = limitCall(this.#call, this.#clock, this.#what, this.#leftMs)
    try {
      return await wait(limits.signal)
    } finally {
      limits.release()
      // The clock can go back.
      const waitedMs = Math.max(0, this.#clock.now() - beganMs)
      this.#leftMs = Math.max(0, this.#leftMs - waitedMs)
    }
  }
}

/** Settles like the promise. Rejects with the reason of the signal if that aborts first. */
export function orAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    // The reason belongs to whoever aborted: it is passed on as it is.
    // oxlint-disable-next-line typescript/prefer-promise-reject-errors
    const abort = (): void => reject(signal.reason)
    if (signal.aborted) {
      promise.catch(() => undefined)
      abort()
      return
    }
    const release = onAbort(signal, abort)
    promise.then(resolve, reject).finally(release)
  })
}

/** Resolves when the first of the signals aborts. */
export async function whenAborted(...signals: readonly AbortSignal[]): Promise<void> {
  const either = follow(...signals)
  if (!either.signal.aborted) {
    await new Promise<void>((resolve) => {
      onAbort(either.signal, resolve)
    })
  }
  either.release()
}
