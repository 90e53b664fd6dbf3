/** Abort signal utilities: `LinkedSignal`, which combines several signals, and waits that a signal can cancel. */
import { TransientSet } from '@conclave/core/internal'
import { createAskingController, onAbort } from '@conclave/runtime'
import { startTimer, type Clock } from './clock.ts'

type Callback = () => void

/** Either kind of signal. */
export type Abortable = AbortSignal | LinkedSignal

/**
 * Why a callback's signal aborted:
 * - `asked`: the callback itself called `release()`, `stop()` or `delete()`.
 * - `stopped`: its task was stopped, or the app is shutting down.
 * - `timeout`: it exceeded `maxRunMs`.
 * - `lost`: its ownership has ended, or is no longer certain.
 */
export type Abort = 'asked' | 'stopped' | 'timeout' | 'lost'

const noSources: readonly Abortable[] = []

/**
 * A signal that aborts when any of its sources aborts, or when `abort` is called. The native `AbortSignal` is created
 * lazily, because creating and aborting one costs more than everything else that a lock does in this thread.
 */
export class LinkedSignal {
  #sources: readonly Abortable[]
  #poll: Callback | undefined
  #releases: Callback[] = []
  /** Most signals have one listener, which then needs no set. */
  #firstCallback: Callback | undefined
  #callbacks: TransientSet<Callback> | undefined
  #controller: AbortController | undefined
  /** Set once it has aborted. */
  #reasonOf: (() => unknown) | undefined
  #reason: unknown
  #why: Abort = 'lost'

  /** `poll` is called before each read of `aborted`, and may abort the signal. */
  constructor(sources: readonly Abortable[], poll?: Callback) {
    this.#sources = sources
    this.#poll = poll
    if (sources.length === 0) return
    if (this.aborted) return
    for (const source of sources) this.#releases.push(listen(source, () => this.#abortWith(source)))
  }

  /** Polls the sources too, without waiting for their `abort` events. */
  get aborted(): boolean {
    this.#pollSources()
    return this.#reasonOf !== undefined
  }

  /** Like `aborted`, without the poll. */
  get wasAborted(): boolean {
    return this.#reasonOf !== undefined
  }

