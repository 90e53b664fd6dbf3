/**
 * Multiplexes abort callbacks onto one listener per signal, which is removed with the last callback. Application
 * signals often live as long as the service, so leftover listeners would leak, and Node.js warns about more than ten.
 */
import { setMaxListeners } from 'node:events'
import { TransientSet } from '@conclave/core/internal'

type Callback = () => void

const waiting = new WeakMap<AbortSignal, SignalCallbacks>()

class SignalCallbacks {
  readonly #signal: AbortSignal
  readonly #callbacks = new TransientSet<Callback>()
  readonly #onAbort = (): void => {
    waiting.delete(this.#signal)
    for (const callback of this.#callbacks) callback()
    this.#callbacks.clear()
  }

  constructor(signal: AbortSignal) {
    this.#signal = signal
    signal.addEventListener('abort', this.#onAbort, { once: true })
  }

  add(callback: Callback): void {
    this.#callbacks.add(callback)
  }

  delete(callback: Callback): void {
    if (!this.#callbacks.delete(callback) || this.#callbacks.size > 0) return
    this.#signal.removeEventListener('abort', this.#onAbort)
    if (waiting.get(this.#signal) === this) waiting.delete(this.#signal)
  }
}

/**
 * Calls back once when the signal aborts, unless the returned function is called first. Check `aborted`
 * before: a signal that is already aborted never calls back.
 */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  let callbacks = waiting.get(signal)
  if (callbacks === undefined) {
    callbacks = new SignalCallbacks(signal)
    waiting.set(signal, callbacks)
  }
  // A new function, so that the set keeps both if a caller passes the same callback twice.
  const once = (): void => callback()
  callbacks.add(once)
  return () => callbacks.delete(once)
}

// Captured at load time, because a test environment may replace the globals later.
const { AbortController, AbortSignal } = globalThis
const inherited = Object.getOwnPropertyDescriptor(AbortSignal.prototype, 'aborted')

/** Returns a controller whose signal may have any number of listeners without a warning. */
export function createController(): AbortController {
  const controller = new AbortController()
  try {
    setMaxListeners(0, controller.signal)
  } catch {
    // Throws for a jsdom signal, whose listeners Node does not count anyway.
  }
  return controller
}

const askKey = Symbol('conclave.ask')
type AskingSignal = AbortSignal & { [askKey]?: Callback | undefined }

/** All asking signals share these functions. With functions of its own, each signal would become a slow dictionary in V8. */
const askingAborted = {
  configurable: true,
  enumerable: true,
  get(this: AskingSignal): boolean {
    const ask = this[askKey]
    if (ask !== undefined && inherited?.get?.call(this) !== true) {
      // Guard against recursion: in Deno, `abort()` reads `aborted`.
      this[askKey] = undefined
      try {
        ask()
      } finally {
        this[askKey] = ask
      }
    }
    return inherited?.get?.call(this) === true
  },
}
const askingThrowIfAborted = {
  configurable: true,
  writable: true,
  value(this: AbortSignal): void {
    if (this.aborted) throw this.reason
  },
}

/**
 * Returns a controller whose signal calls `ask` on every read of `aborted`; `ask` may abort it. This lets a signal
 * check a deadline synchronously: after a blocked event loop, the very next read sees the abort, before any timer has
 * fired.
 */
export function createAskingController(ask: () => void): AbortController {
  const controller = createController()
  const signal: AskingSignal = controller.signal
  signal[askKey] = ask
  Object.defineProperty(signal, 'aborted', askingAborted)
  Object.defineProperty(signal, 'throwIfAborted', askingThrowIfAborted)
  return controller
}
