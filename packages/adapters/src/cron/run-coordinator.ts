/**
 * The node-cron adapter: lets only one process run each fire (a scheduled time of a task). fires.ts makes the claim.
 */
import { childPath, validatePath } from '@conclave/core/internal'
import type { Session } from '@conclave/core'
import type { App } from '@conclave/recipes'
import type { RunCoordinator } from 'node-cron'
import { flagOption, durationOption, refuseUnknownKeys, requireBag } from '@conclave/runtime'
import { checkHostVersion } from 'conclave/internal-host'
import { AbandonedFires } from './abandoned-fires.ts'
import { DurableFires } from './durable-fires.ts'
import { fireHostOf } from './fire-host.ts'
import { FireWaits, type FireWait } from './fire-waits.ts'
import { claimFire, type Fire } from './fires.ts'
import { TaskLocks } from './task-locks.ts'

/** Options of `runCoordinator`. */
export interface RunCoordinatorOptions {
  /** The parent of the fires' znodes. Default: `fires` below the path of the app, or `/fires` for a session. */
  readonly path?: string | undefined
  /**
   * How long to wait for the ensemble to decide who runs a fire; node-cron has no timeout of its own. After that time,
   * this process skips the fire, unless it waits for the shared storage. From 1 to 10,000 ms. Default: 4,000.
   */
  readonly timeoutMs?: number | undefined
  /**
   * Whether a fire runs only after the shared storage has its claim. `timeoutMs` does not limit that wait, during which this
   * process claims no later fire of the task. Default: false.
   */
  readonly durable?: boolean | undefined
}

/** The minimum lifetime of a claim. It must cover a late timer, clock skew and `timeoutMs`. */
const minKeepMs = 30_000
/** The key of a fire is the name of its task, and then its time. */
const timeSuffix = /:\d{4}-\d\d-\d\dT[\d:.]+Z$/

/**
 * Returns a coordinator for `setRunCoordinator` of node-cron: each fire of a task with `distributed: true` runs in one
 * process, at most once. Pass the `App` of this process: a session does not last as long as the process. The app's
 * shutdown then lets running tasks finish.
 *
 * Set it before the tasks are created. All processes need the same path.
 */
export function runCoordinator(
  source: App | Session,
  options: RunCoordinatorOptions = {},
): RunCoordinator {
  const bag = requireBag(options, 'the second argument of runCoordinator()')
  refuseUnknownKeys(bag, ['path', 'timeoutMs', 'durable'])
  checkHostVersion('node-cron')
  const host = fireHostOf(source)
  const { path = childPath(host.path, 'fires') } = options
  validatePath(path)
  const timeoutMs = durationOption(options.timeoutMs ?? 4_000, 'timeoutMs', 1, 10_000)
  const durable = flagOption(options.durable, 'durable') ? new DurableFires(host) : undefined
  const claim = (fire: Fire): Promise<boolean> => durable?.claim(fire) ?? claimFire(host, fire)
  const locks = new TaskLocks(`${path}-running`)
  const waits = new FireWaits(host, timeoutMs)
  const abandoned = new AbandonedFires()
  /** Ends the wait for each fire that runs here. */
  const running = new Map<string, () => void>()
  return {
    shouldRun(key, ttlMs) {
      const fire = { parent: path, key, keepMs: Math.max(ttlMs, minKeepMs) }
      const task = key.replace(timeSuffix, '')
      const ended: PromiseWithResolvers<void> = Promise.withResolvers()
      let isAbandoned = false
      const endWatch = abandoned.watch(task, Date.parse(key.slice(task.length + 1)), () => {
        isAbandoned = true
        ended.resolve()
      })
      return new Promise((resolve, reject) => {
        const run = async (wait: FireWait): Promise<void> => {
          // Without a claim, another process can still run the fire.
          if (isAbandoned || !(await claim({ ...fire, wait }))) return
          running.set(key, ended.resolve)
          resolve(true)
          await ended.promise
          running.delete(key)
        }
        const runAlone = async (): Promise<void> =>
          waits.during(task, (wait) => locks.during(wait, () => run(wait)))
        host
          .duringGrace(`task ${key}`, runAlone)
          .finally(endWatch)
          .then(() => resolve(false), reject)
      })
    },
    // The znode stays: a process that asks late must still find it.
    onComplete(key) {
      running.get(key)?.()
    },
  }
}
