/** What the groups of a queue may do: none exceeds its limits, and none waits behind the backlog of another. */
import type { Random } from '@conclave/sim'
import type { QueueGroupLimits } from 'conclave/recipes'
import type { Run } from '../recipe.ts'

/** A job with a group of its own lets at most so many of a backlog start before it. */
const maxOvertakingCount = 6
/** Several workers get this long to notice that the one whose lane has the job is busy. */
const stealMs = 300

/** The groups of one run, and their limits. */
export interface GroupRules {
  readonly names: readonly string[]
  readonly limits: QueueGroupLimits | undefined
}

/** A job, as far as groups are concerned. */
interface GroupedJob {
  readonly serial: number
  readonly options: { readonly group?: string | undefined }
  readonly addedMs: number
  readonly attempts: readonly unknown[]
  readonly mayBeGone: boolean
  readonly mayBeRewound?: true
}

/** The backlog of one group, and a job of another that was added behind it. */
interface Backlog {
  readonly last: GroupedJob
  readonly startsMs: number[]
}

/** What the checks need of the queue's model. */
export interface GroupFacts {
  readonly run: Run
  readonly rules: GroupRules | undefined
  /** True if a second worker exists, which can claim a job and then stall. */
  readonly hasSeveralWorkers: boolean
  /** Returns true if a worker may have been lost with its claims since then. */
  readonly wasLost: (sinceMs: number) => boolean
  /** Returns true if a lost worker may have had a share of the lanes since then. */
  readonly mayShareWithLost: (sinceMs: number) => boolean
  /** Returns true if a worker may have stalled since then. */
  readonly hasStalled: (sinceMs: number) => boolean
}

/** `a` and `dd` share a lane. */
export function drawGroupRules(random: Random): GroupRules | undefined {
  if (random.chance(0.4)) return undefined
  const rate = { limit: random.pick([2, 4]), windowMs: 500 }
  const limits = random.pick([undefined, { maxRunning: 1 }, { rate }, { maxRunning: 2, rate }])
  return { names: ['a', 'a', 'dd', 'c/b'], limits }
}

export class GroupModel {
  readonly #facts: GroupFacts
  readonly #backlogs = new Map<GroupedJob, Backlog>()
  readonly #startsMs = new Map<string, number[]>()

  constructor(facts: GroupFacts) {
    this.#facts = facts
  }

  /** Notes the jobs of one call, of which the last has another group than the rest. */
  onBacklog(jobs: readonly GroupedJob[]): void {
    const backlog = { last: jobs.at(-1)!, startsMs: [] }
    for (const job of jobs.slice(0, -1)) this.#backlogs.set(job, backlog)
  }

  onRestore(): void {
    this.#startsMs.clear()
  }

  /** `running` includes the job. `isTimed` is false while a jump of the clock excuses the rate. */
  onStarted(
    job: GroupedJob,
    start: { group: string | undefined; startMs: number; isTimed: boolean },
    running: readonly GroupedJob[],
  ): void {
    const { run, rules } = this.#facts
    const { group, startMs, isTimed } = start
    run.require(group === job.options.group, `job ${job.serial} has its group, and not ${group}`)
    if (group === undefined) return
    this.#checkTurn(job, startMs)
    const { maxRunning = Infinity, rate } = rules?.limits ?? {}
    const count = running.filter(({ options }) => options.group === group).length
    run.require(count <= maxRunning, `group ${group} runs at most ${maxRunning}, not ${count}`)
    if (rate === undefined || !isTimed) return
    // A start after a block is known before its time, so the starts do not arrive in order.
    const starts = [...(this.#startsMs.get(group) ?? []), startMs].sort((a, b) => a - b)
    this.#startsMs.set(group, starts)
    run.require(
      starts.every((ms, at) => (starts[at + rate.limit] ?? Infinity) - ms >= rate.windowMs),
      `group ${group} starts at most ${rate.limit} jobs in ${rate.windowMs} ms`,
    )
  }

  #checkTurn(job: GroupedJob, startMs: number): void {
    const { run, hasSeveralWorkers, wasLost, mayShareWithLost, hasStalled } = this.#facts
    const { last, startsMs = [] } = this.#backlogs.get(job) ?? {}
    if (last === undefined || last.attempts.length > 0 || last.mayBeGone) return
    startsMs.push(startMs)
    const mayBeForeign = hasSeveralWorkers || mayShareWithLost(last.addedMs)
    // The first claims can be planned while the watch has reported only a part of the call's jobs.
    const fromMs = startsMs[0]! + (mayBeForeign ? stealMs : 0)
    const count = startsMs.filter((ms) => ms > fromMs).length
    const mayBeHeld = wasLost(last.addedMs) || (hasSeveralWorkers && hasStalled(last.addedMs))
    run.require(
      count <= maxOvertakingCount || mayBeHeld || last.mayBeRewound === true,
      `group ${last.options.group} does not starve behind ${count} jobs of ${job.options.group}`,
    )
  }
}
