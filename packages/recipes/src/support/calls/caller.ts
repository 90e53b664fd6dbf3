/**
 * Tells which function of the application has started the running code, also through timers and callbacks. This takes
 * `AsyncLocalStorage`, which slows every promise of the process before Node 24. So it is only on while somebody needs it.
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

  /** Calls `fn` with this value. It stays readable at least until `end()`, which must follow once. */
  begin<Result>(value: T, fn: () => Result): Result {
    userCount += 1
    return storage.run(new Map(storage.getStore()).set(this, value), fn)
  }

  end(): void {
    userCount -= 1
    if (userCount === 0) storage.disable()
  }
}
