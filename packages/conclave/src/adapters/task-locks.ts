/**
 * Keeps a task of node-cron in one process for as long as one of its runs lasts.
 *
 * node-cron does not tell its coordinator whether a task has `noOverlap`. But it applies that option before it asks. So if
 * only the process with a run in progress may take the next fire, the task behaves as it does in a single process.
 */
import type { Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { encodeName, Lock, type App, type HeldLock } from '@conclave/recipes'

interface Use {
  /** Resolves with `undefined` if another process has the lock. */
  readonly lock: Promise<HeldLock | undefined>
  count: number
}

export class TaskLocks {
  readonly #source: App | Session
  readonly #parent: string
  readonly #timeoutMs: number
  readonly #uses = new Map<string, Use>()

  constructor(source: App | Session, parent: string, timeoutMs: number) {
    this.#source = source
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
    const [source, call] = [this.#source, { timeoutMs: this.#timeoutMs }]
    const path = childPath(this.#parent, encodeName(task, 'a task'))
    const session = 'eachSession' in source ? await source.session(call) : source
    return new Lock(session, path).tryAcquire(call)
  }
}
