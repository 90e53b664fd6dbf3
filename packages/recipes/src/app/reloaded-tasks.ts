/**
 * Warns of a hot reload: a development server evaluates the program again, which joins again, while the first app still
 * runs the old callbacks. Two apps can also be deliberate, so this never reaches `onError`, which may end the process.
 * reconnecting-session.ts reports a task that one app starts twice.
 */
import { warn } from '@conclave/runtime'
import type { RepeatedWork } from './work.ts'

/** The arguments of one `join`, as far as they stay equal when a program is evaluated again. */
export interface Origin {
  readonly source: unknown
  readonly path: string
  readonly id: string | undefined
}

/** The tasks of all apps in this process, by name. A task leaves when it ends. */
const running = new Map<string, Map<RepeatedWork, Origin>>()

/** Registers a task, and warns if another app of the same origin runs it with another callback or schedule. */
export function warnIfReloaded(task: RepeatedWork, origin: Origin): void {
  const { name, identity } = task
  if (identity === undefined) return
  const named = running.get(name) ?? new Map<RepeatedWork, Origin>()
  const [first, second] = [...named].filter(
    ([{ isStopped }, { source, path, id }]) =>
      !isStopped && source === origin.source && path === origin.path && id === origin.id,
  )
  // Compare only with a single other task, so that many apps cause one warning.
  if (first && !second && first[1] !== origin && first[0].differsFrom(task)) {
    warn(
      'CONCLAVE_RELOADED',
      `${name} runs in two apps of this process at ${origin.path}, with different functions or schedules, so the old one still gets a part of the work. After a hot reload, close the old app or restart the process. If both are intended, give each join() its own id`,
    )
  }
  running.set(name, named.set(task, origin))
  void task.ended.then(() => {
    named.delete(task)
    if (named.size === 0) running.delete(name)
  })
}
