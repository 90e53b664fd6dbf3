/**
 * Decides what a job does next, as pure functions. A pending retry comes first, then a `runNow()` request, then the
 * scheduled times (next-run.ts). A paused job runs only on request.
 */
import type { MissedTimes } from '../runs/history.ts'
import { openRequestMs, type Requests } from '../runs/requests.ts'
import { retryMsOf, type StoredRun } from '../runs/run-record.ts'
import { allowsAnother, attemptFields, type RunRules } from '../runs/run-rules.ts'
import type { Planned, RunReading } from '../runs/run-znode.ts'
import { nextRun, type JobSchedule } from '../times/next-run.ts'
import type { ScheduledTimes } from '../times/scheduled-times.ts'
import type { JobDetails } from './job-details.ts'

/**
 * What a member (a process that schedules the job) does next. Before that, it records the `missed` times as skipped.
 */
export type NextAttempt =
  | {
      readonly type: 'run'
      readonly dueMs: number
      readonly planned: Planned
      readonly missed?: MissedTimes | undefined
    }
  | { readonly type: 'paused' }
  | { readonly type: 'backoff'; readonly untilMs: number }
  | { readonly type: 'wait'; readonly untilMs: number; readonly missed: MissedTimes | undefined }

/** `NextAttempt` for a job. If the stored `nextMs` is wrong, `outdated` has the corrected record. */
export type NextStep = NextAttempt & {
  readonly outdated?: { readonly cause: 'schedule' | 'pause'; readonly stored: StoredRun }
}

/** What a member has read about a job or a stored schedule. */
export interface Progress {
  readonly stored: StoredRun
  readonly details: Requests
  /** Scheduled times up to this one are dealt with; only later times can run. */
  readonly coveredMs: number
  /** The last time that is recorded as skipped. */
  readonly skippedMs: number | undefined
}

/**
 * Returns the end of the last pause: times missed up to then are not reported as skipped. Returns `-Infinity` if there
 * was no pause, or if the schedule has no later time, so that a single date is never dropped silently.
 */
export function excusedMs(times: ScheduledTimes, { resumedMs }: Requests): number {
  return resumedMs === undefined || times.after(resumedMs) === undefined ? -Infinity : resumedMs
}

/** Allows for the gap between the write that ends one run and the write that starts the next. */
const changeOverMs = 1_000

/**
 * Returns the time up to which scheduled times were *displaced*: they came while the last run was still in progress.
 */
function displacedMs(times: ScheduledTimes, { plannedMs, startedMs, endedMs }: StoredRun): number {
  if (endedMs === undefined) return -Infinity
  const firstMs = times.after(plannedMs ?? startedMs ?? endedMs) ?? Infinity
  return firstMs <= endedMs ? endedMs + changeOverMs : -Infinity
}

/** Decides the next step of a job or a stored schedule. */
export function nextAttempt(
  schedule: JobSchedule,
  rules: RunRules,
  { stored, details, coveredMs, skippedMs = -Infinity }: Progress,
  nowMs: number,
): NextAttempt {
  const requestedMs = openRequestMs(details, stored)
  if (details.pausedMs !== undefined && requestedMs === undefined) return { type: 'paused' }
  const { times } = schedule
  const { plannedMs } = stored
  const run = (
    dueMs: number,
    fields: Planned,
    previous?: StoredRun,
  ): NextAttempt & { type: 'run' } => {
    // Retries and manual runs do not consume a scheduled time.
    const kept = { ...(plannedMs !== undefined && { plannedMs }), nextMs: times.after(nowMs) }
    return {
      type: 'run',
      dueMs,
      planned: { ...kept, ...fields, ...attemptFields(rules, previous) },
    }
  }
  const retryMs = allowsAnother(rules, stored) ? retryMsOf(stored) : undefined
  if (retryMs !== undefined) {
    if (retryMs > nowMs && requestedMs === undefined) return { type: 'backoff', untilMs: retryMs }
    return run(Math.min(retryMs, nowMs), { requestedMs: stored.requestedMs }, stored)
  }
  if (requestedMs !== undefined) return run(Math.min(requestedMs, nowMs), { requestedMs })
  const { owedMs = -Infinity } = stored
  const latestMs = times.upTo(nowMs) ?? Infinity
  const isOwed = owedMs > skippedMs && owedMs === latestMs
  const staysSkipped =
    schedule.keepsSkips === true && latestMs <= Math.max(skippedMs, details.resumedMs ?? -Infinity)
  const policy = {
    times,
    missed: staysSkipped ? 'skip' : schedule.missed,
    maxLateMs: isOwed ? Infinity : schedule.maxLateMs,
  }
  const next = nextRun(policy, coveredMs, nowMs)
  // Do not report displaced times as missed if a later time runs now.
  const overtakenMs = next.type === 'run' ? displacedMs(times, stored) : -Infinity
  const afterMs = Math.max(coveredMs, skippedMs, excusedMs(times, details), overtakenMs)
  // The missed times are those after `afterMs`, and before the time that runs (or up to now, if none runs).
  const firstMs = times.after(afterMs) ?? Infinity
  const upToMs = next.type === 'run' ? next.plannedMs - 1 : nowMs
  const lastMs = firstMs <= upToMs ? times.upTo(upToMs) : undefined
  const missed =
    lastMs === undefined
      ? undefined
      : { firstMs, lastMs, lateMs: next.type === 'run' ? undefined : nowMs - lastMs }
  if (next.type === 'wait') return { ...next, missed }
  return { ...run(next.plannedMs, { plannedMs: next.plannedMs }), missed }
}

