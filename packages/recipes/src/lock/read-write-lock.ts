/** `ReadWriteLock`: many readers, or one writer. */
import type { Session } from '@conclave/core'
import { checkOptions } from '@conclave/runtime'
import type { FindBlocker } from './blocker.ts'
import { holderKeys, LockSide, type HolderOptions, type LockRequest } from './contend.ts'
import { lockRequest } from './lock.ts'
import { ContenderQueue } from './queue.ts'

/** A reader waits for the last writer before it, so a writer that waits is not overtaken. */
const afterWriters: FindBlocker = (ahead) => {
  const last = ahead.findLast(({ kind }) => kind !== 'read')
  return last && { path: last.path, until: 'deleted' }
}

/** Returns the request of a reader. */
export function readRequest(queue: ContenderQueue, what: string, isOfApp = false): LockRequest {
  return { queue, kind: 'read', findBlocker: afterWriters, what, isOfApp }
}

/**
 * A lock that many readers can hold at the same time, or one writer. Callers get it in the order in which they asked,
 * so no writer waits forever.
 *
 * A `Lock` at the same path counts as a writer. A read lock cannot be upgraded: release it before you ask for the write
 * lock.
 */
export class ReadWriteLock {
  /** The lock for readers. */
  readonly read: LockSide
  /** The lock for one writer. */
  readonly write: LockSide

  /** Creates no znode yet. Throws `BAD_ARGUMENT` or `BAD_OPTION`. */
  constructor(session: Session, path: string, options?: HolderOptions) {
    checkOptions(options, holderKeys, 'ReadWriteLock')
    const queue = new ContenderQueue(session, path, options)
    this.read = new LockSide(readRequest(queue, `read lock ${path}`), options)
    this.write = new LockSide(lockRequest(queue, `write lock ${path}`), options)
  }
}
