/** Builds the overview's entry for a job of `schedule` or `once` from the record of its last run. */
import { TextEncoder } from 'node:util'
import {
  parseRun,
  retryMsOf,
  type RunState,
  type StoredRun,
} from '../scheduling/runs/run-record.ts'
import type { RecordedError } from '../support/recorded-error.ts'
import type { JobDetails } from '../scheduling/schedule/job-details.ts'
import { lastOf, parentOf, placeOf, type Place } from './places.ts'

/** A job, and its last run. */
export interface JobState extends Place {
  /** Whether it was given to `schedule` or to `once`. */
  readonly kind: 'schedule' | 'once'
  /**
   * The state of the last run; `idle` if there was none. `interrupted`: its process ended, or lost its session, before
   * the job was done.
   */
  readonly state: 'idle' | RunState
  /** The process of the last run, identified by the `id` passed to `join`. Empty if there was no run. */
  readonly by: string
  /** When the last run began, by the clock of that process, in ms since 1970. */
  readonly startedMs: number | undefined
  /** When the last run ended; `undefined` while it runs, and if its process ended first. */
  readonly endedMs: number | undefined
  /** The error of a run that has failed. */
  readonly error: RecordedError | undefined
  /** The scheduled time of the last run, or the time of its `runNow()` call; `undefined` for `once`. */
  readonly plannedMs: number | undefined
  /**
   * The next scheduled time. It is in the past if no process has run it. `undefined` for `once`,
   * and if the last run was in a process with an older version of Conclave.
   */
  readonly nextMs: number | undefined
  /** The number of the last attempt, from 1. */
  readonly attempt: number
  /** The maximum number of attempts for the last run. */
  readonly attempts: number
  /** When its next attempt is due; `undefined` if there is none. */
  readonly retryMs: number | undefined
  /** True if `runNow()` has asked for the last run. */
  readonly isManual: boolean
  /** The time of a `runNow()` call whose run has not begun yet; `undefined` if there is none. */
  readonly requestedMs: number | undefined
  /** When the job was paused; `undefined` if it is not paused. */
  readonly pausedMs: number | undefined
  /** The last scheduled time that was skipped; `undefined` if the job has run since. */
  readonly skippedMs?: number | undefined
}

/** A job's pause and `runNow` requests, and its last skipped time. */
export type JobRequests = Pick<JobDetails, 'pausedMs' | 'requestedMs' | 'skipped'>

/** A record begins like this: `JSON.stringify` keeps the order in which run-znode.ts writes the fields. */
const beginning = new TextEncoder().encode('{"state":"')
const runName = /^run-[0-9a-f]{32}$/

/** Returns true if the data can be a record. */
export function maybeRecord(data: Uint8Array): boolean {
  return data.length > beginning.length && beginning.every((byte, at) => data[at] === byte)
}

/** Returns true for the name of the ephemeral znode that marks a run in progress. */
export function isRunName(name: string): boolean {
  return runName.test(name)
}

/** Returns the record of the znode at `path`; `undefined` if something else wrote it. */
export function recordAt(path: string, data: Uint8Array): StoredRun | undefined {
  let stored: StoredRun
  try {
    stored = parseRun(data, path)
  } catch {
    return undefined
  }
  const hasRunName = stored.run !== undefined && runName.test(stored.run)
  const isInJobFolder = ['jobs', 'once'].includes(lastOf(parentOf(path)))
  return hasRunName || (stored.state === 'idle' && isInJobFolder) ? stored : undefined
}

/** Returns the job with this record. `isRunning` tells whether the znode of its run exists. */
export function jobAt(
  path: string,
  stored: StoredRun,
  isRunning: boolean,
  asked: JobRequests = {},
): JobState {
  const { by = '', startedMs, endedMs, error, nextMs, attempt = 1, attempts = 1 } = stored
  const plannedMs = stored.requestedMs ?? stored.plannedMs
  const state = stored.state === 'running' && !isRunning ? 'interrupted' : stored.state
  const skippedMs = asked.skipped?.plannedMs ?? -Infinity
  const isPlanned = plannedMs !== undefined || nextMs !== undefined
  return {
    ...placeOf(path),
    kind: isPlanned || lastOf(parentOf(path)) === 'jobs' ? 'schedule' : 'once',
    state,
    by,
    startedMs,
    endedMs,
    error,
    plannedMs,
    nextMs,
    attempt,
    attempts,
    retryMs: retryMsOf({ ...stored, state }),
    isManual: stored.requestedMs !== undefined,
    requestedMs: stored.returnedMs ?? asked.requestedMs,
    pausedMs: asked.pausedMs,
    skippedMs: skippedMs > (startedMs ?? -Infinity) ? skippedMs : undefined,
  }
}
