/** Tells operators which jobs need them. The dashboard and `conclave jobs` say the same. */
import type { JobState } from './jobs.ts'
import type { SchedulesState } from './schedules.ts'

/**
 * How a job is doing. `held`: a wrong clock has run it for a future time. `blocked`: it is overdue, because its last run
 * has not ended. `overdue`: no process runs it, or its last time was skipped. `failed`: its last run has failed or was interrupted, for good.
 * `retrying`: the same, and another attempt follows.
 */
export type JobCondition = 'held' | 'blocked' | 'overdue' | 'failed' | 'retrying' | 'paused' | 'ok'

/** What is due and has not begun after this time is overdue. */
const overdueMs = 60_000
const ranks: Readonly<Record<JobCondition, number>> = {
  held: 0,
  blocked: 0,
  overdue: 0,
  failed: 1,
  retrying: 2,
  paused: 4,
  ok: 5,
}
/** Records of `once` can be many, so they come after the scheduled jobs that went wrong. */
const failedOnceRank = 3

/**
 * Returns how a job, or the worst stored plan of a function, is doing at `nowMs`, in ms since 1970. Somebody has dealt with
 * a job that is paused.
 */
export function jobCondition(job: JobState | SchedulesState, nowMs: number): JobCondition {
  if ('planCount' in job) {
    if (job.skippedCount > 0 || nowMs - (job.nextMs ?? nowMs) > overdueMs) return 'overdue'
    return job.failedCount > 0 ? 'failed' : 'ok'
  }
  const { state, isManual, plannedMs, nextMs = Infinity, retryMs, pausedMs, requestedMs } = job
  if (!isManual && (plannedMs ?? nowMs) - nowMs > overdueMs) return 'held'
  const dueMs = pausedMs === undefined ? Math.max(nextMs, retryMs ?? nextMs) : Infinity
  const isRunning = state === 'running'
  // A request may wait for a run of any length.
  if (nowMs - Math.min(dueMs, (isRunning ? undefined : requestedMs) ?? Infinity) > overdueMs) {
    return isRunning ? 'blocked' : 'overdue'
  }
  if (pausedMs !== undefined) return 'paused'
  if (job.skippedMs !== undefined) return 'overdue'
  if (retryMs !== undefined) return 'retrying'
  return state === 'failed' || state === 'interrupted' ? 'failed' : 'ok'
}

/** Returns the jobs that do not run, then those that went wrong, then the paused ones, then the rest in their order. */
export function troubledFirst(jobs: readonly JobState[], nowMs: number): readonly JobState[] {
  const rank = (job: JobState): number => {
    const condition = jobCondition(job, nowMs)
    return job.kind === 'once' && condition === 'failed' ? failedOnceRank : ranks[condition]
  }
  return jobs.toSorted((a, b) => rank(a) - rank(b))
}
