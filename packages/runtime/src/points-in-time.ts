/** Reads the times that applications pass: dates, and the exact times of Temporal. */
import { classOf } from './option-checks.ts'

/** A `Date`, a `Temporal.Instant` or a `Temporal.ZonedDateTime`. The type names only a field, so it needs no types of Temporal. */
export type PointInTime = Date | { readonly epochMilliseconds: number }

const classes = new Set(['Date', 'Temporal.Instant', 'Temporal.ZonedDateTime'])

/** Also recognizes the values of a polyfill, and of another realm, such as Jest's. */
export function isPointInTime(value: unknown): value is PointInTime {
  return typeof value === 'object' && value !== null && classes.has(classOf(value))
}

/** Returns the time in ms since 1970; `NaN` for an invalid date. */
export function epochMsOf(time: PointInTime): number {
  return 'epochMilliseconds' in time ? time.epochMilliseconds : time.getTime()
}