  get reason(): unknown {
    return (this.#reason ??= this.#reasonOf?.())
  }

  /** The kind of abort. Only meaningful once aborted. */
  get why(): Abort {
    return this.#why
  }

  /** The native `AbortSignal`, for sessions and for the application. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      const isAborted = this.aborted
      this.#controller = createAskingController(() => this.#pollSources())
      if (isAborted) this.#controller.abort(this.reason)
    }
    return this.#controller.signal
  }

  /** True once `signal` has been read. Until then, application code cannot have noticed an abort. */
  get isExposed(): boolean {
    return this.#controller !== undefined
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason
  }

  /** Aborts the signal. Idempotent. */
  abort(reason: unknown, why?: Abort): void {
    this.abortLazily(() => reason, why)
  }

  /** Like `abort`, but creates the reason only when it is read. */
  abortLazily(reasonOf: () => unknown, why: Abort = 'lost'): void {
    if (this.#reasonOf !== undefined) return
    this.#why = why
    this.#reasonOf = reasonOf
    this.release()
    this.#controller?.abort(this.reason)
    this.#firstCallback?.()
    if (this.#callbacks !== undefined) for (const callback of this.#callbacks) callback()
    this.#firstCallback = this.#callbacks = undefined
  }

  /** Detaches from the sources without aborting, and runs the `onRelease` callbacks. */
  release(): void {
    const releases = this.#releases
    this.#sources = noSources
    this.#poll = undefined
    this.#releases = []
    for (const release of releases) release()
  }

  /** Registers a cleanup that runs on release or abort. */
  onRelease(callback: Callback): void {
    if (this.#reasonOf === undefined) this.#releases.push(callback)
    else callback()
  }

  /** See `listen`. */
  onAbort(callback: Callback): Callback {
    const once = (): void => callback()
    if (this.#firstCallback === undefined && this.#callbacks === undefined) {
      this.#firstCallback = once
      return () => {
        if (this.#firstCallback === once) this.#firstCallback = undefined
      }
    }
    this.#callbacks ??= new TransientSet()
    this.#callbacks.add(once)
    return () => this.#callbacks?.delete(once)
  }

  #pollSources(): void {
    this.#poll?.()
    for (const source of this.#sources) if (source.aborted) this.#abortWith(source)
  }

  #abortWith(source: Abortable): void {
    this.abort(source.reason, source instanceof LinkedSignal ? source.why : 'lost')
  }
}

/**
 * Returns a signal that aborts as soon as any of `sources` does, with the same reason. The signal of
 * `session.certain()` checks the clock whenever `aborted` is read. A linked signal preserves that; `AbortSignal.any`
 * would not.
 */
export function link(...sources: readonly Abortable[]): LinkedSignal {
  return new LinkedSignal(sources)
}

/**
 * Returns true if the signal has aborted. Unlike `aborted`, it reads no clock. So use it only right after a read that has, such as
 * `session.certain()`, or before `listen`.
 */
export function wasAborted(signal: Abortable): boolean {
  return signal instanceof LinkedSignal ? signal.wasAborted : signal.reason !== undefined
}

/** Adds an abort listener, and returns a function that removes it. Never fires for an already aborted signal. */
export function listen(signal: Abortable, callback: Callback): Callback {
  return signal instanceof LinkedSignal ? signal.onAbort(callback) : onAbort(signal, callback)
}

/** Calls back after `ms`. The timer is cancelled when `over` aborts or is released, or when a test clock shuts down. */
export function after(clock: Clock, ms: number, over: LinkedSignal, callback: Callback): void {
  over.onRelease(startTimer(clock, ms, callback))
}

/**
 * Settles like the promise. Rejects with the reason of the signal if that aborts first, and then leaves nothing
 * attached to the promise, which may stay pending for a whole outage.
 */
export function orAborted<T>(promise: Promise<T>, signal: Abortable): Promise<T> {
  return new Promise((resolve, reject) => {
    const waiters = waitersOf(promise)
    const abort = (): void => {
      // Pass on the abort reason unchanged, even if it is not an Error.
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors
      reject(signal.reason)
    }
    if (signal.aborted) {
      abort()
      return
    }
    const release = listen(signal, () => {
      waiters.delete(waiter)
      abort()
    })
    const waiter: Waiter<T> = { resolve, reject, release }
    waiters.add(waiter)
  })
}

interface Waiter<T> {
  readonly resolve: (result: T) => void
  readonly reject: (error: unknown) => void
  readonly release: Callback
}

/** A callback of `then` cannot be removed, so each pending promise gets only one, which serves all its waiters. */
const waitersByPromise = new WeakMap<Promise<unknown>, unknown>()

function waitersOf<T>(promise: Promise<T>): Set<Waiter<T>> {
  const known = waitersByPromise.get(promise) as Set<Waiter<T>> | undefined
  if (known !== undefined) return known
  const waiters = new Set<Waiter<T>>()
  const settle = (how: 'resolve' | 'reject', outcome: unknown): void => {
    waitersByPromise.delete(promise)
    for (const waiter of waiters) {
      waiter[how](outcome as T)
      waiter.release()
    }
  }
  waitersByPromise.set(promise, waiters)
  promise.then(
    (result) => settle('resolve', result),
    (error: unknown) => settle('reject', error),
  )
  return waiters
}

/** Resolves when the first of the signals aborts. */
export async function whenAborted(...signals: readonly Abortable[]): Promise<void> {
  const either = link(...signals)
  if (!either.aborted) {
    await new Promise<void>((resolve) => {
      either.onAbort(resolve)
    })
  }
  either.release()
}
