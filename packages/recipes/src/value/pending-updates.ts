/**
 * Counts the updates of one znode as pending writes, which ownerships wait for. An update runs a function of the
 * application, and that may itself wait for the lock whose release waits for the update. So while a function is overdue,
 * neither its update nor those queued behind it count. It may also wait for one of those, so that is reported.
 */
import { CoordinationError } from '@conclave/core'
import { asNotice } from '../support/application-callbacks.ts'
import { beginWrite } from '../support/calls/binding.ts'
import type { PendingWrite } from '../support/calls/pending-writes.ts'
import type { Sessions } from '../support/calls/sessions.ts'
import { isThenable } from '../support/calls/thenable.ts'
import { startTimer } from '../support/clock.ts'

const overdueMs = 5_000

export class PendingUpdates {
  readonly #sessions: Sessions
  /** Needs no limit: each entry is a pending call. */
  readonly #writes = new Set<PendingWrite>()
  readonly #path: string
  #isOverdue = false
  #isReported = false

  constructor(sessions: Sessions, path: string) {
    this.#sessions = sessions
    this.#path = path
  }

  async track<T>(update: () => Promise<T>): Promise<T> {
    if (this.#isOverdue) {
      this.#report()
      return update()
    }
    const write = beginWrite(this.#sessions.pendingWrites)
    this.#writes.add(write)
    try {
      return await update()
    } finally {
      this.#writes.delete(write)
      write.end()
    }
  }

  /** Awaits the function of the update whose turn it is. */
  async awaitChange<T>(result: T | PromiseLike<T>): Promise<T> {
    if (!isThenable(result)) return result
    const cancel = startTimer(this.#sessions.clock, overdueMs, () => {
      this.#isOverdue = true
      for (const write of this.#writes) write.end()
      if (this.#writes.size > 1) this.#report()
    })
    try {
      return await result
    } finally {
      cancel()
      this.#isOverdue = this.#isReported = false
    }
  }

  #report(): void {
    if (this.#isReported) return
    this.#isReported = true
    const message = `the function of an update has run for over ${overdueMs} ms, and other updates of ${this.#path} wait behind it. If it waits for one of those, or for a lock whose holder does, it never ends: take the lock before the update`
    this.#sessions.onError?.(asNotice(new CoordinationError('TIMEOUT', message)), 'update')
  }
}
