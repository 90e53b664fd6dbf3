/**
 * Computes the times of a schedule: a cron expression, an interval or a date. The times do not depend on the
 * process or its start time, so all members agree on them.
 */
import { CoordinationError } from '@conclave/core'
import { messageOf, show } from '@conclave/core/internal'
import { badOption, classOf, durationOption, isRecord } from '@conclave/runtime'
import { Cron, CronDate, CronPattern } from 'croner'
import { isDateText, zonedDateMs } from './date-text.ts'

/**
 * When a job runs: a cron expression with five fields (minute, hour, day of month, month, day of week), or six with
 * seconds first; one date as ISO 8601 text, such as `2030-01-01T09:00:00`; or an interval in ms, from 1,000 to
 * ten years. Intervals are counted from 1970 in UTC: a job of every 3,600,000 ms runs at each full hour.
 */
export type When =
  | string
  | {
      /** The interval in ms. */
      readonly everyMs: number
    }

/** All scheduled times of a job, in ms since 1970. */
export interface ScheduledTimes {
  /** Returns the first time after `ms`; `undefined` if there is none. */
  after(ms: number): number | undefined
  /** Returns the last time up to `ms`; `undefined` if there is none. */
  upTo(ms: number): number | undefined
}

/** Ten years. */
const maxEveryMs = 315_576_000_000

