/**
 * Keeps a task of node-cron in one process for as long as one of its runs lasts.
 *
 * node-cron does not tell its coordinator whether a task has `noOverlap`. But it applies that option before it asks. So if
 * only the process with a run in progress may take the next fire, the task behaves as it does in a single process.
 */
import { childPath } from '@conclave/core/internal'
import { encodeName, Lock, type HeldLock } from '@conclave/recipes'
import type { FireHost } from './fire-host.ts'

interface Use {
  /** Resolves with `undefined` if another process has the lock. */
  readonly lock: Promise<HeldLock | undefined>
  count: number
}

export class TaskLocks {
  readonly #host: FireHost
  readonly #parent: string
  readonly #timeoutMs: number
  readonly #uses = new Map<string, Use>()

  constructor(host: FireHost, parent: string, timeoutMs: number) {
    this.#host = host
    this.#parent = parent
    this.#timeoutMs = timeoutMs
  }

  /** Calls `run`, unless the task is running in another process. Rejects with `TIMEOUT` if that is not known in time. */
  async during(task: string, run: () => Promise<void>): Promise<void> {
    const use = this.#uses.get(task) ?? { lock: this.#tryLock(task), count: 0 }
    this.#uses.set(task, use)
    use.count += 1
    let held: HeldLock | undefined
    try {
      held = await use.lock
      if (held !== undefined) await run()
    } finally {
      use.count -= 1
      if (use.count === 0) {
        this.#uses.delete(task)
        held?.release().catch(() => undefined)
      }
    }
  }

  async #tryLock(task: string): Promise<HeldLock | undefined> {
    const call = { timeoutMs: this.#timeoutMs }
    const path = childPath(this.#parent, encodeName(task, 'a task'))
    const session = await this.#host.session(call)
    return new Lock(session, path).tryAcquire(call)
  }
}
