/**
 * Abort signals of recipes: signals that follow others, and waits that end with them. deadline.ts has the limits of a call.
 */
import { TransientSet } from '@conclave/core/internal'
import { createAskingController, onAbort } from '@conclave/runtime'
import { startTimer, type Clock } from './clock.ts'

type Callback = () => void

/** What a wait can be cancelled by. */
export type Abortable = AbortSignal | LinkedSignal

/**
 * Why the signal of a function has aborted. `asked`: by the function itself, with `release()`, `stop()` or `delete()`.
 * `stopped`: its work is stopped, or its app closes. `lost`: the ownership has ended, or is no longer certain.
 */
export type Abort = 'asked' | 'stopped' | 'timeout' | 'lost'

/**
 * Aborts with others, or when `abort` is called. Its `AbortSignal` is only made for those who ask: making and aborting
 * one costs more than all else that a lock does in this thread.
 */
export class LinkedSignal {
  #sources: readonly Abortable[]
  #releases: Callback[] = []
  #callbacks: TransientSet<Callback> | undefined
  #controller: AbortController | undefined
  /** Set once it has aborted. */
  #reasonOf: (() => unknown) | undefined
  #reason: unknown
  #why: Abort = 'lost'

  constructor(sources: readonly Abortable[]) {
    this.#sources = sources
    if (this.aborted) return
    for (const source of sources) this.#releases.push(listen(source, () => this.#abortWith(source)))
  }

  /** Also asks the signals that it follows. */
  get aborted(): boolean {
    this.#pollSources()
    return this.#reasonOf !== undefined
  }

  get reason(): unknown {
    return (this.#reason ??= this.#reasonOf?.())
  }

  /** What was given with the abort. Read it only after that. */
  get why(): Abort {
    return this.#why
  }

  /** The same as an `AbortSignal`, for sessions and for the application. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      const isAborted = this.aborted
      this.#controller = createAskingController(() => this.#pollSources())
      if (isAborted) this.#controller.abort(this.reason)
    }
    return this.#controller.signal
  }

  /** True once somebody has asked for `signal`. Until then, no code of the application can have noticed an abort. */
  get isExposed(): boolean {
    return this.#controller !== undefined
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason
  }

  /** Aborts, unless it is aborted. */
  abort(reason: unknown, why?: Abort): void {
    this.abortLazily(() => reason, why)
  }

  /** Like `abort`, but makes the reason only if somebody reads it. */
  abortLazily(reasonOf: () => unknown, why: Abort = 'lost'): void {
    if (this.#reasonOf !== undefined) return
    this.#why = why
    this.#reasonOf = reasonOf
    this.release()
    this.#controller?.abort(this.reason)
    for (const callback of this.#callbacks ?? []) callback()
    this.#callbacks = undefined
  }

  /** Stops following the others. */
  release(): void {
    const releases = this.#releases
    this.#sources = []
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
    this.#callbacks ??= new TransientSet()
    this.#callbacks.add(once)
    return () => this.#callbacks?.delete(once)
  }

  #pollSources(): void {
    for (const source of this.#sources) if (source.aborted) this.#abortWith(source)
  }

  #abortWith(source: Abortable): void {
    this.abort(source.reason, source instanceof LinkedSignal ? source.why : 'lost')
  }
}

/**
 * Returns a signal that aborts with the first of `sources`, and with its reason. A signal of `session.certain()` looks
 * at the clock whenever `aborted` is read; so does the new one. `AbortSignal.any` would not.
 */
export function link(...sources: readonly Abortable[]): LinkedSignal {
  return new LinkedSignal(sources)
}

/** Calls back when the signal aborts, unless the returned function is called first. Check `aborted` before. */
export function listen(signal: Abortable, callback: Callback): Callback {
  return signal instanceof LinkedSignal ? signal.onAbort(callback) : onAbort(signal, callback)
}

/** Calls back after `ms`, unless `over` aborts or is released first, or the clock of a test ends with its ensemble. */
export function after(clock: Clock, ms: number, over: LinkedSignal, callback: Callback): void {
  over.onRelease(startTimer(clock, ms, callback))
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
export async function whenAborted(...signals: readonly Abortable[]): Promise<void> {
  const either = link(...signals)
  if (!either.aborted) {
    await new Promise<void>((resolve) => {
      either.onAbort(resolve)
    })
  }
  either.release()
}
