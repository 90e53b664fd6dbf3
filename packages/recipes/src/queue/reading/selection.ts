/** Selects the jobs that `list`, `retryAll` and `clear` apply to. */
import { badOption, wordOption } from '@conclave/runtime'
import { checkLongTime, jobStates } from '../arguments.ts'
import type { Job } from '../format/job-batch.ts'
import { isFinished, stateOf } from '../life/phase.ts'
import { inErrorGroup, isErrorGroupId } from './error-groups.ts'

/** Returns true for a wanted job of a batch that was created at `createdMs`. */
export type Selection = (job: Job, createdMs: number, nowMs: number) => boolean

interface SelectionOptions {
  readonly state?: unknown
  readonly error?: unknown
  readonly olderThanMs?: unknown
  /** It is checked already. */
  readonly group?: string | undefined
}

/** Never selects a job that only waits for its deletion. Throws `BAD_OPTION`. */
export function selectionOf({ state, error, group, olderThanMs = 0 }: SelectionOptions): Selection {
  const wanted = wordOption(state, 'state', jobStates)
  const minAgeMs = checkLongTime(olderThanMs, 'olderThanMs')
  if (error !== undefined && !isErrorGroupId(error))
    throw badOption('error', error, 'expected the id of a group that errors() has returned')
  const hasError = error === undefined ? undefined : inErrorGroup(error)
  // Ages count at the first look. Otherwise a slow `clear` would take jobs that have grown old enough meanwhile.
  let latestMs = minAgeMs === 0 ? Infinity : undefined
  return (job, createdMs, nowMs) => {
    latestMs ??= nowMs - minAgeMs
    if (group !== undefined && job.group !== group) return false
    const found = stateOf(job, createdMs, nowMs)
    if (found === undefined || found !== (wanted ?? found)) return false
    const sinceMs = (isFinished(job) ? job.endedMs : job.addedMs) ?? createdMs
    return sinceMs <= latestMs && (hasError?.(job, found) ?? true)
  }
}
