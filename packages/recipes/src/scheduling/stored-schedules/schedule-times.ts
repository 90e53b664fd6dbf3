/**
 * Validates and evaluates the timing of a stored schedule, including what happens when `set` changes it.
 *
 * `reading` is the schedule as it is now, and `record` describes its last run. Each has a `sinceMs`, the time at which
 * its timing was set. If the two differ, `set` has changed the timing since that run began.
 */
import { badOption, isPointInTime, wholeMs, type PointInTime } from '@conclave/runtime'
import type { MissedTimes } from '../runs/history.ts'
import { retryMsOf } from '../runs/run-record.ts'
import type { Progress } from '../schedule/next-step.ts'
import { checkNewTiming, isDateText, timeOf } from '../times/date-text.ts'
import { scheduledTimes, type ScheduledTimes, type When } from '../times/scheduled-times.ts'
import type { ScheduleReading, ScheduleRecord, ScheduleTiming } from './schedule-znodes.ts'

/** Converts the timing to its stored form. Throws `BAD_ARGUMENT` or `BAD_OPTION` if it is invalid. */
export function checkTiming(
  when: When | PointInTime,
  timeZone: unknown,
  nowMs: number,
): ScheduleTiming {
  if (timeZone !== undefined && typeof timeZone !== 'string') {
    throw badOption('timeZone', timeZone, "expected a name such as 'Europe/Berlin'")
  }
  if (!isPointInTime(when)) {
    checkNewTiming(when, timeZone)
    scheduledTimes(when, timeZone, nowMs)
    return { when: typeof when === 'string' ? when : { everyMs: wholeMs(when.everyMs) }, timeZone }
  }
  if (timeZone !== undefined)
    throw badOption('timeZone', timeZone, 'leave it out with a Date, or a time of Temporal')
  return { when: { atMs: timeOf(when) } }
}

/**
 * Returns the scheduled times of a schedule. Throws if this process cannot evaluate them, for example in an unknown
 * time zone.
 */
export function timesOf({
  schedule: { when, timeZone },
  sinceMs,
}: ScheduleReading): ScheduledTimes {
  if (typeof when === 'string' || 'everyMs' in when) return scheduledTimes(when, timeZone, sinceMs)
  const { atMs } = when
  return {
    after: (ms) => (atMs > ms ? atMs : undefined),
    upTo: (ms) => (atMs <= ms ? atMs : undefined),
  }
}

function isSingleDate({ schedule: { when } }: ScheduleReading): boolean {
  return typeof when === 'string' ? isDateText(when) : 'atMs' in when
}

/** Returns the time after which a schedule's times count. A single date counts even if it had passed at `set`. */
function startMs(reading: ScheduleReading): number {
  return isSingleDate(reading) ? -Infinity : reading.sinceMs
}

/**
 * Returns the scheduled times that will never run because they precede the last run, for example if a schedule has run
 * for 10:00 and is then set to the date 09:00. Omits times up to `skippedMs`, which are already reported.
 */
export function backdatedTimes(
  reading: ScheduleReading,
  { plannedMs: lastRunMs, sinceMs = reading.sinceMs }: ScheduleRecord,
  times: ScheduledTimes,
  skippedMs = -Infinity,
): MissedTimes | undefined {
  if (lastRunMs === undefined) return undefined
  // The recurring timing is unchanged since the last run, so all earlier times are accounted for.
  if (!isSingleDate(reading) && sinceMs === reading.sinceMs) return undefined
  const firstMs = times.after(Math.max(startMs(reading), skippedMs)) ?? Infinity
  if (firstMs >= lastRunMs) return undefined
  return { firstMs, lastMs: times.upTo(lastRunMs - 1) ?? firstMs, lateMs: undefined, lastRunMs }
}

/**
 * Returns the state from which a schedule's next run is decided. Changing the timing with `set` cancels pending
 * retries, unless the run's own callback made that change.
 */
export function progressOf(
  reading: ScheduleReading,
  record: ScheduleRecord,
  times: ScheduledTimes,
): Progress {
  const { plannedMs = 0, skippedMs, sinceMs } = record
  const isScheduledTime = (ms: number): boolean => times.upTo(ms) === ms
  // The run's timing is unknown if an older version wrote the record, or if the schedule was loaded from a dump.
  const isRunTimingUnknown = sinceMs === undefined || sinceMs < reading.stat.ctime
  const isTimingReplaced = (): boolean =>
    sinceMs !== reading.sinceMs &&
    record.run !== reading.schedule.setBy &&
    !(isRunTimingUnknown && isScheduledTime(plannedMs))
  return {
    stored:
      retryMsOf(record) !== undefined && isTimingReplaced() ? { ...record, attempts: 0 } : record,
    details: reading.schedule,
    coveredMs: Math.max(record.plannedMs ?? -Infinity, startMs(reading)),
    skippedMs: skippedMs !== undefined && isScheduledTime(skippedMs) ? skippedMs : undefined,
  }
}
