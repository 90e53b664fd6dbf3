/** How a job is claimed, and how its attempt ends. Its hook `onFailed` goes the same way. Throws and crashes have separate budgets. */
import type { RecordedError } from '../../support/recorded-error.ts'
import type { Job, RetryRules } from '../format/job-batch.ts'
import { savedCountOf, type QueueStep } from '../format/step-log.ts'
import { isAtHook, isFinished, phaseOf } from './phase.ts'
import { keepFailedMs } from './retention.ts'

/** From this many crashes on, a job is *quarantined*: it waits, and no process runs two such jobs at a time. */
const quarantine = { crashCount: 2, waitMs: 5 * 60_000 }
const defaultCrashLimit = 3

/** How an attempt has ended. */
export type End =
  /** `result` is encoded, and `error` says why it could not be. `keepMs` is that of the queue's option `keep`. */
  | {
      readonly type: 'done'
      readonly result?: Uint8Array
      readonly error?: RecordedError
      readonly keepMs?: number | undefined
    }
  /** Without `retryMs`, the time of the next attempt, the failure is final. */
  | {
      readonly type: 'failed'
      readonly error: RecordedError
      readonly retryMs?: number
      readonly step?: QueueStep | undefined
    }
  /** The worker has lost the job while its function ran. That counts as a crash, which fails the job if it `isLast`. */
  | { readonly type: 'interrupted'; readonly error: RecordedError; readonly isLast: boolean }
  /** The function has thrown `later`. */
  | { readonly type: 'postponed'; readonly dueMs: number }
  /** The function sleeps or waits until `dueMs`, or until a signal has one of the `awaited` digests. */
  | {
      readonly type: 'suspended'
      readonly dueMs: number
      readonly step: QueueStep | undefined
      readonly awaited: readonly string[]
    }
  /** A stop of the worker has aborted the function, or has ended it between two steps. */
  | { readonly type: 'released' }
  /** The function was never called. */
  | { readonly type: 'returned' }

/** What a transition depends on, beside the job. */
export interface Circumstances {
  readonly nowMs: number
  /** True if the worker that stores it has `onFailed`. */
  readonly hasHook: boolean
}

/** Returns the number of the last attempt of a job, or of its hook. */
export function attemptOf(job: Job): number {
  return (isAtHook(job) ? job.hookAttempts : job.attempts) ?? 0
}

/** Returns since when the worker of a claimed job has been gone, if that is stored. */
export function goneMsOf({ gone, worker }: Job): number | undefined {
  return gone?.worker === worker ? gone?.sinceMs : undefined
}

export function isQuarantined({ deaths = 0 }: Job): boolean {
  return deaths >= quarantine.crashCount
}

/** Returns the number of crashes in a row that fails a job. */
export function crashLimitOf({ crashes, attempts }: RetryRules): number {
  return crashes ?? Math.min(attempts, defaultCrashLimit)
}

/** Returns false for a job that runs at most once. */
export function isRepeatable(rules: RetryRules): boolean {
  return rules.attempts > 1 || crashLimitOf(rules) > 1
}

/** Returns true if the crash of a worker that has claimed the job, and not even started it, would only delay it. */
export function mayBePrefetched(job: Job, rules: RetryRules): boolean {
  return job.deaths === undefined && crashLimitOf(rules) > 1
}

export function claimed(job: Job, worker: string, rules: RetryRules, startedMs: number): Job {
  const attempt = attemptOf(job) + 1
  const isLast = (job.deaths ?? 0) + 1 >= crashLimitOf(rules) || undefined
  if (isAtHook(job)) return { ...job, hook: 'running', worker, hookAttempts: attempt, isLast }
  const running: Job = { ...job, state: 'running', worker, attempts: attempt, isLast, startedMs }
  return job.step === undefined ? running : { ...running, step: undefined }
}

/** Returns a claimed job once it has saved a step. The next step has all attempts and crashes again. */
export function advanced(job: Job): Job {
  const isLast = job.deaths === undefined ? job.isLast : undefined
  return { ...job, attempts: 1, deaths: undefined, isLast }
}

/**
 * Applies the end that the worker of the job's last claim reports, even after that worker was taken for dead. `claim` is the
 * job as that claim has stored it.
 */
