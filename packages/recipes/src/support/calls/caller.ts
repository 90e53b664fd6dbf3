/**
 * Async context that identifies which application callback started the current code, even across timers.
 * `AsyncLocalStorage` slows down every promise in the process before Node 24, so it is reference-counted, and disabled
 * while unused.
 */
import { AsyncLocalStorage } from 'node:async_hooks'

const storage = new AsyncLocalStorage<ReadonlyMap<object, unknown>>()
let userCount = 0

/** A value that a function passes on to all code that it starts. */
export class CallerValue<T> {
  /** Returns the value of the function that has started the caller; `undefined` if there is none. */
  get(): T | undefined {
    return storage.getStore()?.get(this) as T | undefined
  }

  /** Calls `fn` with the value set. Pair each call with one `end()`; the value stays readable at least until then. */
  begin<Result>(value: T, fn: () => Result): Result {
    userCount += 1
    return storage.run(new Map(storage.getStore()).set(this, value), fn)
  }

  /** Like `begin`, for the rest of the calling code, and all that it starts. */
  enter(value: T): void {
    userCount += 1
    storage.enterWith(new Map(storage.getStore()).set(this, value))
  }

  /** Calls `fn` without the value. */
  without<Result>(fn: () => Result): Result {
    const others = this.#others()
    return others === undefined ? fn() : storage.run(others, fn)
  }

  /** Removes the value for the rest of the calling code. */
  leave(): void {
    const others = this.#others()
    if (others !== undefined) storage.enterWith(others)
  }

  end(): void {
    userCount -= 1
    if (userCount === 0) storage.disable()
  }

  /** Returns the context without this value; `undefined` if it has none. */
  #others(): ReadonlyMap<object, unknown> | undefined {
    const values = storage.getStore()
    if (values?.has(this) !== true) return undefined
    const others = new Map(values)
    others.delete(this)
    return others
  }
}
