/**
 * Validates the timing of new schedules. The cron parser accepts whatever `Date.parse` and ICU do, so `01.02.2030` would
 * mean 2 January, and `BST` Dhaka. Stored schedules are not validated: they keep the meaning that they were set with.
 */
import { CoordinationError } from '@conclave/core'
import { show } from '@conclave/core/internal'
import {
  badOption,
  epochMsOf,
  isPointInTime,
  isRecord,
  refuseUnknownKeys,
  type PointInTime,
} from '@conclave/runtime'

const iso = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d([.,]\d+)?)? ?(Z|[+-]\d\d(:?\d\d)?)?$/i
const zoneName = /\b(GMT|UTC?|[ECMP][SD]T)\b/i
/** Matches three letters, unless they are a name in the IANA database. */
const abbreviation = /^(?!CET|EET|EST|GMT|HST|MET|MST|PRC|ROC|ROK|UCT|UTC|WET)[a-z]{3}$/i

/** Returns true if the text is a single date rather than a cron expression. */
export function isDateText(when: string): boolean {
  return when.includes(':')
}

/**
 * Returns a point in time as text, rounded up to a whole second, and any other kind of schedule unchanged. Throws
 * `BAD_ARGUMENT`.
 */
export function withoutDate<When>(when: When | PointInTime): When | string {
  if (!isPointInTime(when)) return when
  return new Date(Math.ceil(timeOf(when) / 1_000) * 1_000).toISOString()
}

/** Returns the time in ms since 1970. Throws `BAD_ARGUMENT` for an invalid date. */
export function timeOf(time: PointInTime): number {
  const ms = epochMsOf(time)
  if (!Number.isNaN(ms)) return ms
  throw new CoordinationError('BAD_ARGUMENT', 'the schedule is an Invalid Date: pass a valid one')
}

/** Throws `BAD_ARGUMENT` or `BAD_OPTION` for a timing that the parser would accept with another meaning. */
export function checkNewTiming(when: unknown, timeZone: unknown): void {
  if (isRecord(when) && 'everyMs' in when) refuseUnknownKeys(when, ['everyMs'])
  if (typeof when !== 'string') return
  if (timeZone === '' || (typeof timeZone === 'string' && abbreviation.test(timeZone))) {
    const advice = "expected a name of the IANA database, such as 'Europe/London', or none for UTC"
    throw badOption('timeZone', timeZone, advice)
  }
  const fault = isDateText(when) ? faultOfDate(when) : faultOfCron(when)
  if (fault === undefined) return
  throw new CoordinationError('BAD_ARGUMENT', `the schedule ${show(when)} is invalid: ${fault}`)
}

/** Returns the time of a stored date that names its zone, such as `GMT`. The parser would take it for a local time. */
export function zonedDateMs(when: string): number | undefined {
  const ms = isDateText(when) && zoneName.test(when) ? Date.parse(when) : NaN
  return Number.isNaN(ms) ? undefined : ms
}

function faultOfDate(when: string): string | undefined {
  const day = iso.exec(when)?.[1]
  if (day === undefined) return "pass a Date, or ISO 8601 text such as '2030-02-01T09:00:00'"
  // `Date` turns 30 February into a day in March.
  const isInCalendar = (new Date(day).toJSON() as string | null)?.startsWith(day) === true
  return isInCalendar ? undefined : 'the calendar has no such day'
}

/** A `?` outside the days shows that the fields are shifted, as in an expression of AWS, which ends with the year. */
function faultOfCron(when: string): string | undefined {
  const fields = when.trim().split(/\s+/).reverse()
  const [weekday, day] = [0, 2]
  if (fields.every((field, at) => at === weekday || at === day || !field.includes('?'))) return
  return '? is allowed only for the day of the month or of the week. Six fields begin with seconds, and have no year'
}
