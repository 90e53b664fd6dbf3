/**
 * Decides what a member does between two runs. Another attempt comes first, then a request of `runNow()`, then the
 * scheduled times, about which next-run.ts decides. In a paused job only a request begins something.
 */
import { retryMsOf, type StoredRun } from '../runs/run-record.ts'
import type { Planned, RunReading } from '../runs/run-znode.ts'
import { openRequestMs, type JobDetails } from './job-details.ts'
import { nextRun, planStart, type Plan } from './next-run.ts'
import { attemptFields, type RunRules } from './run-rules.ts'

/** What a member does next. `outdated` is the record with the right next time, if it has a wrong one. */
export type NextStep =
  | { readonly type: 'run'; readonly planned: Planned }
  | { readonly type: 'paused' }
  | { readonly type: 'backoff'; readonly untilMs: number }
  | {
      readonly type: 'wait'
      readonly untilMs: number
      readonly outdated?: { readonly cause: 'plan' | 'pause'; readonly stored: StoredRun }
    }

/** Decides the next step. `startedMs` is when this member began to follow its plan. */
export function nextStep(
  { plan, rules }: { readonly plan: Plan; readonly rules: RunRules },
  { stored, createdMs }: RunReading,
  details: JobDetails,
  startedMs: number,
  nowMs: number,
): NextStep {
  const requestedMs = openRequestMs(details, stored)
  if (details.pausedMs !== undefined && requestedMs === undefined) return { type: 'paused' }
  const { sinceMs, isChanged } = planStart(plan.times, stored, createdMs, startedMs)
  const nextMs = plan.times.after(nowMs)
  const { plannedMs, attempt = 1 } = stored
  // Attempts and requests use up no scheduled time.
  const between = { ...(plannedMs !== undefined && { plannedMs }), nextMs, sinceMs }
  // A function whose option `retry` was taken away may not be safe to repeat.
  const retryMs = attempt < rules.attempts ? retryMsOf(stored) : undefined
  if (retryMs !== undefined) {
    if (retryMs > nowMs && requestedMs === undefined) return { type: 'backoff', untilMs: retryMs }
    const again = { requestedMs: stored.requestedMs, ...attemptFields(rules, attempt + 1) }
    return { type: 'run', planned: { ...between, ...again } }
  }
  const first = attemptFields(rules, 1)
  if (requestedMs !== undefined) {
    return { type: 'run', planned: { ...between, requestedMs, ...first } }
  }
  const next = nextRun(plan, Math.max(plannedMs ?? sinceMs, sinceMs), nowMs)
  if (next.type === 'run') {
    return { type: 'run', planned: { plannedMs: next.plannedMs, nextMs, ...first } }
  }
  if (isChanged) {
    return { ...next, outdated: { cause: 'plan', stored: { ...stored, nextMs, sinceMs } } }
  }
  // Otherwise tools would show the job as overdue for a time of its pause.
  if ((stored.nextMs ?? Infinity) > Math.min(details.resumedMs ?? -Infinity, nowMs)) return next
  return { ...next, outdated: { cause: 'pause', stored: { ...stored, nextMs, sinceMs: nowMs } } }
}
