/**
 * Computes the scheduled time of a fire (one triggering of a job) of `@nestjs/schedule`. Its jobs only know when they
 * actually ran, which differs between processes, and so cannot identify the fire.
 */
import type { SchedulerRegistry } from '@nestjs/schedule'

type CronJob = ReturnType<SchedulerRegistry['getCronJob']>

/** A fire according to the cron expression, which is the same in every process. */
export interface ScheduledFire {
  readonly plannedMs: number
  /** Time until the next scheduled fire, in ms. */
  readonly periodMs: number
}

/** The period assumed for a one-off job, which has no next fire. */
const dayMs = 86_400_000
const minuteMs = 60_000

/** Returns the latest scheduled fire that is not after `firedMs`. */
export function scheduledFire({ cronTime }: CronJob, firedMs: number): ScheduledFire {
  const { source } = cronTime
  if (typeof source !== 'string') return { plannedMs: source.toMillis(), periodMs: dayMs }
  // Any date in the job's time zone.
  const inZone = cronTime.sendAt()
  const nextAfter = (ms: number): number => {
    // In the repeated hour at the end of DST, `cron` can return a past time. Skip ahead, or the search below never
    // ends.
    for (let fromMs = ms; ; fromMs += minuteMs) {
      const from = inZone.plus({ milliseconds: fromMs - inZone.toMillis() })
      const nextMs = cronTime.getNextDateFrom(from).toMillis()
      if (nextMs > ms) return nextMs
    }
  }
  // `cron` can only search forwards. A fire is rarely late, so start 1 s earlier, and go further back as needed.
  let backMs = 1_000
  while (nextAfter(firedMs - backMs) > firedMs) backMs *= 4
  let plannedMs = nextAfter(firedMs - backMs)
  for (;;) {
    const nextMs = nextAfter(plannedMs)
    if (nextMs > firedMs) return { plannedMs, periodMs: nextMs - plannedMs }
    plannedMs = nextMs
  }
}
