/** How long a finished job stays, and what is left of it if it has to give way. */
import type { RecordedError } from '../../support/recorded-error.ts'
import type { Job } from '../format/job-batch.ts'
import { isHistory, phaseOf } from './phase.ts'

/** After this time, a failed job gives way to new ones. One that `onFailed` has handled is deleted, unless `keep` says otherwise. */
export const keepFailedMs = 14 * 24 * 3_600_000
/** How long the result of an awaited job is stored, so that `run` can read it after a lost session. */
const keepAwaitedMs = 60_000
/** For this long, that result does not even give way in a full queue. */
const unreadMs = 5_000
/** What a tombstone has instead of its result. A result that is no larger than this stays. */
const lostResult: RecordedError = { name: 'Error', message: 'it gave way to newer jobs' }
const maxKeptResultBytes = JSON.stringify(lostResult).length

/** Returns when history is deleted; `Infinity` for another job. */
export function expiryOf({ state, endedMs = 0, keepMs = 0, isAwaited, expiryMs }: Job): number {
  if (state !== 'done') return expiryMs ?? Infinity
  return endedMs + Math.max(keepMs, isAwaited === true ? keepAwaitedMs : 0)
}

/** Returns the time until which the id of a job must stay taken, even if the queue is full; `-Infinity` if it need not. */
export function idExpiryOf({ state, id, hasGeneratedId, endedMs = 0, keepMs = 0 }: Job): number {
  const isKept = state === 'done' && id !== undefined && hasGeneratedId !== true && keepMs > 0
  return isKept ? endedMs + keepMs : -Infinity
}

/** Returns from when a job may give way to others; `Infinity` while it is work. */
export function evictableMsOf(job: Job): number {
  const { endedMs = 0, isAwaited } = job
  if (isHistory(job)) return endedMs + (isAwaited === true ? unreadMs : 0)
  const phase = phaseOf(job)
  return phase === 'failed' || phase === 'hookFailed' ? endedMs + keepFailedMs : Infinity
}

/** Returns what is left of a finished job that gives way to others: a tombstone until its id may be freed, and else nothing. */
export function evicted(job: Job, nowMs: number): Job | undefined {
  return nowMs < idExpiryOf(job) ? tombstoneOf(job) : undefined
}

/** It is still a done job, so a process of 0.13.0 finds its id taken, and counts its size correctly. */
export function tombstoneOf(job: Job): Job {
  if (job.isTombstone === true) return job
  const { at, size, id, group, origin, state, attempts, endedMs, keepMs, isAwaited } = job
  const { error, resultBytes } = job
  const isResultLost = error !== undefined || (resultBytes ?? 0) > maxKeptResultBytes
  const outcome = isResultLost ? { error: lostResult } : { resultBytes }
  const rest = { at, size, id, group, origin, state, attempts, endedMs, keepMs, isAwaited }
  return { ...rest, ...outcome, isTombstone: true }
}
