/** Decides when a job runs next, and what happens to the scheduled times that were missed. */
import type { ScheduledTimes } from './scheduled-times.ts'

/**
 * What happens to scheduled times at which no member was there, or the last run had not ended.
 * `skip`: they do not run. `once`: the last one of them runs. `all`: each of them runs, one after
 * the other.
 */
export type Missed = 'skip' | 'once' | 'all'

/** A job's schedule, with its policy for missed times. */
export interface Plan {
  readonly times: ScheduledTimes
  readonly missed: Missed
  /** With `skip`, a scheduled time still runs up to this much later. */
  readonly maxLateMs: number
}

/** What a member does next: run the job for a scheduled time, or look again at a later time. */
export type NextRun =
  | { readonly type: 'run'; readonly plannedMs: number }
  | { readonly type: 'wait'; readonly untilMs: number }

/** Decides what to do now. `lastMs` is the last scheduled time that has run, in any member. */
export function nextRun(
  { times, missed, maxLateMs }: Plan,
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
  // Another member, whose clock is ahead, may have run a time that is still to come here.
  return { type: 'wait', untilMs: times.after(Math.max(lastMs, nowMs)) ?? Infinity }
}