export function ended(job: Job, claim: Job, end: End, now: Circumstances): Job | undefined {
  if (job.fate !== undefined) return undefined
  if (end.type === 'done') return completed(job, claim, end, now.nowMs)
  // A crash has failed the job, and the next job of its key may have started.
  if (hasFailed(job, claim)) return { ...job, worker: undefined }
  const hasAdvanced = savedCountOf(job.log) > savedCountOf(claim.log)
  const { attempts, hookAttempts, deaths, isLast, dueMs, error } = hasAdvanced
    ? advanced(claim)
    : claim
  const running: Job = {
    ...job,
    worker: undefined,
    attempts,
    hookAttempts,
    deaths,
    isLast,
    dueMs,
    error,
  }
  switch (end.type) {
    case 'failed': {
      const thrown = isAtHook(job) ? running : { ...running, step: end.step }
      if (end.retryMs === undefined) return failed(thrown, end.error, now)
      return { ...unclaimed(thrown, end.error), deaths: undefined, dueMs: end.retryMs }
    }
    case 'interrupted':
      return crashed(running, end.error, now)
    case 'postponed':
      return { ...uncounted(running), deaths: undefined, dueMs: end.dueMs }
    case 'suspended': {
      const isSignalled = end.awaited.some((digest) => job.log?.signals?.includes(digest))
      const dueMs = isSignalled ? now.nowMs : end.dueMs
      return { ...uncounted(running), deaths: undefined, dueMs, step: end.step }
    }
    case 'released':
    case 'returned':
      return uncounted(running)
  }
}

/** Returns true if what a claim has run, the job or its hook, has no attempt left. */
export function hasFailed(job: Job, claim: Job): boolean {
  return isAtHook(claim) ? phaseOf(job) === 'hookFailed' : isFinished(job)
}

/** Turns the suspension of a job into its failure. That attempt counts after all. */
export function failedLate(job: Job, error: RecordedError, now: Circumstances): Job {
  return failed({ ...job, attempts: attemptOf(job) + 1 }, error, now)
}

/** Applies the end of a running job's worker, which has reported no end of the job. */
export function orphaned(job: Job, now: Circumstances): Job | undefined {
  if (job.fate !== undefined) return undefined
  if (goneMsOf(job) === 0) return uncounted(job)
  const times = job.deaths === undefined ? '' : `, ${job.deaths + 1} times in a row`
  const message = `the process that had claimed the job has crashed or lost its session${times}`
  return crashed(job, { name: 'CoordinationError', message, code: 'SESSION_EXPIRED' }, now)
}

function completed(
  job: Job,
  claim: Job,
  end: Extract<End, { type: 'done' }>,
  nowMs: number,
): Job | undefined {
  const keepMs = job.keepMs ?? end.keepMs
  const isKept = isAtHook(claim) || (keepMs ?? 0) > 0 || job.isAwaited === true
  if (!isKept) return undefined
  const idle: Job = { ...unclaimed(job), worker: undefined, deaths: undefined }
  if (isAtHook(claim))
    return { ...idle, hook: 'done', expiryMs: nowMs + (end.keepMs ?? keepFailedMs) }
  const outcome = { resultBytes: end.result?.length, error: end.error }
  return {
    ...idle,
    state: 'done',
    hook: undefined,
    log: undefined,
    step: undefined,
    attempts: claim.attempts,
    keepMs,
    endedMs: nowMs,
    ...outcome,
  }
}

function crashed(job: Job, error: RecordedError, now: Circumstances): Job {
  if (job.isLast === true) return failed(job, error, now)
  const waiting: Job = { ...uncounted(job, error), deaths: (job.deaths ?? 0) + 1 }
  return isQuarantined(waiting) ? { ...waiting, dueMs: now.nowMs + quarantine.waitMs } : waiting
}

function failed(job: Job, error: RecordedError, { nowMs, hasHook }: Circumstances): Job {
  const idle: Job = { ...unclaimed(job, error), deaths: undefined }
  if (isAtHook(job)) return { ...idle, hook: 'failed' }
  return { ...idle, state: 'failed', endedMs: nowMs, ...(hasHook && { hook: 'due', dueMs: 0 }) }
}

/** Ends a claim. A hook's `error` is not stored, because each of its attempts needs that of the job. */
function unclaimed(job: Job, error = job.error): Job {
  const idle: Job = { ...job, isLast: undefined, gone: undefined }
  return isAtHook(job) ? { ...idle, hook: 'due' } : { ...idle, state: undefined, error }
}

/** Like `unclaimed`, and takes back the attempt. */
function uncounted(job: Job, error?: RecordedError): Job {
  const count = Math.max(0, attemptOf(job) - 1) || undefined
  return { ...unclaimed(job, error), [isAtHook(job) ? 'hookAttempts' : 'attempts']: count }
}
