/** Compares the times of schedules with a model that walks minute by minute through the changes of a zone's clocks. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { scheduleStart } from '../../../src/scheduling/schedule/next-step.ts'
import { nextRun, type Missed } from '../../../src/scheduling/times/next-run.ts'
import {
  scheduledTimes,
  type ScheduledTimes,
} from '../../../src/scheduling/times/scheduled-times.ts'

const minuteMs = 60_000
const hourMs = 3_600_000
const seeded = { seed: 20_251_026, numRuns: 150 }

/** Moments at which the clocks of a zone changed. They are in the past, so new rules of zones do not move them. */
const changes = [
  ['Europe/Berlin', '2024-03-31T01:00Z', '2024-10-27T01:00Z'],
  ['America/New_York', '2024-03-10T07:00Z', '2024-11-03T06:00Z'],
  // By half an hour, and by two hours.
  ['Australia/Lord_Howe', '2024-10-05T15:30Z', '2024-04-06T15:00Z'],
  ['Antarctica/Troll', '2024-03-31T01:00Z', '2024-10-27T01:00Z'],
  // At 2:45, with an offset of 12:45.
  ['Pacific/Chatham', '2024-09-28T14:00Z', '2024-04-06T14:00Z'],
  // From, across and up to midnight.
  ['America/Havana', '2024-03-10T05:00Z', '2024-11-03T05:00Z'],
  ['America/Santiago', '2024-09-08T04:00Z', '2024-04-07T03:00Z'],
  ['America/Nuuk', '2024-03-31T01:00Z', '2024-10-27T01:00Z'],
  // No change.
  ['Asia/Kolkata', '2024-02-29T18:30Z'],
  ['UTC', '2025-01-01T00:00Z'],
] as const

/** The hours around a change. */
interface Night {
  readonly zone: string
  /** Each minute, with the time that the zone's clocks show, as if that were UTC. */
  readonly minutes: readonly { readonly ms: number; readonly wallMs: number }[]
}

const nights = changes.flatMap(([zone, ...moments]) => {
  const format = new Intl.DateTimeFormat('sv', {
    timeZone: zone,
    dateStyle: 'short',
    timeStyle: 'short',
  })
  return moments.map((moment): Night => {
    const minutes = Array.from({ length: 8 * 60 }, (_, at) => {
      const ms = Date.parse(moment) - 4 * hourMs + at * minuteMs
      return { ms, wallMs: Date.parse(`${format.format(ms).replace(' ', 'T')}Z`) }
    })
    return { zone, minutes }
  })
})

/** A field of an expression, and the values that it means. */
interface Field {
  readonly text: string
  readonly has: (value: number) => boolean
}

function fields(values: readonly number[], steps: readonly number[]): fc.Arbitrary<Field> {
  const step = fc.constantFrom(...steps)
  const value = fc.constantFrom(...values)
  const list = fc
    .subarray([...values], { minLength: 1 })
    .map((all): Field => ({ text: all.join(','), has: (one) => all.includes(one) }))
  return fc.oneof(
    { weight: 4, arbitrary: list },
    fc.tuple(value, value).map(([a, b]): Field => {
      const [from, upTo] = [Math.min(a, b), Math.max(a, b)]
      return { text: `${from}-${upTo}`, has: (one) => one >= from && one <= upTo }
    }),
    step.map((by): Field => ({ text: by === 1 ? '*' : `*/${by}`, has: (one) => one % by === 0 })),
    fc.tuple(value, step).map(([from, by]): Field => ({
      text: `${from}/${by}`,
      has: (one) => one >= from && (one - from) % by === 0,
    })),
  )
}

/** A schedule in one night. */
interface Case {
  readonly night: Night
  readonly minute: Field
  readonly hour: Field
  /** The days of the week, from 0 for Sunday. */
  readonly day: Field
}

const cases: fc.Arbitrary<Case> = fc.record({
  night: fc.constantFrom(...nights).map((night) => ({
    ...night,
    [fc.toStringMethod]: () => `${night.zone} ${night.minutes[0]!.ms}`,
  })),
  minute: fields([0, 15, 30, 45, 50], [15, 20]),
  hour: fields([0, 1, 2, 3, 14, 23], [1, 2]),
  day: fc.constantFrom<Field>(
    { text: '*', has: () => true },
    { text: 'Saturday', has: (day) => day === 6 },
    { text: 'Sunday', has: (day) => day === 0 },
  ),
})

function timesOf({ night, minute, hour, day }: Case): ScheduledTimes {
  return scheduledTimes(`${minute.text} ${hour.text} * * ${day.text}`, night.zone, 0)
}

/**
 * Returns the times by the rules of Vixie cron. Times of day run once: the first time if they occur twice, and at the
 * change if they are skipped. Schedules with a wildcard or a step follow the clock.
 */