/** Returns the times of a schedule. Throws `BAD_ARGUMENT` or `BAD_OPTION` if it is invalid, or never has a time. */
export function scheduledTimes(
  when: When,
  timeZone: string | undefined,
  nowMs: number,
): ScheduledTimes {
  if (typeof when === 'string') {
    // A stored schedule can have an empty zone. For the parser that is the machine's, which can differ between members.
    return sharedTimes(when, timeZone === '' ? 'UTC' : (timeZone ?? 'UTC'), nowMs)
  }
  const given: unknown = when
  const { everyMs } = (given ?? {}) as { readonly everyMs?: unknown }
  if (everyMs === undefined) {
    const kind = isRecord(given) ? classOf(given) : ''
    // Other values of Temporal have no time zone, or are no time at all.
    const shown = kind.startsWith('Temporal.') ? `a ${kind}` : show(when)
    const message = `the schedule is ${shown}: expected a cron expression such as '0 3 * * *', { everyMs }, a Date, or a Temporal.Instant or ZonedDateTime`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  if (timeZone !== undefined) throw badOption('timeZone', timeZone, 'leave it out with everyMs')
  const intervalMs = durationOption(everyMs, 'everyMs', 1_000, maxEveryMs, 'an interval in ms')
  return {
    after: (ms) => (Math.floor(ms / intervalMs) + 1) * intervalMs,
    upTo: (ms) => Math.floor(ms / intervalMs) * intervalMs,
  }
}

/** A parsed expression takes about 100 kB. */
const maxParsedCount = 128
const maxResultCount = 16
/** By expression and time zone, the least recently used first. */
const parsed = new Map<string, ScheduledTimes>()

/** Schedules with the same cron expression and time zone share its parsing and its recent results. */
function sharedTimes(expression: string, timeZone: string, nowMs: number): ScheduledTimes {
  if (isDateText(expression) || typeof timeZone !== 'string')
    return cronTimes(expression, timeZone, nowMs)
  const key = JSON.stringify([expression, timeZone])
  let times = parsed.get(key)
  if (times === undefined) {
    const exact = cronTimes(expression, timeZone, nowMs)
    times = { after: bySecond((ms) => exact.after(ms)), upTo: bySecond((ms) => exact.upTo(ms)) }
  }
  parsed.delete(key)
  parsed.set(key, times)
  if (parsed.size > maxParsedCount) parsed.delete(parsed.keys().next().value ?? '')
  return times
}

/** Memoizes `find` per second, the resolution of cron. */
function bySecond(find: ScheduledTimes['after']): ScheduledTimes['after'] {
  const results = new Map<number, number | undefined>()
  return (ms) => {
    const secondMs = ms - (ms % 1_000)
    if (!results.has(secondMs)) {
      if (results.size === maxResultCount) results.clear()
      results.set(secondMs, find(secondMs))
    }
    return results.get(secondMs)
  }
}

/** Full names of days and months. The parser knows their first three letters. */
const fullNames =
  /\b(?:(?:mon|tues|wednes|thurs|fri|satur|sun)day|january|february|march|april|june|july|august|september|october|november|december)\b/gi

const syntax = {
  mode: '5-or-6-parts',
  // Accepts a step with a start, such as `5/15`.
  sloppyRanges: true,
  // As in Vixie cron, `30 2,14 * * *` names times of day: each runs once on a day on which the clocks change.
  fixedTimeRule: 'no-wildcard',
} as const

const dayMs = 86_400_000

function cronTimes(expression: string, timezone: string, nowMs: number): ScheduledTimes {
  try {
    const short = expression.replace(fullNames, (name) => name.slice(0, 3))
    const times = parsedTimes(short, timezone)
    // A date stays valid after it has passed: the service must be able to start again.
    const dateMs = isDateText(short) ? (zonedDateMs(short) ?? times.after(0)) : undefined
    if (dateMs !== undefined) return oneTime(dateMs)
    if (times.after(nowMs) !== undefined) return withSkippedEvenings(times, short, timezone)
  } catch (error) {
    // Replace the parser's error for an unknown zone, which is wrapped twice and gives no valid example.
    const isKnown = isTimeZone(timezone)
    const reason = isKnown
      ? messageOf(error)
      : "there is no such time zone; use a name of the IANA database, such as 'Europe/Berlin'"
    const message = `the schedule ${show(expression)} in the time zone ${show(timezone)} is invalid: ${reason}`
    throw new CoordinationError('BAD_ARGUMENT', message, isKnown ? { cause: error } : {})
  }
  const message = `the schedule ${show(expression)} has no time in the future: change its day or month`
  throw new CoordinationError('BAD_ARGUMENT', message)
}

function isTimeZone(timeZone: string): boolean {
  try {
    return Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone !== ''
  } catch {
    return false
  }
}

function oneTime(dateMs: number): ScheduledTimes {
  return {
    after: (ms) => (dateMs > ms ? dateMs : undefined),
    upTo: (ms) => (dateMs <= ms ? dateMs : undefined),
  }
}

function parsedTimes(expression: string, timezone: string): ScheduledTimes {
  const cron = new Cron(expression, { ...syntax, timezone })
  return {
    after: (ms) => cron.nextRun(new Date(ms))?.getTime(),
    // The parser counts in full seconds, and returns times before the given one.
    upTo: (ms) => cron.previousRuns(1, new Date(ms - (ms % 1_000) + 1_000))[0]?.getTime(),
  }
}

/**
 * Works around a DST gap in the parser. A time that DST skips should run at the transition, but the parser drops it if
 * the gap ends at midnight, as in Greenland, where 23:00 becomes 0:00.
 */
function withSkippedEvenings(
  times: ScheduledTimes,
  expression: string,
  timezone: string,
): ScheduledTimes {
  const { isFixedTime, hour } = new CronPattern(expression, undefined, syntax)
  if (!isFixedTime || hour[23] !== 1) return times
  // A wall time is what the zone's clocks show, as if that were UTC.
  const wallTimes = parsedTimes(expression, 'UTC')
  const wallOf = (ms: number): number => {
    const { year, month, day, hour, minute, second } = new CronDate(new Date(ms), timezone)
    return Date.UTC(year, month, day, hour, minute, second)
  }
  const after = (ms: number): number | undefined => {
    const nextMs = times.after(ms)
    const wallMs = wallTimes.after(wallOf(ms))
    if (wallMs === undefined || nextMs === undefined) return nextMs
    const wallMidnightMs = wallMs - (wallMs % dayMs) + dayMs
    // The offset of the zone half a day later is the one after the change.
    const laterMs = wallMidnightMs + dayMs / 2
    const midnightMs = wallMidnightMs - (wallOf(laterMs) - laterMs)
    const isSkipped = wallOf(midnightMs) === wallMidnightMs && wallOf(midnightMs - 1_000) < wallMs
    return isSkipped && midnightMs > ms ? Math.min(midnightMs, nextMs) : nextMs
  }
  const upTo = (ms: number): number | undefined => {
    const lastMs = times.upTo(ms)
    const addedMs = lastMs === undefined ? undefined : after(lastMs)
    return addedMs !== undefined && addedMs <= ms ? addedMs : lastMs
  }
  return { after, upTo }
}
