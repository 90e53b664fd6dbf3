/**
 * Binds the writes of an owner's callback to the session in which it owns (ADR 0077). An app replaces a session that has
 * ended, and a write in the next one could overwrite the work of the next owner.
 *
 * The async context carries the binding. A write that finds one is cancelled when that session ends. So it is never sent
 * in a later session, and can still share a batch with any other write.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { link, listen, type LinkedSignal } from '../abort-signals.ts'
import { CallerValue } from './caller.ts'
import { codeOf } from '../error-codes.ts'

/** The bindings of the calling callback and of those around it, the outermost first. */
const callers = new CallerValue<readonly Binding[]>()
/** Only the sessions of apps are replaced, so the owners in other sessions need no binding. */
const replaceable = new WeakSet<Session>()

/** One callback, from its call until it has settled. */
export class Binding {
  readonly session: Session
  /** True once a write has failed because the session has ended. */
  hasRefused = false
  readonly #name: string
  #isRunning = false

  /** `name` is for errors, such as `lock invoice/7`. */
  constructor(name: string, session: Session) {
    this.#name = name
    this.session = session
  }

  /** Returns `undefined` if a callback in this session needs no binding. */
  static of(name: string, session: Session | undefined): Binding | undefined {
    return session !== undefined && replaceable.has(session)
      ? new Binding(name, session)
      : undefined
  }

  get isRunning(): boolean {
    return this.#isRunning
  }

  /** Calls the callback. It and all that it starts are bound until `end`. */
  begin<T>(fn: () => T): T {
    this.#isRunning = true
    const outer = callers.get()?.filter(({ isRunning }) => isRunning) ?? []
    return callers.begin([...outer, this], fn)
  }

  end(): void {
    if (!this.#isRunning) return
    this.#isRunning = false
    callers.end()
  }

  /** Cancels a call when the session ends, or at once if it has ended. `over` ends that wait. */
  cancelAtLoss(over: LinkedSignal, cancel: (error: CoordinationError) => void): void {
    const { alive } = this.session
    if (alive.aborted) cancel(this.#refuse())
    else over.onRelease(listen(alive, () => cancel(this.#refuse())))
  }

  /** Runs a write with a signal that also aborts when the session ends. */
  async during<T>(signal: AbortSignal, write: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const either = link(signal)
    this.cancelAtLoss(either, (error) => either.abort(error))
    try {
      either.throwIfAborted()
      return await write(either.signal)
    } finally {
      either.release()
    }
  }

  /** Throws if the callback still runs, although its session has ended. */
  throwIfLost(): void {
    if (this.#isRunning && this.session.alive.aborted) throw this.#refuse()
  }

  #refuse(): CoordinationError {
    this.hasRefused = true
    const cause: unknown = this.session.alive.reason
    const message = `the function of ${this.#name} can no longer write, because its session has ended, and another owner may have taken over: ${messageOf(cause)}; let the function end`
    return new CoordinationError(codeOf(cause) ?? 'SESSION_EXPIRED', message, { cause })
  }
}

/** The bindings of one app. A callback's calls to another app are not bound. */
export class Bindings {
  readonly #sessions = new WeakSet<Session>()

  /** Notes a session of the app. */
  add(session: Session): void {
    this.#sessions.add(session)
    replaceable.add(session)
  }

  /** Returns the binding of the calling code. Of nested callbacks, the outermost has the oldest session. */
  current(): Binding | undefined {
    return callers.get()?.find((one) => one.isRunning && this.#sessions.has(one.session))
  }
}

/** Calls `fn` outside every binding. For loops, listeners and shared writes, which a callback only happens to start. */
export function unbound<T>(fn: () => T): T {
  return callers.without(fn)
}
