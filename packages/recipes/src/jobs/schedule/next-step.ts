/**
 * Decides what a member does between two runs. Another attempt comes first, then a request of `runNow()`, then the
 * scheduled times, about which next-run.ts decides. In a paused job only a request begins something.
 */
import type { MissedTimes } from '../runs/history.ts'
import { openRequestMs, type Requests } from '../runs/requests.ts'
import { retryMsOf, type StoredRun } from '../runs/run-record.ts'
import { allowsAnother, attemptFields, type RunRules } from '../runs/run-rules.ts'
import type { Planned, RunReading } from '../runs/run-znode.ts'
import { nextRun, type Plan } from '../times/next-run.ts'
import type { ScheduledTimes } from '../times/scheduled-times.ts'
import type { JobDetails } from './job-details.ts'

/** What a member does next. `missed` are times that it records as skipped first. */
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

/** The same for a job. `outdated` is the record with the right next time, if it has a wrong one. */
export type NextStep = NextAttempt & {
  readonly outdated?: { readonly cause: 'plan' | 'pause'; readonly stored: StoredRun }
}

/** What a member has read about a job or a stored schedule. */
export interface Progress {
  readonly stored: StoredRun
  readonly details: Requests
  /** The time after which those of the plan are still to run. */
  readonly coveredMs: number
  /** The last time that is recorded as skipped. */
  readonly skippedMs: number | undefined
}

/** Returns up to when times are no loss because of a pause. They are if no other follows, as with a single date. */
export function excusedMs(times: ScheduledTimes, { resumedMs }: Requests): number {
  return resumedMs === undefined || times.after(resumedMs) === undefined ? -Infinity : resumedMs
}

/** The end of a run and the start of the next are two writes. Times between them are displaced too. */
const changeOverMs = 1_000

/** Returns up to when the last run has displaced times, by outlasting them. */
function displacedMs(times: ScheduledTimes, { plannedMs, startedMs, endedMs }: StoredRun): number {
  if (endedMs === undefined) return -Infinity
  const firstMs = times.after(plannedMs ?? startedMs ?? endedMs) ?? Infinity
  return firstMs <= endedMs ? endedMs + changeOverMs : -Infinity
}

/** Decides the next step of a job or a stored schedule. */
export function nextAttempt(
  plan: Plan,
  rules: RunRules,
  { stored, details, coveredMs, skippedMs = -Infinity }: Progress,
  nowMs: number,
): NextAttempt {
  const requestedMs = openRequestMs(details, stored)
  if (details.pausedMs !== undefined && requestedMs === undefined) return { type: 'paused' }
  const { times } = plan
  const { plannedMs } = stored
  const run = (
    dueMs: number,
    fields: Planned,
    previous?: StoredRun,
  ): NextAttempt & { type: 'run' } => {
    // Further attempts and requests use up no scheduled time.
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
  const next = nextRun(plan, coveredMs, nowMs)
  // A displaced time is no loss if a later one runs now.
  const overtakenMs = next.type === 'run' ? displacedMs(times, stored) : -Infinity
  const afterMs = Math.max(coveredMs, skippedMs, excusedMs(times, details), overtakenMs)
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

/** Decides the next step of a job. `startedMs` is when this member began to follow its plan. */
export function nextStep(
  { plan, rules }: { readonly plan: Plan; readonly rules: RunRules },
  { stored, createdMs }: RunReading,
  details: JobDetails,
  startedMs: number,
  nowMs: number,
): NextStep {
  const { sinceMs, isChanged } = planStart(plan.times, stored, createdMs, startedMs)
  const coveredMs = Math.max(stored.plannedMs ?? sinceMs, sinceMs)
  const progress = { stored, details, coveredMs, skippedMs: details.skipped?.plannedMs }
  const next = nextAttempt(plan, rules, progress, nowMs)
  if (next.type === 'run' && next.planned.plannedMs === stored.plannedMs) {
    return { ...next, planned: { ...next.planned, sinceMs } }
  }
  if (next.type !== 'wait') return next
  const nextMs = plan.times.after(nowMs)
  if (isChanged) {
    return { ...next, outdated: { cause: 'plan', stored: { ...stored, nextMs, sinceMs } } }
  }
  // Otherwise tools would show the job as overdue for a time of its pause.
  if ((stored.nextMs ?? Infinity) > Math.min(details.resumedMs ?? -Infinity, nowMs)) return next
  return { ...next, outdated: { cause: 'pause', stored: { ...stored, nextMs, sinceMs: nowMs } } }
}

/** Since when a job has the plan of this member. Earlier times of that plan were not missed. */
export interface PlanStart {
  readonly sinceMs: number
  /** True if the record was written under another plan. */
  readonly isChanged: boolean
}

/**
 * Returns since when a job has this plan: since its creation, or since the plan was changed. The record does not hold the
 * plan, but its `nextMs` shows another one. `startedMs` is the start of this member: later times always count, whatever
 * a wrong clock has written.
 */
export function planStart(
  times: ScheduledTimes,
  stored: StoredRun,
  createdMs: number,
  startedMs: number,
): PlanStart {
  const { nextMs, sinceMs = stored.plannedMs ?? createdMs } = stored
  const writtenMs = Math.max(stored.startedMs ?? sinceMs, sinceMs)
  const isChanged =
    nextMs !== undefined &&
    (times.after(nextMs - 1) !== nextMs || (times.after(writtenMs) ?? Infinity) < nextMs)
  // If a time of the previous plan was missed, the new plan makes up for it.
  return { sinceMs: Math.min(isChanged ? nextMs - 1 : sinceMs, startedMs), isChanged }
}
