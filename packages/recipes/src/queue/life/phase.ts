/** The *phase* of a job, which follows from its stored fields. transitions.ts has the ways from one phase to the next. */
import type { Job, QueueJobState } from '../format/job-batch.ts'

// oxfmt-ignore
const phases = {
  /** It runs once it is due. */
  waiting:       { isClaimable: true,  isClaimed: false, isFinished: false, isHistory: false },
  /** Its function is in a sleep, or waits for a signal or for children. It runs again once it is due, or is woken. */
  suspended:     { isClaimable: true,  isClaimed: false, isFinished: false, isHistory: false },
  running:       { isClaimable: false, isClaimed: true,  isFinished: false, isHistory: false },
  /** It was removed or replaced, and stays until its attempt has ended, so that the next of its key or id does not run beside it. */
  discarded:     { isClaimable: false, isClaimed: true,  isFinished: false, isHistory: false },
  done:          { isClaimable: false, isClaimed: false, isFinished: true,  isHistory: true },
  /** It is done, has given way to newer jobs, and stays only to hold its id. */
  tombstone:     { isClaimable: false, isClaimed: false, isFinished: true,  isHistory: true },
  /** It has no attempt left, and its worker had no hook `onFailed`. */
  failed:        { isClaimable: false, isClaimed: false, isFinished: true,  isHistory: false },
  /** It has failed, and its hook goes through these phases as a job would. */
  hookDue:       { isClaimable: true,  isClaimed: false, isFinished: true,  isHistory: false },
  hookRunning:   { isClaimable: false, isClaimed: true,  isFinished: true,  isHistory: false },
  hookDiscarded: { isClaimable: false, isClaimed: true,  isFinished: true,  isHistory: false },
  hookDone:      { isClaimable: false, isClaimed: false, isFinished: true,  isHistory: true },
  hookFailed:    { isClaimable: false, isClaimed: false, isFinished: true,  isHistory: false },
} as const

export type Phase = keyof typeof phases

const hookPhases = {
  due: 'hookDue',
  running: 'hookRunning',
  done: 'hookDone',
  failed: 'hookFailed',
} as const

export function phaseOf({ state, hook, fate, step, isTombstone }: Job): Phase {
  if (fate !== undefined) return hook === undefined ? 'discarded' : 'hookDiscarded'
  if (hook !== undefined) return hookPhases[hook]
  if (state === undefined) return (step?.type ?? 'step') === 'step' ? 'waiting' : 'suspended'
  return isTombstone === true ? 'tombstone' : state
}

/** Returns true if a job waits for a worker, or its hook does. */
export function isClaimable(job: Job): boolean {
  return phases[phaseOf(job)].isClaimable
}

/** Returns true if a worker has claimed the job, or its hook. */
export function isClaimed(job: Job): boolean {
  return phases[phaseOf(job)].isClaimed
}

/** Returns true if the job's own function will not run again. */
export function isFinished(job: Job): boolean {
  return phases[phaseOf(job)].isFinished
}

/** Returns true for *history*: a job that needs nobody's attention any more. */
export function isHistory(job: Job): boolean {
  return phases[phaseOf(job)].isHistory
}

/** Returns true if a job's claims and attempts are those of its hook. */
export function isAtHook({ hook }: Job): boolean {
  return hook !== undefined
}

/** Returns true if a signal wakes the job. */
export function awaitsSignal(job: Job): boolean {
  return phaseOf(job) === 'suspended' && job.step?.type === 'waitFor'
}

/** Returns true if a job waits for another attempt, because the last has thrown or crashed. */
export function isRetrying({ state, error, attempts, deaths }: Job): boolean {
  return state === undefined && error !== undefined && (attempts ?? deaths) !== undefined
}

/** Returns when a job of a batch that was created at `createdMs` is due. */
export function dueMsOf(job: Job, createdMs: number): number {
  const { dueMs, runAtMs, delayMs = 0 } = job
  if (dueMs === undefined) return createdMs + delayMs
  // A `runAt` in the past neither overtakes other jobs, nor counts as a long wait.
  return dueMs === runAtMs ? Math.max(dueMs, createdMs) : dueMs
}

/** Returns true if a waiting job is not due yet. One without a delay is due whatever the estimate of the clock says. */
export function isDelayed(job: Job, createdMs: number, nowMs: number): boolean {
  if (job.dueMs !== undefined) return job.dueMs > nowMs
  return job.delayMs !== undefined && createdMs + job.delayMs > nowMs
}

/** Returns the state that callers see; `undefined` for a job that only waits for its deletion. */
export function stateOf(job: Job, createdMs: number, nowMs: number): QueueJobState | undefined {
  const { state, fate, endedMs = 0, keepMs = 0, expiryMs = Infinity } = job
  if (fate === 'removed') return undefined
  if (state === 'done') return keepMs > 0 && nowMs < endedMs + keepMs ? state : undefined
  if (state === 'failed') return fate === undefined && nowMs < expiryMs ? state : undefined
  return state ?? (isDelayed(job, createdMs, nowMs) ? 'delayed' : 'waiting')
}
