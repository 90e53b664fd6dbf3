/**
 * Decides what to do next with one stored schedule: run, skip, report or wait. Builds on the rules for jobs in
 * next-step.ts, and adds the reporting of lost runs, and a lateness that excludes time spent in the queue.
 */
import type { MissedTimes } from '../runs/history.ts'
import { isLost } from '../runs/run-record.ts'
import { allowsAnother, type RunRules } from '../runs/run-rules.ts'
import { nextAttempt, type NextAttempt } from '../schedule/next-step.ts'
import type { JobSchedule } from '../times/next-run.ts'
import { backdatedTimes, progressOf, timesOf } from './schedule-times.ts'
import type { ScheduleState } from './schedule-znodes.ts'

/** The options that all schedules of one callback share. */
export type ScheduleRules = RunRules & Omit<JobSchedule, 'times'>

/**
 * The next step of a schedule, and when it is due. `dueMs` is `Infinity` if only a write can make the schedule due.
 * `report`: its last run was interrupted with no retry left, and no process has reported that.
 */
export type ScheduleStep = { readonly isRetry?: boolean } & (
  | (NextAttempt & { readonly type: 'run' })
  | { readonly type: 'skip'; readonly dueMs: number; readonly missed: MissedTimes }
  | { readonly type: 'report' | 'wait'; readonly dueMs: number }
)

/**
 * Decides the next step. `availableMs` is the end of the last downtime, in which no process could run schedules. Throws
 * if this process cannot evaluate the schedule's timing.
 */
export function scheduleStep(
  rules: ScheduleRules,
  { reading, record }: ScheduleState,
  availableMs: number,
  nowMs: number,
): ScheduleStep {
  if (record.state === 'running') return { type: 'wait', dueMs: Infinity }
  const times = timesOf(reading)
  const progress = progressOf(reading, record, times)
  // Retries can also be cancelled by a `set`, or by a lowered `retry` option.
  const isLastAttempt = isLost(progress.stored) || !allowsAnother(rules, record)
  if (record.state === 'interrupted' && isLastAttempt && record.isReported !== true) {
    return { type: 'report', dueMs: Math.min(record.startedMs ?? nowMs, nowMs) }
  }
  // From `readyMs` on, the schedule could have run, and was only queued. Extend `maxLateMs` by that wait, unless the latest
  // scheduled time is already recorded as skipped.
  const readyMs = Math.max(
    availableMs,
    reading.sinceMs,
    record.endedMs ?? 0,
    reading.schedule.resumedMs ?? 0,
  )
  const isSkipped = progress.skippedMs !== undefined && progress.skippedMs === times.upTo(nowMs)
  const maxLateMs = rules.maxLateMs + (isSkipped ? 0 : Math.max(0, nowMs - readyMs))
  const { missed, keepsSkips } = rules
  const next = nextAttempt({ times, missed, maxLateMs, keepsSkips }, rules, progress, nowMs)
  if (next.type === 'paused') return { type: 'wait', dueMs: Infinity }
  if (next.type === 'backoff') return { type: 'wait', dueMs: next.untilMs, isRetry: true }
  if (next.type === 'run' && (next.planned.attempt ?? 1) > 1) return { ...next, isRetry: true }
  // `set` can move a schedule to times earlier than its last run. Those never run, so record them as skipped first.
  const backdated = backdatedTimes(reading, record, times, progress.skippedMs)
  if (backdated !== undefined) return { type: 'skip', dueMs: nowMs, missed: backdated }
  if (next.type === 'run') return next
  if (next.missed === undefined) return { type: 'wait', dueMs: next.untilMs }
  return { type: 'skip', dueMs: next.missed.lastMs, missed: next.missed }
}
