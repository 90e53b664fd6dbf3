/** Which saved errors of a job's calls stand, and the errors with which Conclave itself ends a call. */
import type { RecordedError } from '../../support/recorded-error.ts'
import type { ChildFailure } from '../format/family.ts'
import { idOf, type Job, type JobRecord } from '../format/job-batch.ts'
import { formatPlace } from '../format/layout.ts'
import { isCancelDue, savedCountOf, type StepLog } from '../format/step-log.ts'

export const cancellation = ownError('CANCELLED', 'the job was cancelled')

export function ownError(code: string, message: string): RecordedError {
  return { name: 'CoordinationError', message, code }
}

/** Returns true if a job was cancelled, and has done nothing that it could make up for. Its function is then not called. */
export function isCancelledEarly({ log }: Job): boolean {
  return isCancelDue(log) && savedCountOf(log) === 0 && (log?.tries ?? log?.restarts) === undefined
}

/** Notes that the function has ended without a call after the errors from `decided` on, if there are any. */
export function withUndecided(
  log: StepLog | undefined,
  decided: number | undefined,
): StepLog | undefined {
  if (decided === undefined) return log
  return log && { ...log, decided: Math.max(decided, log.decided ?? 0), mayForget: true }
}

/** Forgets the errors that the function has done nothing about, so that their calls run again. A cancellation is such an error. */
function withoutUndecided(log: StepLog | undefined): StepLog | undefined {
  if (log?.mayForget !== true) return log
  const { decided = 0, count, forgotten = [], cancel } = log
  const earlier = forgotten.filter(([, to]) => to < decided)
  const from = Math.min(forgotten[earlier.length]?.[0] ?? decided, decided)
  const stands = cancel?.index === undefined || cancel.index < decided
  return {
    ...log,
    mayForget: undefined,
    forgotten: [...earlier, [from, count]],
    cancel: stands ? cancel : undefined,
  }
}

/** Returns the log with which a failed job begins again, after `retry`. */
export function retriedLog(log: StepLog | undefined): StepLog | undefined {
  const kept = withoutUndecided(log)
  if (kept === undefined) return undefined
  const cancel = isCancelDue(kept) ? undefined : kept.cancel
  return {
    ...kept,
    tries: undefined,
    cancel,
    retriedAt: kept.count,
    heldBelow: kept.decided || undefined,
  }
}

/** Returns true if `onFailed` may have undone the saved steps of a failed job, which a retry would not run again. */
export function mayBeUndone({ log, hook, hookAttempts }: Job): boolean {
  return (
    savedCountOf(log) > 0 && hook !== undefined && (hook !== 'due' || hookAttempts !== undefined)
  )
}

/** Returns what its parent learns of a child that fails as `next`, or is deleted. */
export function failureOf(child: JobRecord, next: Job | undefined): ChildFailure {
  if (next?.error === undefined) {
    const fate = child.job.fate ?? 'removed or replaced'
    return { error: ownError('NO_NODE', `the child ${idOf(child)} was ${fate}`) }
  }
  const hasEffects = savedCountOf(next.log) > 0
  return { error: next.error, place: formatPlace(child.place), ...(hasEffects && { hasEffects }) }
}
