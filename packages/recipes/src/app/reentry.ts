/**
 * Reentrant locks: lets a callback that holds a lock acquire it again. The held locks are tracked in the async context.
 *
 * Invariant: concurrent nested calls of one callback enter the lock one at a time. The same applies at each level of
 * nesting.
 */
import type { HeldLock, Holding } from '../lock/held-lock.ts'
import { link, orAborted, type Abortable } from '../support/abort-signals.ts'
import { CallerValue } from '../support/calls/caller.ts'

/** A held lock, with its internal members. */
export type Held = HeldLock &
  Pick<Holding, 'ending' | 'session' | 'mayBeLost' | 'findLoss' | 'releaseAfter'>

/** One callback's hold on a reentrant lock. It acts as a mutex for that callback's nested calls. */
export class Entry {
  readonly name: string
  /** The lock object that the callback receives. */
  readonly held: Held
  /** True once the function has ended, or has released the lock. Later calls queue as usual. */
  isOver = false
  /** The number of nested calls that have entered so far. */
  enteredCount = 0
  /** Resolves when all calls that have entered so far have left. */
  #left: Promise<unknown> = Promise.resolve()

  constructor(name: string, held: Held) {
    this.name = name
    this.held = releasedBy(held, () => {
      this.isOver = true
      return held.release()
    })
  }

  /** Enters the lock after earlier nested calls have left. Rejects when `signal` aborts, or the lock is lost. */
  async enter(signal: Abortable): Promise<Held> {
    const earlier = this.#left
    const { promise: left, resolve: leave } = Promise.withResolvers<void>()
    this.#left = earlier.then(() => left)
    const either = link(this.held.ending, signal)
    try {
      await orAborted(earlier, either)
    } catch (error) {
      leave()
      throw error
    } finally {
      either.release()
    }
    this.enteredCount += 1
    // A nested release only admits the next nested call. The outer callback still holds the lock.
    return releasedBy(this.held, () => {
      leave()
      return left
    })
  }

  /** Stops admitting new nested calls, and waits for the pending ones to leave. */
  async end(): Promise<void> {
    this.isOver = true
    await this.#left
  }
}

export class Reentry {
  readonly #entries = new CallerValue<readonly Entry[]>()

  /** Returns the calling callback's hold on the lock `name`; `undefined` if it does not hold that lock. */
  find(name: string): Entry | undefined {
    return this.#entries.get()?.findLast((one) => one.name === name && !one.isOver)
  }

  /**
   * Runs a callback with these locks in its async context. Settles like the callback, once all nested calls have left.
   */
  async run<T>(entries: readonly Entry[], fn: () => T | PromiseLike<T>): Promise<T> {
    const outer = this.#entries.get()?.filter(({ isOver }) => !isOver) ?? []
    try {
      return await this.#entries.begin([...outer, ...entries], fn)
    } finally {
      await Promise.all(entries.map((one) => one.end()))
    }
  }
}

/** Returns the lock with another `release`. */
function releasedBy(inner: Held, release: () => Promise<void>): Held {
  const { signal, token, proof, ending, session } = inner
  const held = { signal, token, proof, release, [Symbol.asyncDispose]: release }
  return Object.defineProperties(held, {
    ending: { value: ending },
    session: { value: session },
    mayBeLost: { get: () => inner.mayBeLost },
    releaseAfter: { value: release },
    findLoss: { value: () => inner.findLoss() },
  }) as Held
}
