/** The stored record of the last run of a job or a `once` call: who ran it, when, and how it ended. */
import { TextDecoder } from 'node:util'
import { CoordinationError } from '@conclave/core'
import { show } from '@conclave/core/internal'
import type { Ending } from '../../support/ownership/attempt.ts'
import { recordedError, type RecordedError } from '../../support/recorded-error.ts'

/**
 * The state of a run. `interrupted`: its process ended, or lost its session, before the function finished; or the
 * function ended because its signal aborted.
 */
export type RunState = 'running' | 'done' | 'failed' | 'interrupted'

/** One run of a function. */
export interface RunRecord {
  /** Whether it still runs, or how it ended. */
  readonly state: RunState
  /** The process that ran it, identified by the `id` passed to `join`. */
  readonly by: string
  /** When it began, by the clock of that process. */
  readonly startedAt: Date
  /** When it ended; `undefined` while it runs, and if its process ended first. */
  readonly endedAt: Date | undefined
  /** The error of a run that has failed. */
  readonly error: RecordedError | undefined
}

/** The JSON form of a run in its znode. `idle` means that there was no run yet. */
export interface StoredRun {
  readonly state: RunState | 'idle'
  /** The name of the child that exists while the run is in progress. */
  readonly run?: string
  readonly by?: string
  readonly startedMs?: number
  readonly endedMs?: number
  readonly error?: RecordedError
  /** The result of a function that runs once. */
  readonly result?: unknown
  /** The exact copy of `result`, if JSON changes it. See json-text.ts. */
  readonly exactResult?: string | undefined
  /** The job's latest scheduled time that was either run or skipped. */
  readonly plannedMs?: number
  /** The next scheduled time when the record was written, by the writer's schedule. Older versions leave it out. */
  readonly nextMs?: number | undefined
  /** When the job's schedule was changed, if there was no run since. Earlier times do not count as missed. */
  readonly sinceMs?: number
  /** The number of this attempt, and the maximum that its writer allows. Omitted if there are no retries. */
  readonly attempt?: number
  readonly attempts?: number
  /**
   * The number of attempts so far that a `close()` or `stop()` has interrupted. They do not count against the maximum,
   * so `attempts` is raised by this number.
   */
  readonly uncounted?: number
  /** The time between this attempt and the next one. */
  readonly backoffMs?: number
  /** When `runNow()` asked for this run. If set, `plannedMs` belongs to an earlier run. */
  readonly requestedMs?: number | undefined
  /** The time of a `runNow()` request that a process claimed, but rolled back before the callback started. */
  readonly returnedMs?: number | undefined
  /** A scheduled time whose claim was rolled back while it waited for the bucket. It may start however late. */
  readonly owedMs?: number
  /** True if this run was reported as lost (see `isLost`). If not, the next process to read the record reports it. */
  readonly isReported?: boolean
  /**
   * Only in a history: the times from `firstMs` to `plannedMs` were skipped. `isLate` is false if a later time ran
   * instead.
   */
  readonly skipped?: { readonly firstMs: number; readonly count: number; readonly isLate: boolean }
  /** For how long the record of `once` stays valid after its last write. Older versions leave it out. */
  readonly keepMs?: number | undefined
}

const states: readonly unknown[] = ['idle', 'running', 'done', 'failed', 'interrupted']

/** Reads the data of a znode. Throws `BAD_ARGUMENT` if something else wrote it. */
export function parseRun(data: Uint8Array, path: string): StoredRun {
  const text = new TextDecoder().decode(data)
  let stored: Partial<StoredRun> | null = null
  try {
    stored = JSON.parse(text) as Partial<StoredRun> | null
  } catch {
    // The check below reports it.
  }
  if (states.includes(stored?.state)) return stored as StoredRun
  const message = `${path} holds ${show(text)}, which is no record of a run: use another path, or delete the znode`
  throw new CoordinationError('BAD_ARGUMENT', message, { path })
}

/** Returns the last run; `undefined` if there was none. */
export function recordOf(stored: StoredRun): RunRecord | undefined {
  const { state, by = '', startedMs, endedMs, error } = stored
  if (state === 'idle' || startedMs === undefined) return undefined
  return {
    state,
    by,
    startedAt: new Date(startedMs),
    endedAt: endedMs === undefined ? undefined : new Date(endedMs),
    error,
  }
}

/** Returns the record for the end of a run. */
export function endedRecord(begun: StoredRun, ending: Ending<unknown>, endedMs: number): StoredRun {
  const ended = { ...begun, endedMs, state: ending.state }
  return ending.state === 'failed' ? { ...ended, error: recordedError(ending.error) } : ended
}

/** Returns true if the run has not succeeded, and no attempt follows. */
export function isLost(stored: StoredRun): boolean {
  const isBad = stored.state === 'failed' || stored.state === 'interrupted'
  return isBad && retryMsOf(stored) === undefined
}

/** Returns when the next attempt of a run is due; `undefined` if there is none. */
export function retryMsOf(stored: StoredRun): number | undefined {
  const { state, attempt = 1, attempts = 1, startedMs = 0, endedMs, backoffMs = 0 } = stored
  if (attempt >= attempts || (state !== 'failed' && state !== 'interrupted')) return undefined
  // A crashed run has no end time, so count from its start.
  return (endedMs ?? startedMs) + backoffMs
}

/** Returns `has failed in host-1: TypeError: …` for the record of a run that has failed or was interrupted. */
export function describeFailure(stored: StoredRun): string {
  const { state, by = '', error } = stored
  if (state === 'interrupted') {
    return `was interrupted in ${by}, and that run is ${retryMsOf(stored) === undefined ? 'not ' : ''}repeated`
  }
  const { name = 'Error', message = '' } = error ?? {}
  return `has failed in ${by}: ${name}: ${message}`
}
