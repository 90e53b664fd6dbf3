/**
 * Finds the handles of `acquire` that the calling code has asked for. A handle has no callback, so its scope is all that
 * follows the call in its async context, until the release. The requests that a server accepts are outside every scope:
 * a process may take a lock at its start, and hold it for good.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { CallerValue } from './caller.ts'

/** Code with more handles is bound by the latest ones. They share their session, whose end is the usual loss. */
const maxScopes = 8
/** A server inherits the context of its `listen`. */
const serverEvents = ['tracing:net.server.listen:asyncStart', 'http.server.request.start']

const scopes = new CallerValue<readonly HandleScope<unknown>[]>()
const leaveScopes = (): void => scopes.leave()
let openCount = 0

export class HandleScope<T> {
  readonly #path: string
  /** Set from the grant until the end. */
  #value: T | undefined
  #isOpen = true

  /** Call it synchronously from the caller's code. The scope replaces an earlier one of the lock at this path. */
  constructor(path: string) {
    this.#path = path
    if (openCount++ === 0) for (const name of serverEvents) subscribe(name, leaveScopes)
    const outer = scopes.get()?.filter((one) => one.#isOpen && one.#path !== path) ?? []
    scopes.enter([...outer.slice(1 - maxScopes), this])
  }

  /** Returns the values of the caller's scopes, the oldest first. */
  static values<T>(): T[] {
    return scopes.get()?.flatMap((one) => (one.#value === undefined ? [] : [one.#value as T])) ?? []
  }

  /** Calls `fn` outside every scope. */
  static outside<Result>(fn: () => Result): Result {
    return scopes.without(fn)
  }

  begin(value: T): void {
    if (this.#isOpen) this.#value = value
  }

  readonly end = (): void => {
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#value = undefined
    if (--openCount === 0) for (const name of serverEvents) unsubscribe(name, leaveScopes)
  }
}
