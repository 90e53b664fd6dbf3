/**
 * Handles a hot reload: a development server evaluates the program again, which joins again, while the first app still
 * runs the old callbacks. Two apps can also be deliberate, so a `join` alone stops nothing. Only a task that both have, with
 * different callbacks or schedules, shows that the older app is outdated.
 */
import { warn } from '@conclave/runtime'
import type { RepeatedWork } from './work.ts'

/** The arguments of one `join`, as far as they stay equal when a program is evaluated again. */
export interface Origin {
  readonly source: unknown
  readonly path: string
  readonly id: string | undefined
}

/** The apps of this process that have tasks. */
const busyApps = new Set<ReloadableTasks>()
let appCount = 0

/** The jobs, leaders and partitions of one app. */
export class ReloadableTasks {
  readonly #origin: Origin
  /** Higher for an app that has joined later. */
  readonly #number = (appCount += 1)
  readonly #tasks = new Set<RepeatedWork>()

  constructor(origin: Origin) {
    this.#origin = origin
  }

  /** Registers a task. If another app of the same origin has another form of it, stops the tasks of the older app. */
  add(task: RepeatedWork): void {
    this.#tasks.add(task)
    busyApps.add(this)
    void task.ended.then(() => {
      this.#tasks.delete(task)
      if (this.#tasks.size === 0) busyApps.delete(this)
    })
    for (const other of busyApps) {
      if (other === this || !other.#conflictsWith(task, this.#origin)) continue
      const older = other.#number < this.#number ? other : this
      for (const outdated of older.#tasks) void outdated.stop()
      warn(
        'CONCLAVE_RELOADED',
        `The tasks of an app at ${this.#origin.path} were stopped, as after a hot reload. A newer app of this process runs ${task.name} with another function or schedule. If both apps are intended, give each join() its own id`,
      )
    }
  }

  #conflictsWith(task: RepeatedWork, { source, path, id }: Origin): boolean {
    const own = this.#origin
    if (own.source !== source || own.path !== path || own.id !== id) return false
    return [...this.#tasks].some(
      (one) => one.name === task.name && !one.isStopped && one.differsFrom(task),
    )
  }
}