/**
 * Decides the next step of a job, like `nextAttempt`, but also detects a changed schedule and a stale `nextMs` in the
 * record. `startedMs` is when this member started the job.
 */
export function nextStep(
  { schedule, rules }: { readonly schedule: JobSchedule; readonly rules: RunRules },
  { stored, createdMs }: RunReading,
  details: JobDetails,
  startedMs: number,
  nowMs: number,
): NextStep {
  const { sinceMs, isChanged } = scheduleStart(schedule.times, stored, createdMs, startedMs)
  const coveredMs = Math.max(stored.plannedMs ?? sinceMs, sinceMs)
  const progress = { stored, details, coveredMs, skippedMs: details.skipped?.plannedMs }
  const next = nextAttempt(schedule, rules, progress, nowMs)
  // A retry or manual run leaves `plannedMs` as it is, so its record must keep when the schedule took effect.
  if (next.type === 'run' && next.planned.plannedMs === stored.plannedMs) {
    return { ...next, planned: { ...next.planned, sinceMs } }
  }
  if (next.type !== 'wait') return next
  const nextMs = schedule.times.after(nowMs)
  if (isChanged) {
    return { ...next, outdated: { cause: 'schedule', stored: { ...stored, nextMs, sinceMs } } }
  }
  // Update a `nextMs` that fell into a pause. Otherwise tools would show the job as overdue.
  if ((stored.nextMs ?? Infinity) > Math.min(details.resumedMs ?? -Infinity, nowMs)) return next
  return { ...next, outdated: { cause: 'pause', stored: { ...stored, nextMs, sinceMs: nowMs } } }
}

/** When this member's schedule took effect. Earlier scheduled times do not count as missed. */
export interface ScheduleStart {
  readonly sinceMs: number
  /** True if the record was written under another schedule. */
  readonly isChanged: boolean
}

/**
 * Returns when the schedule took effect: at the job's creation, or at the last change. The record does not store the
 * schedule, so a change is inferred from a `nextMs` that does not fit. The result is capped at `startedMs`, this
 * member's start, in case a wrong clock wrote the record.
 */
export function scheduleStart(
  times: ScheduledTimes,
  stored: StoredRun,
  createdMs: number,
  startedMs: number,
): ScheduleStart {
  const { nextMs, sinceMs = stored.plannedMs ?? createdMs } = stored
  const writtenMs = Math.max(stored.startedMs ?? sinceMs, sinceMs)
  // The stored `nextMs` does not fit if it is not one of our times, or if we have an earlier time after the write.
  const isChanged =
    nextMs !== undefined &&
    (times.after(nextMs - 1) !== nextMs || (times.after(writtenMs) ?? Infinity) < nextMs)
  // Start a changed schedule just before the stored `nextMs`, so that it can make up for a run missed since then.
  return { sinceMs: Math.min(isChanged ? nextMs - 1 : sinceMs, startedMs), isChanged }
}
