/** What all members of one run of the queue share. The seed chooses its rules. */
import type { Random } from '@conclave/sim'
import type { QueueRate, QueueRetryOptions } from 'conclave/recipes'
import type { Run } from '../recipe.ts'
import type { Database } from './database.ts'
import { drawGroupRules, type GroupRules } from './group-model.ts'
import type { QueueModel } from './model.ts'
import type { QueueProcess } from './process.ts'
import type { Workflows } from './workflows.ts'

/**
 * What a job does, beside what all jobs do by chance:
 * - `slow`: it takes up to 300 ms, and needs as long to notice its signal.
 * - `long`: it runs for 20 s, or until its signal aborts.
 * - `stubborn`: it runs for up to 45 s, and never looks at its signal.
 * - `computing`: it blocks the event loop for up to a second.
 * - `freezing`: its first attempt blocks the event loop for longer than a session lasts. It then continues as a
 *   quick, a long or a stubborn one.
 * - `deadly`: it kills its process, then throws `later`, kills its process again, and then returns.
 * - `doomed`: its first attempt throws `fatal`.
 */
export type Habit =
  | 'quick'
  | 'slow'
  | 'long'
  | 'stubborn'
  | 'computing'
  | 'freezing'
  | 'deadly'
  | 'doomed'

export interface JobData {
  readonly serial: number
  readonly habit: Habit
  /** The number of times that it has called `update`. */
  readonly step: number
  /** It makes a batch worth compacting. */
  readonly padding: string
}

export interface Rules {
  readonly maxRunning: number | undefined
  readonly rate: QueueRate | undefined
  readonly groups: GroupRules | undefined
  /** The members up to this id work. The others only add, and name higher limits, as those of an older deploy might. */
  readonly workerCount: number
  readonly concurrency: number
  /** Of a job without its own `retry`. */
  readonly retry: QueueRetryOptions & { readonly attempts: number }
  /** How long processes live: up to 12 s, even after the faults; up to 80 s; or until a job kills them. */
  readonly lifetime: 'short' | 'varied' | 'endless'
  /** The chance that a process which ends is killed, and not closed. */
  readonly killChance: number
  /** The rare habits of this run. */
  readonly habits: readonly Habit[]
  /** If set, two results of the jobs with a kept id fill the history, so that the others are evicted. */
  readonly maxBytes: number | undefined
}

export interface World {
  readonly run: Run
  readonly rules: Rules
  readonly model: QueueModel
  readonly workflows: Workflows
  readonly database: Database
  /** The current process of each member. */
  readonly processes: Map<number, QueueProcess>
  /** Aborts some time after the faults. From then on, no job holds up the queue. */
  readonly tamed: AbortSignal
}

export function drawRules(random: Random): Rules {
  const rate = { limit: random.pick([10, 20]), windowMs: 1_000 }
  const habits = ['long', 'stubborn', 'computing', 'freezing', 'deadly'] as const
  return {
    maxRunning: random.pick([undefined, undefined, 2, 5]),
    rate: random.pick([undefined, undefined, rate]),
    groups: drawGroupRules(random),
    workerCount: random.pick([1, 2, 3, 3]),
    concurrency: random.pick([1, 3, 10]),
    retry: { attempts: random.pick([2, 4]), backoffMs: 100, maxBackoffMs: 400 },
    lifetime: random.pick(['varied', 'varied', 'endless', 'short'] as const),
    killChance: random.pick([0, 0.4, 0.4]),
    habits: habits.filter(() => random.chance(0.5)),
    maxBytes: random.chance(0.3) ? 400_000 : undefined,
  }
}

export function ignore(): undefined {
  return undefined
}
