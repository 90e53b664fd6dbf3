/**
 * The scheduled time of a fire of `@nestjs/schedule`, whose jobs only know when they really ran.
 * That time differs between processes, so they would not agree on the fire.
 */
import type { SchedulerRegistry } from '@nestjs/schedule'

type CronJob = ReturnType<SchedulerRegistry['getCronJob']>

/** A fire as its plan has it. It is the same in every process. */
export interface ScheduledFire {
  readonly plannedMs: number
  /** Time until the next scheduled fire, in ms. */
  readonly periodMs: number
}

/** For a job that runs once, at a date: its fire has no next one. */
const dayMs = 86_400_000
const minuteMs = 60_000

/** Returns the latest scheduled fire that is not after `firedMs`. */
export function scheduledFire({ cronTime }: CronJob, firedMs: number): ScheduledFire {
  const { source } = cronTime
  if (typeof source !== 'string') return { plannedMs: source.toMillis(), periodMs: dayMs }
  // A date in the time zone of the plan.
  const inZone = cronTime.sendAt()
  const nextAfter = (ms: number): number => {
    // In an hour that the clocks repeat, `cron` can answer with a time in the past. The search below would never end.
    for (let fromMs = ms; ; fromMs += minuteMs) {
      const from = inZone.plus({ milliseconds: fromMs - inZone.toMillis() })
      const nextMs = cronTime.getNextDateFrom(from).toMillis()
      if (nextMs > ms) return nextMs
    }
  }
  // The plan only leads forwards, and a fire is rarely late: begin a little before it.
  let backMs = 1_000
  while (nextAfter(firedMs - backMs) > firedMs) backMs *= 4
  let plannedMs = nextAfter(firedMs - backMs)
  for (;;) {
    const nextMs = nextAfter(plannedMs)
    if (nextMs > firedMs) return { plannedMs, periodMs: nextMs - plannedMs }
    plannedMs = nextMs
  }
}
