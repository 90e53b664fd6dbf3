/**
 * Lets a function that has a lock enter it again.
 *
 * Invariant: of the calls that one function makes, one at a time is inside. Each of them is the outer function of its own calls.
 */
import type { HeldLock, Holding } from '../lock/held-lock.ts'
import { link, orAborted, type Abortable } from '../support/abort-signals.ts'
import { CallerValue } from '../support/calls/caller.ts'

/** A lock as one function has it. */
export type Held = HeldLock & Pick<Holding, 'ending'>

/** A reentrant lock of the calling function, or of one that has called it. */
export class Entry {
  readonly name: string
  /** What the function gets. */
  readonly held: Held
  /** True once the function has ended, or has released the lock. Later calls queue as usual. */
  isOver = false
  /** The number of calls that have been inside. */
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

  /** Waits for the earlier calls of the function. Rejects when `signal` aborts, or the lock is lost. */
  async enter(signal: Abortable): Promise<Held> {
    const earlier = this.#left
    let leave = (): void => undefined
    const left = new Promise<void>((resolve) => (leave = resolve))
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
    // The lock belongs to the outer function.
    return releasedBy(this.held, () => {
      leave()
      return left
    })
  }

  /** Resolves when the calls that have entered have left. No other one enters. */
  async end(): Promise<void> {
    this.isOver = true
    await this.#left
  }
}

export class Reentry {
  readonly #entries = new CallerValue<readonly Entry[]>()

  /** Returns the lock `name` of the calling function; `undefined` if it does not have it. */
  find(name: string): Entry | undefined {
    return this.#entries.get()?.findLast((one) => one.name === name && !one.isOver)
  }

  /** Calls a function that has these locks. Settles as it does, after all functions that have entered again. */
  async run<T>(entries: readonly Entry[], fn: () => T | PromiseLike<T>): Promise<T> {
    const outer = this.#entries.get()?.filter(({ isOver }) => !isOver) ?? []
    try {
      return await this.#entries.begin([...outer, ...entries], fn)
    } finally {
      await Promise.all(entries.map((one) => one.end()))
      this.#entries.end()
    }
  }
}

/** Returns the lock with another `release`. */
function releasedBy({ signal, token, proof, ending }: Held, release: () => Promise<void>): Held {
  const held = { signal, token, proof, release, [Symbol.asyncDispose]: release }
  return Object.defineProperty(held, 'ending', { value: ending }) as Held
}
