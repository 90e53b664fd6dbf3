/** `ReadWriteLock`: many readers, or one writer. */
import type { Call, Session } from '@conclave/core'
import { checkOptions } from '@conclave/runtime'
import type { FindBlocker } from './blocker.ts'
import { acquire, runHolding, tryAcquire, type HeldLock, type LockRequest } from './held-lock.ts'
import { oneAtATime } from './lock.ts'
import { ContenderQueue, queueKeys, type QueueOptions } from './queue.ts'

/** A reader waits for the last writer before it, so a writer that waits is not overtaken. */
const afterWriters: FindBlocker = (ahead) => {
  const last = ahead.findLast(({ kind }) => kind !== 'read')
  return last && { path: last.path, until: 'deleted' }
}

/** One side of a `ReadWriteLock`. */
export class LockSide {
  readonly #request: LockRequest

  /** @internal Create a `ReadWriteLock`. */
  constructor(request: LockRequest) {
    this.#request = request
  }

  /** Waits for the lock, as `Lock.acquire` does. */
  acquire(call?: Call): Promise<HeldLock> {
    return acquire(this.#request, call)
  }

  /** Takes the lock if nobody is in its way. Returns `undefined` otherwise. */
  tryAcquire(call?: Call): Promise<HeldLock | undefined> {
    return tryAcquire(this.#request, call)
  }

  /** Waits for the lock, runs `fn`, and releases the lock after `fn` has settled. */
  run<T>(fn: (held: HeldLock) => T | PromiseLike<T>, call?: Call): Promise<T> {
    return runHolding(() => this.acquire(call), fn, this.#request.what)
  }
}

/**
 * A lock that many readers can hold at the same time, or one writer. Members get it in the order in which they asked, so
 * no writer waits forever.
 *
 * A `Lock` at the same path is one more writer. A reader cannot become a writer: release the one lock before you ask for the other.
 */
export class ReadWriteLock {
  /** The lock for readers. */
  readonly read: LockSide
  /** The lock for one writer. */
  readonly write: LockSide

  /** Creates no znode yet. Throws `BAD_ARGUMENT` or `BAD_OPTION`. */
  constructor(session: Session, path: string, options?: QueueOptions) {
    checkOptions(options, queueKeys, 'ReadWriteLock')
    const queue = new ContenderQueue(session, path, options)
    const what = (side: string): string => `${side} lock ${path}`
    this.read = new LockSide({
      queue,
      kind: 'read',
      findBlocker: afterWriters,
      what: what('read'),
    })
    this.write = new LockSide({
      queue,
      kind: 'lock',
      findBlocker: oneAtATime,
      what: what('write'),
    })
  }
}
