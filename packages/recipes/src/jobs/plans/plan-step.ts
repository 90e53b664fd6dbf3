/** Decides what a member does next with one stored plan. Another attempt comes before the scheduled times. */
import { retryMsOf } from '../runs/run-record.ts'
import type { Planned } from '../runs/run-znode.ts'
import { nextRun, type Plan } from '../schedule/next-run.ts'
import { attemptFields, type RunRules } from '../schedule/run-rules.ts'
import { coveredMs, timesOf } from './plan-times.ts'
import type { PlanReading, PlanRecord } from './plan-znodes.ts'

/** How often a member looks at a run of the member that had the bucket before. A plan has no watch of its own. */
const pollMs = 1_000

/** What holds for all plans of one function. */
export type PlanRules = RunRules & Omit<Plan, 'times'>

/** What to do, and since when or until when. `dueMs` is `Infinity` if the plan has no more times. */
export type PlanStep =
  | { readonly type: 'run'; readonly dueMs: number; readonly planned: Planned }
  | { readonly type: 'skip' | 'wait'; readonly dueMs: number }

/** Decides the next step. Throws if this process cannot follow the plan. */
export function planStep(
  rules: PlanRules,
  reading: PlanReading,
  record: PlanRecord,
  nowMs: number,
): PlanStep {
  if (record.state === 'running') return { type: 'wait', dueMs: nowMs + pollMs }
  const times = timesOf(reading)
  const run = (dueMs: number, plannedMs: number, attempt: number): PlanStep => {
    const planned = { plannedMs, nextMs: times.after(nowMs), ...attemptFields(rules, attempt) }
    return { type: 'run', dueMs, planned }
  }
  const { plannedMs = 0, attempt = 1 } = record
  // A function whose option `retry` was taken away may not be safe to repeat.
  const retryMs = attempt < rules.attempts ? retryMsOf(record) : undefined
  if (retryMs !== undefined) {
    return retryMs > nowMs ? { type: 'wait', dueMs: retryMs } : run(retryMs, plannedMs, attempt + 1)
  }
  const lastMs = coveredMs(reading, record)
  const next = nextRun({ times, missed: rules.missed, maxLateMs: rules.maxLateMs }, lastMs, nowMs)
  if (next.type === 'run') return run(next.plannedMs, next.plannedMs, 1)
  const latestMs = times.upTo(nowMs) ?? -Infinity
  if (latestMs > lastMs && latestMs !== record.skippedMs) return { type: 'skip', dueMs: latestMs }
  return { type: 'wait', dueMs: next.untilMs }
}
