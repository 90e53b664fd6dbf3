/** Decides when a job runs next, and what happens to the scheduled times that were missed. */
import type { ScheduledTimes } from './scheduled-times.ts'

/**
 * What happens to scheduled times at which no process was running, or the last run had not ended.
 * `skip`: they do not run. `once`: the last one of them runs. `all`: each of them runs, one after
 * the other.
 */
export type Missed = 'skip' | 'once' | 'all'

/** A job's schedule, with its policy for missed times. */
export interface JobSchedule {
  readonly times: ScheduledTimes
  readonly missed: Missed
  /** With `skip`, a scheduled time still runs if it is at most this late. */
  readonly maxLateMs: number
  /** True for the default policy. It is `once`, but `skip` for a time that was paused, or is recorded as skipped. */
  readonly keepsSkips?: boolean | undefined
}

/** What a process does next: run the job for a scheduled time, or look again at a later time. */
export type NextRun =
  | { readonly type: 'run'; readonly plannedMs: number }
  | { readonly type: 'wait'; readonly untilMs: number }

/** Decides what to do now. `lastMs` is the last scheduled time that has run, in any process. */
export function nextRun(
  { times, missed, maxLateMs }: JobSchedule,
  lastMs: number,
  nowMs: number,
): NextRun {
  const latestMs = times.upTo(nowMs)
  if (latestMs !== undefined && latestMs > lastMs) {
    if (missed === 'all') return { type: 'run', plannedMs: times.after(lastMs) ?? latestMs }
    if (missed === 'once' || nowMs - latestMs <= maxLateMs) {
      return { type: 'run', plannedMs: latestMs }
    }
  }
  // `lastMs` can be in the future, if a process whose clock is ahead has run the job.
  return { type: 'wait', untilMs: times.after(Math.max(lastMs, nowMs)) ?? Infinity }
}
