/** `Lock`: one owner at a time, in the order in which they asked. */
import type { Call, ReadOptions, Session } from '@conclave/core'
import { checkOptions } from '@conclave/runtime'
import type { FindBlocker } from './blocker.ts'
import { acquire, runHolding, tryAcquire, type HeldLock, type LockRequest } from './held-lock.ts'
import { layoutOption, type Layout } from './layout.ts'
import { ContenderQueue, queueKeys, type Contender, type QueueOptions } from './queue.ts'

/** Options of `Lock`. */
export interface LockOptions extends QueueOptions {
  /**
   * Whose znodes the lock uses. All processes that use the lock need the same. `curator`: those of `InterProcessMutex`
   * in Java. `kazoo`: those of `Lock` in Python. Default: `native`.
   */
  readonly layout?: Layout | undefined
}

/** Each contender waits for the one before it. */
export const oneAtATime: FindBlocker = (ahead) => {
  const last = ahead.at(-1)
  return last && { path: last.path, until: 'deleted' }
}

/**
 * A lock at a path. The members get it in the order in which they asked.
 *
 * It is not reentrant: a function that holds the lock and asks for it again waits for itself. It ends with its session.
 */
export class Lock {
  readonly #queue: ContenderQueue
  readonly #request: LockRequest

  /** Creates no znode yet. Throws `BAD_ARGUMENT` or `BAD_OPTION`. */
  constructor(session: Session, path: string, options?: LockOptions) {
    checkOptions(options, [...queueKeys, 'layout'], 'Lock')
    this.#queue = new ContenderQueue(session, path, options, {
      layout: layoutOption(options?.layout),
    })
    const what = `lock ${path}`
    this.#request = { queue: this.#queue, kind: 'lock', findBlocker: oneAtATime, what }
  }

  /**
   * Waits for the lock. Rejects with `TIMEOUT` or `ABORTED` if the caller cancels. It has left the
   * queue then, unless the outcome is `unknown`.
   */
  acquire(call?: Call): Promise<HeldLock> {
    return acquire(this.#request, call)
  }

  /**
   * Takes the lock if it is free. Returns `undefined` if somebody has it. Like the calls of a session, it waits for a
   * quorum unless `call` limits that.
   */
  tryAcquire(call?: Call): Promise<HeldLock | undefined> {
    return tryAcquire(this.#request, call)
  }

  /**
   * Waits for the lock, runs `fn`, and releases the lock after `fn` has settled. Returns what `fn` returns. `call`
   * limits the wait, not the function.
   */
  run<T>(fn: (held: HeldLock) => T | PromiseLike<T>, call?: Call): Promise<T> {
    return runHolding(() => this.acquire(call), fn, this.#request.what)
  }

  /** Returns the member that has the lock; `undefined` if it is free. */
  async holder(options?: ReadOptions): Promise<Contender | undefined> {
    const names = await this.#queue.names(options)
    return (await this.#queue.describe(names.slice(0, 1)))[0]
  }

  /** Returns the members that wait, in their order. */
  async waiters(options?: ReadOptions): Promise<readonly Contender[]> {
    const names = await this.#queue.names(options)
    return this.#queue.describe(names.slice(1))
  }
}
