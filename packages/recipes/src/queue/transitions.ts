/**
 * The life of a job, as pure functions from its stored form to the next. `undefined` means that the job is deleted.
 *
 *     waiting → running → done, failed, or waiting again
 */
import type { RecordedError } from '../jobs/runs/run-record.ts'
import { keepsResult, type Job, type RetryRules } from './format/job-batch.ts'

/** From this many crashes on, a job is a *suspect*: it waits, and no process runs two suspects at a time. */
const suspicion = { crashCount: 2, waitMs: 5 * 60_000 }

/** How an attempt has ended. */
export type End =
  | { readonly type: 'done'; readonly resultBytes?: number; readonly error?: RecordedError }
  /** Without `retryMs`, the time of the next attempt, the failure is final. */
  | {
      readonly type: 'failed'
      readonly error: RecordedError
      readonly retryMs?: number
      readonly isInterrupted?: boolean
    }
  /** The attempt does not count. */
  | { readonly type: 'released'; readonly dueMs?: number }

export function isSuspect({ deaths = 0 }: Job): boolean {
  return deaths >= suspicion.crashCount
}

/** Returns true if the crash of a worker that has claimed the job, and not even started it, would do little harm. */
export function mayBePrefetched(job: Job, rules: RetryRules): boolean {
  return job.deaths === undefined && (job.attempts ?? 0) + 1 < rules.attempts
}

export function claimed(job: Job, worker: string, rules: RetryRules): Job {
  const attempts = (job.attempts ?? 0) + 1
  const running: Job = { ...job, state: 'running', worker, attempts }
  return attempts < rules.attempts ? running : { ...running, isLast: true }
}

/** Returns the wait after a failed attempt, from 1. `fraction` is random, and adds up to a tenth. */
export function backoffMsOf(attempt: number, rules: RetryRules, fraction: number): number {
  const ms = rules.backoffMs * 2 ** (attempt - 1) * (1 + fraction / 10)
  return Math.round(Math.min(ms, rules.maxBackoffMs))
}

/** Applies the end that the worker of the job's last claim reports, even after that worker was taken for dead. */
export function ended(job: Job, end: End, nowMs: number): Job | undefined {
  if (job.fate !== undefined) return undefined
  if (end.type === 'done' && !keepsResult(job)) return undefined
  const isLate = job.state !== 'running'
  const deaths = (job.deaths ?? 0) - Number(isLate) || undefined
  const idle: Job = { ...job, state: undefined, worker: undefined, isLast: undefined, deaths }
  if (end.type === 'done')
    return {
      ...idle,
      state: 'done',
      endedMs: nowMs,
      resultBytes: end.resultBytes,
      error: end.error,
    }
  // The next job of its key may have started.
  if (job.state === 'failed') return { ...job, worker: undefined }
  if (end.type === 'released')
    return {
      ...idle,
      attempts: (job.attempts ?? 1) - 1 || undefined,
      dueMs: end.dueMs ?? job.dueMs,
    }
  const { error, retryMs } = end
  return retryMs === undefined
    ? { ...idle, state: 'failed', endedMs: nowMs, error }
    : { ...idle, dueMs: retryMs, error }
}

/** Applies the crash of a running job's worker. */
export function orphaned(job: Job, nowMs: number): Job | undefined {
  if (job.fate !== undefined) return undefined
  const deaths = (job.deaths ?? 0) + 1
  const times = deaths === 1 ? '' : `, for the ${deaths === 2 ? 'second' : 'third'} time`
  const message = `the process that had claimed the job has died or lost its session${times}`
  const error = { name: 'CoordinationError', message, code: 'SESSION_EXPIRED' }
  const idle: Job = { ...job, state: undefined, isLast: undefined, deaths, error }
  if (job.isLast === true || isSuspect(job)) return { ...idle, state: 'failed', endedMs: nowMs }
  return isSuspect(idle) ? { ...idle, dueMs: nowMs + suspicion.waitMs } : idle
}

/** A running job stays until its attempt has ended, so that the next of its key or id does not run beside it. */
export function discarded(job: Job, fate: NonNullable<Job['fate']>): Job | undefined {
  return job.state === 'running' ? { ...job, fate } : undefined
}
