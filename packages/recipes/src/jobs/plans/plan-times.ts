/** The scheduled times of stored schedules. */
import { badOption } from '@conclave/runtime'
import { retryMsOf } from '../runs/run-record.ts'
import type { Progress } from '../schedule/next-step.ts'
import { checkTexts, isDate, isDateText, timeOf } from '../times/date-text.ts'
import { scheduledTimes, type ScheduledTimes, type When } from '../times/scheduled-times.ts'
import type { PlanReading, PlanRecord, PlanTiming } from './plan-znodes.ts'

/** Returns the times as they are stored. Throws `BAD_ARGUMENT` or `BAD_OPTION` if they are invalid. */
export function checkTiming(when: When | Date, timeZone: unknown, nowMs: number): PlanTiming {
  if (timeZone !== undefined && typeof timeZone !== 'string') {
    throw badOption('timeZone', timeZone, "expected a name such as 'Europe/Berlin'")
  }
  if (!isDate(when)) {
    checkTexts(when, timeZone)
    scheduledTimes(when, timeZone, nowMs)
    return { when: typeof when === 'string' ? when : { everyMs: when.everyMs }, timeZone }
  }
  if (timeZone !== undefined) throw badOption('timeZone', timeZone, 'leave it out with a Date')
  return { when: { atMs: timeOf(when) } }
}

/** Returns the times of a plan. Throws if this process cannot follow it, for example in a time zone that it lacks. */
export function timesOf({ plan: { when, timeZone }, sinceMs }: PlanReading): ScheduledTimes {
  if (typeof when === 'string' || 'everyMs' in when) return scheduledTimes(when, timeZone, sinceMs)
  const { atMs } = when
  return {
    after: (ms) => (atMs > ms ? atMs : undefined),
    upTo: (ms) => (atMs <= ms ? atMs : undefined),
  }
}

/** Returns the time after which those of a plan are still to run. A single date counts also if it had passed at `set`. */
function coveredMs({ plan: { when }, sinceMs }: PlanReading, record: PlanRecord): number {
  const isSingle = typeof when === 'string' ? isDateText(when) : 'atMs' in when
  return Math.max(record.plannedMs ?? -Infinity, isSingle ? -Infinity : sinceMs)
}

/**
 * Returns what decides about the next run of a plan. A run of times that `set` has replaced gets no further attempt,
 * unless its own function has called that.
 */
export function progressOf(
  reading: PlanReading,
  record: PlanRecord,
  times: ScheduledTimes,
): Progress {
  const { plannedMs = 0, skippedMs, sinceMs } = record
  const isOwnTime = (ms: number): boolean => times.upTo(ms) === ms
  // Older versions do not say which times their run had. And a plan from a dump is younger than its record says.
  const isUnknown = sinceMs === undefined || sinceMs < reading.stat.ctime
  const isReplaced = (): boolean =>
    sinceMs !== reading.sinceMs &&
    record.run !== reading.plan.setBy &&
    !(isUnknown && isOwnTime(plannedMs))
  return {
    stored: retryMsOf(record) !== undefined && isReplaced() ? { ...record, attempts: 0 } : record,
    details: reading.plan,
    coveredMs: coveredMs(reading, record),
    skippedMs: skippedMs !== undefined && isOwnTime(skippedMs) ? skippedMs : undefined,
  }
}
