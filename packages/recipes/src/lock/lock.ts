/** `Lock`: a fair (FIFO) distributed mutex over one session. */
import type { Call, ReadOptions, Session } from '@conclave/core'
import { checkCallOptions, checkOptions } from '@conclave/runtime'
import { Deadline } from '../support/calls/deadline.ts'
import type { FindBlocker } from './blocker.ts'
import {
  holderKeys,
  LockSide,
  type HoldCall,
  type HolderOptions,
  type LockRequest,
} from './contend.ts'
import type { HeldLock } from './held-lock.ts'
import { layoutOption, type Layout } from './layout.ts'
import { ContenderQueue, type Contender } from './queue.ts'

/** Options of `Lock`. */
export interface LockOptions extends HolderOptions {
  /**
   * The naming scheme of the lock's znodes, which must be the same in all processes. `curator` is compatible with
   * `InterProcessMutex` in Java, and `kazoo` with `Lock` in Python. Default: `native`.
   */
  readonly layout?: Layout | undefined
}

/** Each contender waits for the one before it. */
export const oneAtATime: FindBlocker = (ahead) => {
  const last = ahead.at(-1)
  return last && { path: last.path, until: 'deleted' }
}

/** Returns the request for an exclusive lock. */
export function lockRequest(queue: ContenderQueue, what: string, isOfApp = false): LockRequest {
  return { queue, kind: 'lock', findBlocker: oneAtATime, what, isOfApp }
}

/**
 * A lock at a path. Callers get it in the order in which they asked.
 *
 * It is not reentrant: a function that holds the lock and asks for it again waits for itself. It ends with its session.
 */
export class Lock {
  readonly #queue: ContenderQueue
  readonly #side: LockSide

  /** Creates no znode yet. Throws `BAD_ARGUMENT` or `BAD_OPTION`. */
  constructor(session: Session, path: string, options?: LockOptions) {
    checkOptions(options, [...holderKeys, 'layout'], 'Lock')
    this.#queue = new ContenderQueue(session, path, options, {
      layout: layoutOption(options?.layout),
    })
    this.#side = new LockSide(lockRequest(this.#queue, `lock ${path}`), options)
  }

  /**
   * Waits for the lock. Rejects with `TIMEOUT` or `ABORTED` if the caller cancels. The caller is then no longer queued,
   * unless the error's `outcome` is `unknown`.
   */
  acquire(call?: Call): Promise<HeldLock> {
    return this.#side.acquire(call)
  }

  /**
   * Takes the lock if it is free. Returns `undefined` if somebody has it. Like the calls of a session, it waits for a
   * quorum unless `call` limits that.
   */
  tryAcquire(call?: Call): Promise<HeldLock | undefined> {
    return this.#side.tryAcquire(call)
  }

  /**
   * Waits for the lock, runs `fn`, and releases the lock after `fn` has settled. Returns what `fn` returns. `timeoutMs`
   * limits the wait, and `maxRunMs` the function. Rejects with `LOCK_LOST` if the lock was lost meanwhile.
   */
  run<T>(fn: (held: HeldLock) => T | PromiseLike<T>, call?: HoldCall): Promise<T> {
    return this.#side.run(fn, call)
  }

  /** Returns the member that has the lock; `undefined` if it is free. */
  async holder(options?: ReadOptions): Promise<Contender | undefined> {
    return (await this.#queue.contenders(0, 1, options))[0]
  }

  /**
   * Takes the lock from its holder, or from all readers, and returns who they were. For operators: the signal of a
   * holder aborts, but the next owner does not wait for its function.
   */
  async forceRelease(call?: Call): Promise<readonly Contender[]> {
    const { clock, path } = this.#queue
    const deadline = new Deadline(checkCallOptions(call), clock, `the release of lock ${path}`)
    return deadline.during(({ signal }) => this.#queue.removeHolders(signal))
  }

  /** Returns the members that wait, in their order. */
  async waiters(options?: ReadOptions): Promise<readonly Contender[]> {
    return this.#queue.contenders(1, Infinity, options)
  }
}
