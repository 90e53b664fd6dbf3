/**
 * Validates the date strings and time zones of schedules. The cron parser accepts whatever `Date.parse` does, so
 * `01.02.2030` would silently mean 2 January. Only new schedules are validated: stored ones must stay readable.
 */
import { warn } from '@conclave/runtime'
import { CoordinationError } from '@conclave/core'
import { show } from '@conclave/core/internal'

const iso = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d([.,]\d+)?)? ?(Z|[+-]\d\d(:?\d\d)?)?$/i
const dayAndMonth = /(?<![\d./-])(\d{1,2})[./ -]+(\d{1,2})[./ -]+\d{4}/
/** Matches the time of day and everything after it, except a trailing year. */
const timeOfDay = /T?\d{1,2}:\d\d.*?(?= \d{4}$|$)/i
const zoneName = /\b(GMT|UTC?|[ECMP][SD]T)\b/i
const advice = "write it as ISO 8601 text, such as '2030-02-01T09:00:00'"

/** Each kind of warning is given once: a service can set thousands of schedules. */
const warned = new Set<string>()

/** Returns true if the text is a single date rather than a cron expression. */
export function isDateText(when: string): boolean {
  return when.includes(':')
}

/** Also recognizes the dates of another realm, such as Jest's. */
export function isDate(when: unknown): when is Date {
  return Object.prototype.toString.call(when) === '[object Date]'
}

/**
 * Returns a `Date` as text, rounded up to a whole second, and any other kind of schedule unchanged. Throws
 * `BAD_ARGUMENT`.
 */
export function withoutDate<When>(when: When | Date): When | string {
  if (!isDate(when)) return when
  return new Date(Math.ceil(timeOf(when) / 1_000) * 1_000).toISOString()
}

/** Returns the time of a `Date`. Throws `BAD_ARGUMENT` if it is invalid. */
export function timeOf(date: Date): number {
  if (!Number.isNaN(date.getTime())) return date.getTime()
  throw new CoordinationError('BAD_ARGUMENT', 'the plan is an Invalid Date: pass a valid one')
}

/**
 * Throws `BAD_ARGUMENT` for a date that would be misread. Warns of other dates that are not ISO 8601, and of an empty
 * zone.
 */
export function checkTexts(when: unknown, timeZone: unknown): void {
  if (typeof when !== 'string') return
  if (timeZone === '') {
    warnOnce(
      'CONCLAVE_EMPTY_TIME_ZONE',
      `the plan ${show(when)} has an empty timeZone, which means UTC: name a zone, such as 'Europe/Berlin', or leave it out`,
    )
  }
  if (!isDateText(when)) return
  const fault = faultOf(when.trim().replace(timeOfDay, ''))
  if (fault !== undefined) {
    throw new CoordinationError(
      'BAD_ARGUMENT',
      `the plan ${show(when)} is invalid: ${fault}; ${advice}`,
    )
  }
  if (!iso.test(when))
    warnOnce('CONCLAVE_DATE_FORMAT', `the plan ${show(when)} is no standard date: ${advice}`)
}

/** Returns the time of a date that names its zone, such as `GMT`. The parser would take it for a local time. */
export function zonedDateMs(when: string): number | undefined {
  const ms = isDateText(when) && zoneName.test(when) ? Date.parse(when) : NaN
  return Number.isNaN(ms) ? undefined : ms
}

function faultOf(date: string): string | undefined {
  if (!/\d{4}/.test(date)) return 'it has no year of four digits'
  const [, first, second] = dayAndMonth.exec(date)?.map(Number) ?? []
  if (first !== second && Math.max(first ?? 0, second ?? 0) <= 12) {
    return 'either of its first two numbers can be the month'
  }
  // Detect overflow: `Date` turns 30 February into a day in March.
  const day = new Date(`${date} 12:00`).getDate()
  const numbers = date.match(/\d+/g)?.map(Number) ?? []
  const isRolledOver = day <= 3 && numbers.some((one) => one >= 29 && one <= 31)
  return isRolledOver ? 'its month has no such day' : undefined
}

function warnOnce(code: string, message: string): void {
  if (warned.has(code)) return
  warned.add(code)
  warn(code, message)
}