function expectedOf({ night, minute, hour, day }: Case): number[] {
  const isFixed = !/[*/]/.test(minute.text + hour.text)
  const matches = (wallMs: number): boolean => {
    const wall = new Date(wallMs)
    return (
      minute.has(wall.getUTCMinutes()) && hour.has(wall.getUTCHours()) && day.has(wall.getUTCDay())
    )
  }
  let reachedMs = night.minutes[0]!.wallMs - minuteMs
  const due = night.minutes.filter(({ wallMs }) => {
    if (!isFixed) return matches(wallMs)
    let isDue = false
    for (; reachedMs < wallMs; reachedMs += minuteMs) isDue ||= matches(reachedMs + minuteMs)
    return isDue
  })
  return due.map(({ ms }) => ms)
}

function spanOf({ night }: Case): { fromMs: number; upToMs: number } {
  return { fromMs: night.minutes[0]!.ms, upToMs: night.minutes.at(-1)!.ms }
}

/** Moments in a night, from its start: many of them around the change, and on or beside a scheduled time. */
const offsets = fc
  .tuple(fc.integer({ min: 1, max: 31 }), fc.constantFrom(-1_000, -1, 0, 1, 999, 1_000, 400_000))
  .map(([quarters, ms]) => quarters * 15 * minuteMs + ms)

describe('schedules across time zones', () => {
  test('the next and the last time are those of the model, from any moment', async () => {
    const property = fc.property(
      cases,
      fc.array(offsets, { minLength: 6, maxLength: 6 }),
      (one, moments) => {
        const [times, expected] = [timesOf(one), expectedOf(one)]
        const { fromMs, upToMs } = spanOf(one)
        const within = (ms = NaN): number | undefined =>
          ms >= fromMs && ms <= upToMs ? ms : undefined
        for (const nowMs of moments.map((offset) => fromMs + offset)) {
          expect(within(times.after(nowMs))).toBe(expected.find((ms) => ms > nowMs))
          expect(within(times.upTo(nowMs))).toBe(expected.findLast((ms) => ms <= nowMs))
        }
      },
    )

    await fc.assert(property, seeded)
  })

  test('a member that wakes when it is told runs each time once, whatever `missed` is', async () => {
    const policies = fc.constantFrom<Missed>('skip', 'once', 'all')
    const property = fc.property(cases, policies, (one, missed) => {
      const plan = { times: timesOf(one), missed, maxLateMs: minuteMs }
      const { fromMs, upToMs } = spanOf(one)
      const expected = expectedOf(one)
      fc.pre(expected.length <= 16)
      const ran: number[] = []
      for (let nowMs = fromMs; nowMs <= upToMs + 50 && ran.length <= expected.length;) {
        const next = nextRun(plan, ran.at(-1) ?? fromMs - 1, nowMs)
        if (next.type === 'run') ran.push(next.plannedMs)
        else nowMs = next.untilMs + 50
      }

      expect(ran).toEqual(expected)
    })

    await fc.assert(property, { ...seeded, numRuns: 60 })
  })

  test('a record that was written under the same schedule never counts as a changed schedule', async () => {
    const property = fc.property(cases, offsets, (one, offset) => {
      const times = timesOf(one)
      const startedMs = spanOf(one).fromMs + offset
      const plannedMs = times.upTo(startedMs)!
      const stored = {
        state: 'done',
        startedMs,
        plannedMs,
        nextMs: times.after(startedMs),
      } as const

      expect(scheduleStart(times, stored, 0, Infinity)).toEqual({
        sinceMs: plannedMs,
        isChanged: false,
      })
    })

    await fc.assert(property, { ...seeded, numRuns: 60 })
  })
})

test.each([
  ['0 0/5 * * * ?', '2030-01-01T00:05:00Z'],
  ['5/15 * * * *', '2030-01-01T00:05:00Z'],
  ['0 9 * * Monday', '2030-01-07T09:00:00Z'],
  ['0 9 * * saturday-SUNDAY', '2030-01-05T09:00:00Z'],
  ['0 9 1 March,September *', '2030-03-01T09:00:00Z'],
  ['@daily', '2030-01-02T00:00:00Z'],
  ['2030-06-01T09:00:00', '2030-06-01T09:00:00Z'],
])('the plan %s is next due at %s', (when, next) => {
  const nowMs = Date.parse('2030-01-01T00:00:00Z')

  expect(scheduledTimes(when, undefined, nowMs).after(nowMs)).toBe(Date.parse(next))
})

test('a date is a valid schedule after it has passed, and is not due before its millisecond', () => {
  const dateMs = Date.parse('2030-06-01T09:00:00.500Z')
  const times = scheduledTimes('2030-06-01T09:00:00.500Z', undefined, dateMs + hourMs)
  const plannedMs = times.after(0)!

  expect(Math.abs(plannedMs - dateMs)).toBeLessThan(1_000)
  expect([times.upTo(plannedMs - 1), times.upTo(plannedMs)]).toEqual([undefined, plannedMs])
  expect(times.after(plannedMs)).toBeUndefined()
})
