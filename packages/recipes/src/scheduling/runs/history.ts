/** The history of a job or a stored schedule: its earlier attempts, and the scheduled times that have not run. */
import { Buffer } from 'node:buffer'
import type { JobSchedule } from '../times/next-run.ts'
import { recordOf, type RunRecord, type StoredRun } from './run-record.ts'
import type { Runner } from './run-znode.ts'

/** An entry of a job's history: either one attempt, or a range of scheduled times that were skipped. */
export interface JobRecord extends RunRecord {
  /** The scheduled time of the run. For a manual run, the time at which `runNow()` was called. */
  readonly plannedAt: Date
  /** The number of the attempt, from 1. It is 0 for times that have not run. */
  readonly attempt: number
  /** True if `runNow()` has asked for the run. */
  readonly isManual: boolean
  /**
   * Set if the scheduled times from `firstAt` to `plannedAt` have not run. `count` stops at 100. The state is `failed`
   * then, and `error` has the name `Skipped` and the reason.
   */
  readonly skipped?:
    | {
        /** The first of these times. */
        readonly firstAt: Date
        /** Their number. */
        readonly count: number
      }
    | undefined
}

/**
 * Scheduled times that will not run. If neither `lateMs` nor `lastRunMs` is set, a later scheduled time has superseded
 * them.
 */
export interface MissedTimes {
  readonly firstMs: number
  readonly lastMs: number
  /** By how much the last of these times is late, if that is why it is skipped. */
  readonly lateMs: number | undefined
  /** The scheduled time of the last run, if these times are skipped because they precede it. */
  readonly lastRunMs?: number
}

/** Caps the count of skipped times: computing each cron time takes up to a millisecond. */
const maxCounted = 100

/** Returns the record for the history that says why these times have not run. */
export function skippedRecord(
  missed: MissedTimes,
  { times, maxLateMs }: JobSchedule,
  { id: by, clock }: Runner,
): StoredRun {
  const { firstMs, lastMs, lateMs, lastRunMs } = missed
  let count = 1
  for (let ms = firstMs; ms < lastMs && count < maxCounted; count += 1)
    ms = times.after(ms) ?? lastMs
  const which =
    count === 1
      ? iso(lastMs)
      : `${count === maxCounted ? 'at least ' : ''}${String(count)} times from ${iso(firstMs)} to ${iso(lastMs)}`
  const reason = reasonOf(missed, maxLateMs)
  const error = { name: 'Skipped', message: `did not run for ${which}: ${reason}` }
  const nowMs = clock.now()
  return {
    state: 'failed',
    by,
    startedMs: nowMs,
    endedMs: nowMs,
    plannedMs: lastMs,
    attempt: 0,
    attempts: 0,
    skipped: { firstMs, count, isLate: (lateMs ?? lastRunMs) !== undefined },
    error,
  }
}

function reasonOf({ lateMs, lastRunMs }: MissedTimes, maxLateMs: number): string {
  if (lastRunMs !== undefined) {
    return `its last run was for the later time ${iso(lastRunMs)}; call runNow() or set a later time, and compare the clocks of the processes`
  }
  return lateMs === undefined
    ? "the next time came first, because no process was there or had room for it, or there was no quorum or no shared storage; set missed to 'all' if each time must run"
    : `it is ${String(Math.round(lateMs))} ms late, more than ${String(maxLateMs)} (maxLateMs); call runNow(), raise that, or set missed to 'once'`
}

/** Returns the record `last` and the history before it, the newest first. */
export function allRuns(history: readonly StoredRun[], last: StoredRun): readonly StoredRun[] {
  // `last` is already in the history if times were skipped after it, if a claim was rolled back, or if `last` is stale.
  const isKept = last.state === 'idle' || history.some(({ run }) => run === last.run)
  return isKept ? history : [last, ...history]
}

/** Keeps the leading runs, up to `size` entries and `maxBytes`. */
export function trimmed(
  runs: readonly StoredRun[],
  size: number,
  maxBytes: number,
): readonly StoredRun[] {
  let leftBytes = maxBytes
  return runs
    .slice(0, size)
    .filter((run) => (leftBytes -= Buffer.byteLength(JSON.stringify(run))) >= 0)
}

/** Returns a record as applications see it; `undefined` if there was no run. */
export function jobRecordOf(stored: StoredRun): JobRecord | undefined {
  const { plannedMs = 0, requestedMs, attempt = 1, skipped } = stored
  const record = recordOf(stored)
  return (
    record && {
      ...record,
      plannedAt: new Date(requestedMs ?? plannedMs),
      attempt,
      isManual: requestedMs !== undefined,
      ...(skipped && { skipped: { firstAt: new Date(skipped.firstMs), count: skipped.count } }),
    }
  )
}

/** Returns a time for messages. */
export function iso(ms: number): string {
  return new Date(ms).toISOString()
}
