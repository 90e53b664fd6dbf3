/** Async context that identifies which application callback started the current code, even across timers. */
import { AsyncLocalStorage } from 'node:async_hooks'

const storage = new AsyncLocalStorage<ReadonlyMap<object, unknown>>()

/** A value that a function passes on to all code that it starts. */
export class CallerValue<T> {
  /** Returns the value of the function that has started the caller; `undefined` if there is none. */
  get(): T | undefined {
    return storage.getStore()?.get(this) as T | undefined
  }

  /** Calls `fn` with the value set. */
  begin<Result>(value: T, fn: () => Result): Result {
    return storage.run(new Map(storage.getStore()).set(this, value), fn)
  }

  /** Like `begin`, for the rest of the calling code, and all that it starts. */
  enter(value: T): void {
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

  /** Returns the context without this value; `undefined` if it has none. */
  #others(): ReadonlyMap<object, unknown> | undefined {
    const values = storage.getStore()
    if (values?.has(this) !== true) return undefined
    const others = new Map(values)
    others.delete(this)
    return others
  }
}
