/** The scheduled times of stored plans. Plans with the same cron expression and time zone share its parsing and results. */
import { CoordinationError } from '@conclave/core'
import { badOption } from '@conclave/runtime'
import { scheduledTimes, type ScheduledTimes, type When } from '../schedule/scheduled-times.ts'
import type { PlanReading, PlanRecord, PlanTiming } from './plan-znodes.ts'

/** A parsed expression takes about 100 kB. */
const maxParsedCount = 128
const maxResultCount = 16

/** By time zone and expression, the least recently used first. */
const parsed = new Map<string, ScheduledTimes>()

/** Returns the times as they are stored. Throws `BAD_ARGUMENT` or `BAD_OPTION` if they are invalid. */
export function checkTiming(when: When | Date, timeZone: unknown, nowMs: number): PlanTiming {
  if (timeZone !== undefined && typeof timeZone !== 'string') {
    throw badOption('timeZone', timeZone, "expected a name such as 'Europe/Berlin'")
  }
  if (!isDate(when)) {
    if (typeof when === 'string') cronTimes(when, timeZone, nowMs)
    else scheduledTimes(when, timeZone, nowMs)
    return { when: typeof when === 'string' ? when : { everyMs: when.everyMs }, timeZone }
  }
  if (timeZone !== undefined) throw badOption('timeZone', timeZone, 'leave it out with a Date')
  if (!Number.isNaN(when.getTime())) return { when: { atMs: when.getTime() } }
  throw new CoordinationError('BAD_ARGUMENT', 'the plan is an Invalid Date: pass a valid one')
}

/** Returns the times of a plan. Throws if this process cannot follow it, for example in a time zone that it lacks. */
export function timesOf({ plan: { when, timeZone }, sinceMs }: PlanReading): ScheduledTimes {
  if (typeof when === 'string') return cronTimes(when, timeZone, sinceMs)
  if ('everyMs' in when) return scheduledTimes(when, timeZone, sinceMs)
  const { atMs } = when
  return {
    after: (ms) => (atMs > ms ? atMs : undefined),
    upTo: (ms) => (atMs <= ms ? atMs : undefined),
  }
}

/** Returns the time after which those of a plan are still to run. A single date counts also if it had passed at `set`. */
export function coveredMs({ plan: { when }, sinceMs }: PlanReading, record: PlanRecord): number {
  const isSingle = typeof when === 'string' ? when.includes(':') : 'atMs' in when
  return Math.max(record.plannedMs ?? -Infinity, isSingle ? -Infinity : sinceMs)
}

/** Also recognizes the dates of another realm, such as Jest's. */
function isDate(when: unknown): when is Date {
  return Object.prototype.toString.call(when) === '[object Date]'
}

function cronTimes(
  expression: string,
  timeZone: string | undefined,
  nowMs: number,
): ScheduledTimes {
  if (expression.includes(':')) return scheduledTimes(expression, timeZone, nowMs)
  const key = JSON.stringify([expression, timeZone])
  let times = parsed.get(key)
  if (times === undefined) {
    const exact = scheduledTimes(expression, timeZone, nowMs)
    times = { after: bySecond((ms) => exact.after(ms)), upTo: bySecond((ms) => exact.upTo(ms)) }
  }
  parsed.delete(key)
  parsed.set(key, times)
  if (parsed.size > maxParsedCount) parsed.delete(parsed.keys().next().value ?? '')
  return times
}

/** Remembers recent results. The times of cron are whole seconds, so one result holds for a second. */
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
