/**
 * All that can happen to a stored job. Each *transition* is a pure function from one form of it to the next, and `Draft.apply`
 * is the only way to change a job. A job in another phase than those of `from` stays as it is.
 */
import type { Job } from '../format/job-batch.ts'
import type { QueueStep, StepLog } from '../format/step-log.ts'
import { dueAtOnce } from '../format/tries.ts'
import { advanced, claimed, ended, failedLate, orphaned, recovered } from './attempts.ts'
import { awaitsSignal, isClaimed, isRetrying, phaseOf, type Phase } from './phase.ts'
import { evicted } from './retention.ts'

export interface Transition<Given extends unknown[]> {
  readonly from: readonly Phase[]
  /** `same` is the phase that it had, and `gone` means that it is deleted. */
  readonly to: readonly (Phase | 'same' | 'gone')[]
  readonly next: (job: Job, ...given: Given) => Job | undefined
}

const idle = ['waiting', 'suspended'] as const
const busy = ['running', 'hookRunning'] as const
const discarded = ['discarded', 'hookDiscarded'] as const
const failed = ['failed', 'hookDue', 'hookFailed'] as const
const history = ['done', 'tombstone', 'hookDone'] as const
/** A worker that was taken for dead may still write until the next claim, so that finished work is not repeated. */
const owned = [...busy, ...discarded, ...idle, ...failed] as const
const any = [...owned, ...history] as const

// oxfmt-ignore
export const transitions = {
  //                 from                              to
  // Workers
  claim:       row([...idle, 'hookDue'],               busy,                                             claimed),
  end:         row(owned,                              [...idle, ...failed, 'done', 'hookDone', 'gone'], ended),
  crash:       row([...busy, ...discarded],            ['waiting', ...failed, 'gone'],                   orphaned),
  failLate:    row(['suspended'],                      ['failed', 'hookDue'],                            failedLate),
  noteGone:    row(owned,                              ['same'],                                         withGoneWorker),
  // The job's function
  report:      row(owned,                              ['same'],                                         withProgress),
  update:      row([...busy, ...discarded],            ['same'],                                         updated),
  saveLog:     row(owned,                              ['same', 'waiting'],                              withLog),
  restart:     row(owned,                              ['same'],                                         restarted),
  showStep:    row(['running', 'discarded'],           ['same'],                                         atStep),
  // Calls of the queue
  signal:      row([...idle, ...busy, ...failed, 'hookDone'], ['same', 'waiting'],                       signalled),
  cancel:      row([...idle, 'running'],               ['same'],                                         cancelled),
  runNow:      row(idle,                               ['same'],                                         dueNow),
  setAwaited:  row(any,                                ['same'],                                         awaited),
  watch:       row(any,                                ['same'],                                         watched),
  loseId:      row(any,                                ['same'],                                         withoutId),
  loseLog:     row([...failed, 'hookRunning', 'hookDone'], ['same'],                                     withoutLog),
  discard:     row(any,                                [...discarded, 'gone'],                           discardedAs),
  // Upkeep
  notify:      row(owned,                              ['same', 'waiting'],                              notified),
  compact:     row([...failed, 'hookRunning', 'hookDiscarded', 'hookDone'], ['same'],                    withOwnData),
  loseData:    row(['tombstone'],                      ['same'],                                         withoutData),
  evict:       row([...failed, ...history],            ['tombstone', 'gone'],                            evicted),
  delete:      row(any,                                ['gone'],                                         () => undefined),
}

function row<Given extends unknown[]>(
  from: Transition<Given>['from'],
  to: Transition<Given>['to'],
  next: Transition<Given>['next'],
): Transition<Given> {
  return { from, to, next }
}

/** `sinceMs` is 0 if the worker has said that it is stopping. */
function withGoneWorker(job: Job, worker: string, sinceMs: number): Job {
  return { ...job, gone: { worker, sinceMs } }
}

function withProgress(job: Job, progress: string | undefined): Job {
  return { ...job, progress }
}

function withOwnData(job: Job, dataBytes: number): Job {
  return { ...job, dataBytes }
}

function updated(job: Job, dataBytes: number): Job {
  return { ...recovered(job), dataBytes }
}

function restarted(job: Job, log: StepLog, dataBytes: number): Job {
  return { ...(isClaimed(job) ? advanced(job) : job), log, dataBytes }
}

/** A new entry takes the step off the job. */
function withLog(job: Job, log: StepLog): Job {
  if (log.count === job.log?.count) return { ...job, log }
  return { ...(isClaimed(job) ? advanced(job) : job), log, step: undefined }
}

function atStep(job: Job, step: QueueStep): Job {
  return { ...job, step }
}

function signalled(job: Job, log: StepLog, nowMs: number): Job {
  if (!awaitsSignal(job)) return { ...job, log }
  return { ...job, log, step: undefined, dueMs: Math.min(job.dueMs ?? Infinity, nowMs) }
}

function cancelled(job: Job, log: StepLog, nowMs: number): Job {
  const isLater = (job.dueMs ?? (job.delayMs === undefined ? 0 : Infinity)) > nowMs
  return { ...job, log, ...(isLater && !isClaimed(job) && { dueMs: nowMs }) }
}

/** Tells a parent that children have ended. It waits for them no longer, so `retry` can hurry it if the clock is set back. */
function notified(job: Job, log: StepLog, nowMs: number): Job {
  if (phaseOf(job) !== 'suspended') return { ...job, log }
  const step = job.step?.type === 'run' ? undefined : job.step
  return { ...job, log, step, dueMs: Math.min(job.dueMs ?? Infinity, nowMs) }
}

/** Ends the wait of a job's failed steps. If it has none, this ends its sleeps. */
function dueNow(job: Job, nowMs: number): Job {
  const { log } = job
  if (log === undefined) return { ...job, dueMs: nowMs }
  const sleeps = phaseOf(job) === 'suspended' && !isRetrying(job) ? undefined : log.sleeps
  return { ...job, dueMs: nowMs, log: { ...log, sleeps, tries: dueAtOnce(log.tries) } }
}

function withoutLog(job: Job): Job {
  return { ...job, log: undefined }
}

/** A worker of 0.13.0 counts `size` as history, and would delete the tombstone for it. */
function withoutData(job: Job): Job {
  return { ...job, size: 0 }
}

function awaited(job: Job, isAwaited: boolean): Job {
  return { ...job, isAwaited: isAwaited || undefined }
}

function watched(job: Job): Job {
  return { ...job, isAwaited: true, isWatched: true }
}

/** Passes the id to a new job. A failed job remembers it, and a done one stays only until `run` has read its result. */
function withoutId(job: Job): Job {
  if (job.fate !== undefined) return { ...job, keepsId: undefined }
  return {
    ...job,
    id: undefined,
    ...(job.state === 'done' ? { keepMs: undefined } : { formerId: job.id }),
  }
}

function discardedAs(job: Job, fate: NonNullable<Job['fate']>, keepsId = false): Job | undefined {
  return isClaimed(job) ? { ...job, fate, keepsId: keepsId || undefined } : undefined
}
