/**
 * Binds the writes of an owner's callback to the session in which it owns (ADR 0077). An app replaces a session that has
 * ended, and a write in the next one could overwrite the work of the next owner.
 *
 * The async context carries the binding. A write that finds one is cancelled when that session ends. So it is never sent
 * in a later session, and can still share a batch with any other write. After `forceRelease` or `abandonAfterMs` the
 * session lives on, so only the writes that begin later are refused.
 *
 * A binding also knows which of those writes are pending, because the ownership ends only after them.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { CoordinationError, type Session } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { link, listen, type LinkedSignal } from '../abort-signals.ts'
import type { Clock } from '../clock.ts'
import { CallerValue } from './caller.ts'
import { HandleScope } from './handle-scope.ts'
import { codeOf, isRevoked } from '../error-codes.ts'
import { PendingWrites, pendingWritesOf, type PendingWrite } from './pending-writes.ts'
import { exemptUpTo, HandleGuard, refusalMs, unguarded } from './handle-guard.ts'

/** The bindings of the calling callback and of those around it, the outermost first. */
const callers = new CallerValue<readonly Binding[]>()
/** Only the sessions of apps are replaced, so the owners in other sessions need no binding. */
const replaceable = new WeakSet<Session>()
const noBindings: readonly Binding[] = []

/** What a callback owns by. */
export interface Tenure {
  readonly session: Session
  /** The signal of the callback. */
  readonly signal: LinkedSignal
  /**
   * Set for a handle of `acquire`. It has a binding for the code after that call (handle-scope.ts), and one for all code
   * that no ownership covers (handle-guard.ts).
   */
  readonly handle?: 'scope' | 'guard'
}

/** One callback, from its call until `end`. */
export class Binding {
  /** True once a write has failed because the ownership is lost. */
  hasRefused = false
  readonly #name: string
  #tenure: Tenure
  #abandonment: Error | undefined
  #isRunning = false
  /** Most callbacks write nothing, and need no list. */
  #writes: PendingWrites | undefined
  #handles: Set<Binding> | undefined

  /** `name` is for errors, such as `lock invoice/7`. */
  constructor(name: string, tenure: Tenure) {
    this.#name = name
    this.#tenure = tenure
  }

  /** Returns `undefined` if a callback in this session needs no binding. */
  static of(name: string, session: Session | undefined, signal: LinkedSignal): Binding | undefined {
    return session !== undefined && replaceable.has(session)
      ? new Binding(name, { session, signal })
      : undefined
  }

  get session(): Session {
    return this.#tenure.session
  }

  get isRunning(): boolean {
    return this.#isRunning
  }

  /** Why another owner may have taken over; `undefined` if none can. */
  get loss(): unknown {
    const { session, signal } = this.#tenure
    if (session.alive.aborted) return session.alive.reason as unknown
    return isRevoked(signal) ? signal.reason : this.#abandonment
  }

  /** The name of an ownership that the calling code has taken inside this callback, such as a lock, and still has. */
  get innerName(): string | undefined {
    const around = callers.get() ?? noBindings
    const inner = around.slice(around.indexOf(this) + 1).find(({ isRunning }) => isRunning)
    const binding = inner ?? HandleScope.values<Binding>()[0]
    return binding && binding.#name
  }

  /** The name of a lock that any code of this callback has acquired, and not released. That includes a helper's. */
  get handleName(): string | undefined {
    const [handle] = this.#handles ?? noBindings
    return handle && handle.#name
  }

