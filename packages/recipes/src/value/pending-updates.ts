/**
 * Counts the updates of one value as pending writes, which ownerships wait for. An update runs a function of the
 * application, and that may itself wait for the lock whose release waits for the update. So while a function is overdue,
 * neither its update nor those queued behind it count.
 */
import { beginWrite } from '../support/calls/binding.ts'
import type { PendingWrite } from '../support/calls/pending-writes.ts'
import type { Sessions } from '../support/calls/sessions.ts'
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

  /** Awaits the result of an update's function. A value calls one function at a time. */
  async awaitChange<T>(result: T | Promise<T>): Promise<T> {
    if (typeof (result as Partial<Promise<T>> | undefined)?.then !== 'function') return result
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
