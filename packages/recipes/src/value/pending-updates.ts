/**
 * Counts the updates of one znode as pending writes, which ownerships wait for. An update runs a function of the
 * application, and that may itself wait for the lock whose release waits for the update. So while a function is overdue,
 * neither its update nor those queued behind it count.
 */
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
  #isOverdue = false

  constructor(sessions: Sessions) {
    this.#sessions = sessions
  }

  async track<T>(update: () => Promise<T>): Promise<T> {
    if (this.#isOverdue) return update()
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
    })
    try {
      return await result
    } finally {
      cancel()
      this.#isOverdue = false
    }
  }
}
