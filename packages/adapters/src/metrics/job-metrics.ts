/** The metrics of the jobs of an `App`. prom-client.ts and open-telemetry.ts report them. */
import type { App, JobStats } from '@conclave/recipes'
import type { MetricDefinition } from 'conclave/internal-host'

/** A metric with one value for each job; none if `read` returns `undefined`. */
export interface JobMetric extends MetricDefinition {
  readonly kind: 'gauge' | 'counter'
  read(stats: JobStats): number | undefined
}

/** The value of a metric for one job. `group` is the path that its app has joined. */
export interface JobValue {
  readonly group: string
  readonly name: string
  readonly value: number
}

export const jobMetrics: readonly JobMetric[] = [
  {
    name: 'conclave.job.runs',
    kind: 'counter',
    unit: '{attempt}',
    description: 'Attempts of the job that have ended in this process.',
    read: ({ attemptCount }) => attemptCount,
  },
  {
    name: 'conclave.job.failures',
    kind: 'counter',
    unit: '{attempt}',
    description: 'Those of them that have failed or were interrupted.',
    read: ({ failureCount }) => failureCount,
  },
  {
    name: 'conclave.job.duration',
    kind: 'counter',
    unit: 's',
    description: 'The durations of these attempts together.',
    read: ({ totalMs }) => totalMs / 1_000,
  },
  {
    name: 'conclave.job.last_success.timestamp',
    kind: 'gauge',
    unit: 's',
    description: 'When a run succeeded last, in any process. Missing before the first success.',
    read: ({ lastDoneMs }) => (lastDoneMs === undefined ? undefined : lastDoneMs / 1_000),
  },
  {
    name: 'conclave.job.skipped',
    kind: 'counter',
    unit: '{time}',
    description: 'Scheduled times that this process has recorded as skipped.',
    read: ({ skippedCount }) => skippedCount,
  },
  {
    name: 'conclave.job.last_loss.timestamp',
    kind: 'gauge',
    unit: 's',
    description:
      'When a scheduled time was skipped last, or not done after its last attempt. Missing before that.',
    read: ({ lastLossMs }) => (lastLossMs === undefined ? undefined : lastLossMs / 1_000),
  },
  {
    name: 'conclave.job.overdue',
    kind: 'gauge',
    unit: '',
    description: '1 if a scheduled time has not started after a minute, or was skipped.',
    read: ({ isOverdue }) => Number(isOverdue),
  },
  {
    name: 'conclave.job.paused',
    kind: 'gauge',
    unit: '',
    description: '1 while the job is paused.',
    read: ({ isPaused }) => Number(isPaused),
  },
]

/** Returns one value for each job, even if the apps schedule it more than once: a scrape fails on a repeated series. */
export function jobValues(metric: JobMetric, apps: Iterable<App>): readonly JobValue[] {
  const values = new Map<string, JobValue>()
  for (const app of apps) {
    for (const stats of app.jobStats()) {
      const own = metric.read(stats)
      if (own === undefined) continue
      const key = JSON.stringify([app.path, stats.name])
      const other = values.get(key)?.value ?? 0
      const value = metric.kind === 'counter' ? own + other : Math.max(own, other)
      values.set(key, { group: app.path, name: stats.name, value })
    }
  }
  return [...values.values()]
}
