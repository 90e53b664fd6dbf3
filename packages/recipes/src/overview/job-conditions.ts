/** Classifies the health of jobs, for both the dashboard and `conclave jobs`. */
import type { JobState } from './jobs.ts'
import type { SchedulesState } from './schedules.ts'

/**
 * The health of a job:
 * - `held`: a process with a wrong clock ran it for a future time.
 * - `blocked`: it is overdue, because its last run has not ended.
 * - `overdue`: no process runs it, or its last scheduled time was skipped.
 * - `failed`: its last run failed or was interrupted, and no retry is left.
 * - `retrying`: its last run failed or was interrupted, and a retry is pending.
 */
export type JobCondition = 'held' | 'blocked' | 'overdue' | 'failed' | 'retrying' | 'paused' | 'ok'

/** A run is overdue if it has not started this long after it was due. */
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
/** Failed `once` records can be numerous, so they rank after failed scheduled jobs. */
const failedOnceRank = 3

/**
 * Returns the condition of a job, or the worst condition among stored schedules, at `nowMs` (ms since 1970). `paused`
 * takes precedence over failures, because an operator has already acted.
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
  // A `runNow` request is not overdue while another run is in progress.
  const requestDueMs = (isRunning ? undefined : requestedMs) ?? Infinity
  if (nowMs - Math.min(dueMs, requestDueMs) > overdueMs) {
    return isRunning ? 'blocked' : 'overdue'
  }
  if (pausedMs !== undefined) return 'paused'
  if (job.skippedMs !== undefined) return 'overdue'
  if (retryMs !== undefined) return 'retrying'
  return state === 'failed' || state === 'interrupted' ? 'failed' : 'ok'
}

/** Sorts jobs by urgency: stalled, failed, paused, then the rest. The sort is stable. */
export function troubledFirst(jobs: readonly JobState[], nowMs: number): readonly JobState[] {
  const rank = (job: JobState): number => {
    const condition = jobCondition(job, nowMs)
    return job.kind === 'once' && condition === 'failed' ? failedOnceRank : ranks[condition]
  }
  return jobs.toSorted((a, b) => rank(a) - rank(b))
}
