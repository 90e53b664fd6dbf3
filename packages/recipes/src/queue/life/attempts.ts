/** How a job is claimed, and how its attempt ends. Its hook `onFailed` goes the same way. Throws and crashes have separate budgets. */
import type { RecordedError } from '../../support/recorded-error.ts'
import type { Job, RetryRules } from '../format/job-batch.ts'
import {
  eventCountOf,
  isCancelDue,
  savedCountOf,
  type QueueStep,
  type StepLog,
} from '../format/step-log.ts'
import { withUndecided } from './errors.ts'
import { isAtHook, isFinished, phaseOf } from './phase.ts'
import { keepFailedMs } from './retention.ts'

/** From this many crashes on, a job is *quarantined*: it waits, and no process runs two such jobs at a time. */
const quarantine = { crashCount: 2, waitMs: 5 * 60_000 }
const defaultCrashLimit = 3
/** A job that calls `update` and then kills its process must still fail in the end. */
const maxRecoveries = 15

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
      /** The call whose error it is, and the attempts of that step. */
      readonly step?: QueueStep | undefined
      readonly attempts?: number | undefined
      /** Set if the function has made no call after the saved errors from this index on. */
      readonly undecided?: number | undefined
    }
  /** The worker has lost the job while its function ran. That counts as a crash, which fails the job if it `isLast`. */
  | { readonly type: 'interrupted'; readonly error: RecordedError; readonly isLast: boolean }
  /** The function has thrown `later`. */
  | { readonly type: 'postponed'; readonly dueMs: number }
  /** All calls of the function wait, until `dueMs` or an event beyond `eventCount`. One may be a step that has failed so often. */
  | {
      readonly type: 'suspended'
      readonly dueMs: number
      readonly step: QueueStep | undefined
      readonly eventCount: number
      readonly isAsleep: boolean
      readonly attempts?: number
      readonly error?: RecordedError | undefined
    }
  /** The function has thrown `restart`, and the job has its new log. */
  | { readonly type: 'restarted' }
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

/** Returns a claimed job once it has saved a step. It has all attempts and crashes again. */
export function advanced(job: Job): Job {
  return { ...withoutCrashes(job), attempts: 1, recoveries: undefined, error: undefined }
}

/** Returns a claimed job once it has saved new data. That ends a row of crashes. */
export function recovered(job: Job): Job {
  const { deaths, recoveries = 0 } = job
  if (deaths === undefined || recoveries >= maxRecoveries) return job
  return { ...withoutCrashes(job), recoveries: recoveries + 1 }
}

function withoutCrashes(job: Job): Job {
  return job.deaths === undefined ? job : { ...job, deaths: undefined, isLast: undefined }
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
  let counted = claim
  if (end.type === 'restarted' || savedCountOf(job.log) > savedCountOf(claim.log))
    counted = advanced(claim)
  else if (job.recoveries !== claim.recoveries) counted = recovered(claim)
  const { attempts, hookAttempts, deaths, isLast, dueMs, error } = counted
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
  const isNewlyCancelled = isCancelDue(job.log) && !isCancelDue(claim.log)
  const dueAt = (ms: number): Partial<Job> => ({
    deaths: undefined,
    dueMs: isNewlyCancelled ? now.nowMs : ms,
  })
  switch (end.type) {
    case 'failed': {
      const { step, undecided } = end
      const thrown = isAtHook(job)
        ? running
        : { ...running, step, attempts: end.attempts ?? attempts }
      if (end.retryMs !== undefined)
        return { ...unclaimed(thrown, end.error), ...dueAt(end.retryMs) }
      return failed({ ...thrown, log: withUndecided(job.log, undecided) }, end.error, now)
    }
    case 'interrupted':
      return crashed(running, end.error, now)
    case 'postponed':
      return { ...uncounted(running), ...dueAt(end.dueMs) }
    case 'suspended': {
      const idle = { ...uncounted(running), deaths: undefined, step: end.step, error: end.error }
      const dueMs =
        eventCountOf(job.log) > end.eventCount ? Math.min(now.nowMs, end.dueMs) : end.dueMs
      const log = withSleepsUsed(job.log, end.isAsleep)
      return { ...idle, dueMs, log, attempts: end.attempts ?? idle.attempts }
    }
    case 'restarted':
      return { ...uncounted(running), dueMs: now.nowMs }
    case 'released':
    case 'returned':
      return uncounted(running)
  }
}

/** The sleeps stay in the summary, because a retry of the failed job may continue them. */
function withSleepsUsed(log: StepLog | undefined, isAsleep: boolean): StepLog | undefined {
  if (log?.sleeps === undefined) return log
  return { ...log, sleeps: { ...log.sleeps, isUnused: !isAsleep || undefined } }
}

/** Returns true if what a claim has run, the job or its hook, has no attempt left. */
export function hasFailed(job: Job, claim: Job): boolean {
  return isAtHook(claim) ? phaseOf(job) === 'hookFailed' : isFinished(job)
}

export interface LateFailure extends Circumstances {
  readonly error: RecordedError
}

/** Turns the suspension of a job into its failure. That attempt counts after all. */
export function failedLate(job: Job, { error, ...now }: LateFailure): Job {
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