  /** Counts this binding's handle as one of the calling callbacks, until `released` aborts. */
  addToCallers(released: LinkedSignal): void {
    for (const caller of callers.get() ?? noBindings) {
      const handles = (caller.#handles ??= new Set()).add(this)
      released.onRelease(() => handles.delete(this))
    }
  }

  /** Calls the callback. It and all that it starts are bound until `end`. */
  begin<T>(fn: () => T): T {
    this.end()
    const outer = callers.get()?.filter(({ isRunning }) => isRunning) ?? []
    this.#isRunning = true
    return callers.begin([...outer, this], fn)
  }

  end(): void {
    this.#isRunning = false
  }

  /** Like `end`, once the pending writes have settled. The later steps of a call such as `addAll` must stay bound. */
  endAfterWrites(): void {
    const settled = this.writesSettled()
    if (settled === undefined) this.end()
    else void settled.then(() => this.end())
  }

  /** Counts a write as the callback's. See `PendingWrites.add`. */
  addWrite(twin: PendingWrite): PendingWrite {
    return (this.#writes ??= new PendingWrites()).add(twin)
  }

  /** Resolves when the callback's writes have settled that are pending now. Returns `undefined` if there are none. */
  writesSettled(): Promise<void> | undefined {
    return this.#writes?.settled()
  }

  /** Lets what the callback has started write again, because its process is the owner again. */
  renew(tenure: Tenure): void {
    this.#tenure = tenure
  }

  /** Refuses the further writes of a callback that no longer keeps the next owner waiting. */
  abandon(reason: Error): void {
    this.#abandonment = reason
  }

  /** Cancels a call when the session ends, or at once if the ownership is lost. `over` ends that wait. */
  cancelAtLoss(over: LinkedSignal, cancel: (error: CoordinationError) => void): void {
    const { alive } = this.session
    if (this.loss !== undefined) cancel(this.#refuse(this.loss))
    else over.onRelease(listen(alive, () => cancel(this.#refuse(alive.reason))))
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

  /** Throws if the callback still runs, although its ownership is lost. */
  throwIfLost(): void {
    if (this.#isRunning && this.loss !== undefined) throw this.#refuse(this.loss)
  }

  #refuse(cause: unknown): CoordinationError {
    this.hasRefused = true
    const message = this.#explain(`another owner may have taken over: ${messageOf(cause)}`)
    const code = this.session.alive.aborted ? (codeOf(cause) ?? 'SESSION_EXPIRED') : 'ABORTED'
    return new CoordinationError(code, message, { cause })
  }

  #explain(why: string): string {
    const [name, { handle }] = [this.#name, this.#tenure]
    if (handle === undefined)
      return `the function of ${name} can no longer write, because ${why}; let the function end`
    return handle === 'scope'
      ? `the code that has acquired ${name} can no longer write, because ${why}; call release()`
      : `this process has lost ${name}, and refuses for up to ${refusalMs} ms all writes that may be its holder's, because ${why}; call release() when the signal aborts, or use lock() instead of acquire()`
  }
}

/** The bindings of one app. A callback's calls to another app are not bound. */
export class Bindings {
  readonly guard: HandleGuard<Binding>
  readonly #sessions = new WeakSet<Session>()

  constructor(clock: Clock) {
    this.guard = new HandleGuard(clock)
  }

  /** Notes a session of the app. */
  add(session: Session): void {
    this.#sessions.add(session)
    replaceable.add(session)
  }

  /** Returns the binding of the calling code. Of nested callbacks, one that is lost counts, or else the outermost, which has the oldest session. */
  current(): Binding | undefined {
    const own = callers.get()?.filter((one) => one.isRunning && this.#sessions.has(one.session))
    return own?.find(isLost) ?? own?.[0]
  }

  /** Like `current`, but handles count too. `path` is that of the map, limiter or topic, if the write has one. */
  ofWrite(path?: string): Binding | undefined {
    const callback = this.current()
    const handles = HandleScope.values<Binding>().filter((one) => this.#sessions.has(one.session))
    if (callback !== undefined && isLost(callback)) return callback
    // A scope also reaches code beside its handle. If only that lock is revoked, a later ownership shows that this is such code.
    const latest = callback ?? handles.at(-1)
    return (
      handles.find(({ session }) => session.alive.aborted) ?? latest ?? this.guard.bindingOf(path)
    )
  }
}

/** Enters a write into the list of its app or session, and into those of the calling callbacks. End it when it settles. */
export function beginWrite(list: PendingWrites): PendingWrite {
  let write = list.add()
  for (const binding of callers.get() ?? noBindings)
    if (binding.isRunning && pendingWritesOf(binding.session) === list)
      write = binding.addWrite(write)
  return write
}

/** Runs a call that writes, and counts it as pending through all its steps. */
export async function asPendingWrite<T>(list: PendingWrites, call: () => Promise<T>): Promise<T> {
  const write = beginWrite(list)
  try {
    return await call()
  } finally {
    write.end()
  }
}

/** Calls `fn` outside every binding. For loops and listeners, which a callback only happens to start. */
export function unbound<T>(fn: () => T): T {
  return callers.without(() => HandleScope.outside(() => exemptUpTo.without(fn)))
}

/** Returns a function like `unbound` that also returns to the current async context. */
export function detacher(): <T>(fn: () => T) => T {
  return unbound(() => AsyncLocalStorage.snapshot())
}

/** Like `unbound`, for Conclave's own writes. They are no owner's, so not even a lost handle refuses them. */
export function housekeeping<T>(fn: () => T): T {
  return unbound(() => unguarded(fn))
}

function isLost({ loss }: Binding): boolean {
  return loss !== undefined
}
