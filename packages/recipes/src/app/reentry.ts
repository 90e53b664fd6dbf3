/**
 * Lets a function that has a lock enter it again. `AsyncLocalStorage` tells which calls come from that function. Before
 * Node 24 it slows every promise of the process, so it is only on while a reentrant function runs.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { HeldLock } from '../lock/held-lock.ts'
import type { LockFunction } from './own-waits.ts'

/** A reentrant lock of the calling function, or of one that has called it. */
interface Entry {
  readonly name: string
  readonly held: HeldLock
  /** The functions that have entered it again, and still run. */
  readonly inner: Set<Promise<unknown>>
  isOver: boolean
}

export class Reentry {
  readonly #entries = new AsyncLocalStorage<readonly Entry[]>()
  #runningCount = 0

  /** Calls the function that has taken the lock. Settles as it does, after all functions that have entered again. */
  async begin<T>(name: string, fn: LockFunction<T>, held: HeldLock): Promise<T> {
    const entry: Entry = { name, held, inner: new Set(), isOver: false }
    const release = (): Promise<void> => {
      entry.isOver = true
      return held.release()
    }
    const outer = this.#entries.getStore()?.filter(({ isOver }) => !isOver) ?? []
    this.#runningCount += 1
    try {
      return await this.#entries.run([...outer, entry], fn, releasedBy(release, held))
    } finally {
      while (entry.inner.size > 0) await Promise.allSettled(entry.inner)
      entry.isOver = true
      this.#runningCount -= 1
      if (this.#runningCount === 0) this.#entries.disable()
    }
  }

  /** Calls `fn` at once if the caller has the lock, and rejects if it has lost it. Returns `undefined` otherwise. */
  enter<T>(name: string, fn: LockFunction<T>): Promise<T> | undefined {
    const entry = this.#entries.getStore()?.find((one) => one.name === name && !one.isOver)
    if (entry === undefined) return undefined
    const run = async (): Promise<T> => {
      entry.held.signal.throwIfAborted()
      // The lock belongs to the outer function.
      return fn(releasedBy(() => Promise.resolve(), entry.held))
    }
    const running = run().finally(() => entry.inner.delete(running))
    entry.inner.add(running)
    return running
  }
}

/** Returns the lock with another `release`. */
function releasedBy(release: () => Promise<void>, { signal, token, proof }: HeldLock): HeldLock {
  return { signal, token, proof, release, [Symbol.asyncDispose]: release }
}
