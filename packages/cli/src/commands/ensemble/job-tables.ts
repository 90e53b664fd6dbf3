/** The tables of `conclave jobs`. */
import type {
  JobRecord,
  JobState,
  RecordedError,
  SchedulesState,
  StoredPlan,
} from 'conclave/recipes'
import { tableOf, timeText } from '../../text/printable.ts'

/** Tables truncate error messages to this length. JSON output does not. */
const maxErrorLength = 100

/** Renders one table of jobs and one of `app.schedules` groups. Empty tables are omitted. */
export function jobsText(
  jobs: readonly (JobState & { readonly condition: string })[],
  schedules: readonly (SchedulesState & { readonly condition: string })[],
): string {
  const stored = schedules.map((one) => {
    const counts = [one.planCount, one.failedCount, one.skippedCount, one.pausedCount]
    return [one.path, ...counts.map(String), timeText(one.nextMs), one.condition]
  })
  const tables = [
    [['JOB', 'CONDITION', 'LAST RUN', 'BY', 'BEGAN', 'NEXT', 'ERROR'], jobs.map(rowOf)],
    [['STORED SCHEDULES', 'COUNT', 'FAILED', 'SKIPPED', 'PAUSED', 'NEXT', 'CONDITION'], stored],
  ] as const
  const shown = tables.filter(([, rows]) => rows.length > 0)
  return shown.map(([heading, rows]) => tableOf(rows, heading)).join('\n')
}

/** Returns the table of stored schedules. */
export function storedSchedulesText(schedules: readonly StoredPlan[], hasHeading: boolean): string {
  const rows = schedules.map(({ key, when, timeZone, nextAt, lastRun, skippedAt, isPaused }) => [
    key,
    [whenText(when), timeZone ?? []].flat().join(' '),
    lastRun?.state ?? 'idle',
    timeText(lastRun?.startedAt.getTime()),
    isPaused ? 'paused' : timeText(nextAt?.getTime()),
    skippedText(skippedAt?.getTime()) ?? errorText(lastRun?.error),
  ])
  return tableOf(
    rows,
    hasHeading ? ['KEY', 'WHEN', 'LAST RUN', 'BEGAN', 'NEXT', 'ERROR'] : undefined,
  )
}

function whenText(when: StoredPlan['when']): string {
  if (typeof when === 'string') return when
  return when instanceof Date ? timeText(when.getTime()) : `every ${String(when.everyMs)} ms`
}

function rowOf(job: JobState & { readonly condition: string }): readonly string[] {
  const { path, condition, state, by, startedMs, attempt, attempts, error } = job
  const last = attempts > 1 ? `${state} ${String(attempt)}/${String(attempts)}` : state
  const trouble = skippedText(job.skippedMs) ?? errorText(error)
  return [path, condition, last, by || '-', timeText(startedMs), nextText(job), trouble]
}

function skippedText(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : `skipped its run of ${timeText(ms)}`
}

function nextText({ requestedMs, pausedMs, retryMs, nextMs }: JobState): string {
  if (requestedMs !== undefined) return 'requested'
  return pausedMs === undefined ? timeText(retryMs ?? nextMs) : '-'
}

/** Returns the table of a job's attempts. */
export function historyText(records: readonly JobRecord[]): string {
  if (records.length === 0) return 'the job has not run yet\n'
  const rows = records.map((record) => {
    const { plannedAt, isManual, attempt, state, by, startedAt, endedAt, error } = record
    // Attempt 0 marks a scheduled time that did not run.
    const tookMs = attempt === 0 ? undefined : endedAt && endedAt.getTime() - startedAt.getTime()
    return [
      timeText(startedAt.getTime()),
      isManual ? 'request' : timeText(plannedAt.getTime()),
      attempt === 0 ? '-' : String(attempt),
      record.skipped === undefined ? state : 'skipped',
      tookMs === undefined ? '-' : `${(tookMs / 1_000).toFixed(1)} s`,
      by,
      errorText(error),
    ]
  })
  return tableOf(rows, ['BEGAN', 'FOR', 'ATTEMPT', 'RESULT', 'TOOK', 'BY', 'ERROR'])
}

/** Shows only the last cause, which is the deepest. */
export function errorText(error: RecordedError | undefined): string {
  if (error === undefined) return ''
  return [error, ...(error.causes ?? []).slice(-1)]
    .map(({ name, message, code = '' }) => {
      const whole = `${name}: ${message}`
      const text = whole.length > maxErrorLength ? `${whole.slice(0, maxErrorLength)}…` : whole
      return text.includes(code) ? text : `${text} (${code})`
    })
    .join('; cause: ')
}
