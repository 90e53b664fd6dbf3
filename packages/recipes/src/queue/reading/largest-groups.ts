/** Counts the jobs of each group of a queue, for operators' tools. */
import type { GroupRules } from '../format/group-rules.ts'
import type { JobBatch } from '../format/job-batch.ts'
import type { QueueGroupLimits } from '../format/settings.ts'
import { dueMsOf, stateOf } from '../life/phase.ts'
import type { RowCounts } from '../tail/tail-table.ts'

const largestCount = 100

/** One group of a queue's jobs. */
export interface GroupSummary {
  readonly name: string
  readonly waiting: number
  readonly delayed: number
  readonly running: number
  readonly failed: number
  /** For how long its oldest waiting job has been due. */
  readonly oldestWaitingMs: number | undefined
  readonly isPaused: boolean
  /** The limits that hold for it: its own, or else `perGroup`. */
  readonly limits: QueueGroupLimits | false
  readonly hasOwnLimits: boolean
}

const noJobs = { waiting: 0, delayed: 0, running: 0, failed: 0, oldestMs: Infinity }

/** Collects the groups of the batches that it is given. Jobs that are done do not count. */
export class LargestGroups {
  readonly #nowMs: number
  /** It lasts for one scan, and has at most an entry for each job. */
  readonly #counts = new Map<string, typeof noJobs>()

  constructor(nowMs: number) {
    this.#nowMs = nowMs
  }

  add({ jobs, createdMs }: JobBatch): void {
    for (const job of jobs) {
      if (job.group === undefined) continue
      const state = stateOf(job, createdMs, this.#nowMs)
      if (state === undefined || state === 'done') continue
      const counts = this.#counts.getOrInsertComputed(job.group, () => ({ ...noJobs }))
      counts[state] += 1
      if (state === 'waiting') counts.oldestMs = Math.min(counts.oldestMs, dueMsOf(job, createdMs))
    }
  }

  /** Call this before `add`. */
  addRows({ groups }: RowCounts): void {
    for (const [group, { waiting, delayed, oldestMs = Infinity }] of groups)
      this.#counts.set(group, { ...noJobs, waiting, delayed, oldestMs })
  }

  /** Returns the 100 largest groups, and all that are paused or have their own limits, the largest first. */
  summaries(
    rules: ReadonlyMap<string, GroupRules>,
    perGroup: QueueGroupLimits | false,
  ): GroupSummary[] {
    const sized = [...new Set([...this.#counts.keys(), ...rules.keys()])].map((name) => {
      const counts = this.#counts.get(name) ?? noJobs
      return {
        name,
        counts,
        size: counts.waiting + counts.delayed + counts.running + counts.failed,
      }
    })
    return sized
      .sort((a, b) => b.size - a.size || (a.name < b.name ? -1 : 1))
      .filter(({ name }, at) => at < largestCount || rules.has(name))
      .map(({ name, counts: { oldestMs, ...counts } }) => {
        const { limits, isPaused = false } = rules.get(name) ?? {}
        return {
          name,
          ...counts,
          oldestWaitingMs: counts.waiting === 0 ? undefined : Math.max(0, this.#nowMs - oldestMs),
          isPaused,
          limits: limits ?? perGroup,
          hasOwnLimits: limits !== undefined,
        }
      })
  }
}
