/**
 * Keeps a task of node-cron in one process for as long as one of its runs lasts.
 *
 * node-cron does not tell its coordinator whether a task has `noOverlap`. But it applies that option before it asks. So if
 * only the process with a run in progress may take the next fire, the task behaves as it does in a single process.
 */
import { childPath } from '@conclave/core/internal'
import { encodeName, Lock, orAborted, type HeldLock } from '@conclave/recipes'
import type { FireWait } from './fire-waits.ts'

interface Use {
  /** Resolves with `undefined` if another process has the lock. */
  readonly lock: Promise<HeldLock | undefined>
  count: number
}

export class TaskLocks {
  readonly #parent: string
  readonly #uses = new Map<string, Use>()

  constructor(parent: string) {
    this.#parent = parent
  }

  /** Calls `run`, unless the task is running in another process. Rejects with `TIMEOUT` if that is not known in time. */
  async during(wait: FireWait, run: () => Promise<void>): Promise<void> {
    const { task } = wait
    const shared = this.#uses.get(task)
    const use = shared ?? { lock: this.#tryLock(wait), count: 0 }
    this.#uses.set(task, use)
    use.count += 1
    try {
      // Each fire has its own limit, so that only the first one outwaits an outage.
      const held = await (shared ? wait.step((_, signal) => orAborted(use.lock, signal)) : use.lock)
      if (held !== undefined) await run()
    } finally {
      use.count -= 1
      if (use.count === 0) {
        this.#uses.delete(task)
        use.lock.then((lock) => lock?.release()).catch(() => undefined)
      }
    }
  }

  #tryLock(wait: FireWait): Promise<HeldLock | undefined> {
    const path = childPath(this.#parent, encodeName(wait.task, 'a task'))
    return wait.step((session, signal) => new Lock(session, path).tryAcquire({ signal }))
  }
}
