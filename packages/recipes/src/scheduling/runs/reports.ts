/** Run statistics and throttled error reports, for the monitors of jobs and stored schedules. */
import { CoordinationError } from '@conclave/core'
import { asMinor, asNotice } from '../../support/application-callbacks.ts'
import { localMsOf, type Clock } from '../../support/clock.ts'
import { isLost, type StoredRun } from './run-record.ts'

/** A run is overdue if it has not started this long after it was due. Also the interval for throttling reports. */
export const overdueMs = 60_000

/** The statistics of a job, or of the stored schedules of a function, as one process knows them. */
export interface JobFigures {
  /** The number of attempts that have ended in this process. */
  readonly attemptCount: number
  /** How many of them have failed or were interrupted. */
  readonly failureCount: number
  /** Their durations together, in ms. */
  readonly totalMs: number
  /** The number of scheduled times that this process has recorded as skipped. */
  readonly skippedCount: number
  /**
   * When a run last succeeded, in ms since 1970; `undefined` if unknown. Covers all processes for a job, but only this
   * process for stored schedules.
   */
  readonly lastDoneMs: number | undefined
  /**
   * When a scheduled time was last lost: skipped, or unsuccessful in all attempts. Has the same scope as `lastDoneMs`.
   */
  readonly lastLossMs: number | undefined
  /** Whether the job is paused. Always false for stored schedules. */
  readonly isPaused: boolean
  /** Whether a scheduled time has not run, as in `health().works`. */
  readonly isOverdue: boolean
}

/** Counts the runs of one process. */
export class RunCounts {
  readonly stats = {
    attemptCount: 0,
    failureCount: 0,
    totalMs: 0,
    skippedCount: 0,
    lastLossMs: undefined as number | undefined,
  }

  /** Counts an attempt that has ended here, or times that were skipped here. */
  add(stored: StoredRun): void {
    const { state, startedMs = 0, endedMs = 0, skipped } = stored
    this.see(stored)
    if (skipped !== undefined) {
      this.stats.skippedCount += skipped.count
      return
    }
    this.stats.attemptCount += 1
    if (state !== 'done') this.stats.failureCount += 1
    // The clock can go back.
    this.stats.totalMs += Math.max(0, endedMs - startedMs)
  }

  /** Updates `lastLossMs` from a record that any process has written. */
  see(stored: StoredRun): void {
    const { startedMs = 0, endedMs = startedMs } = stored
    if (isLost(stored)) this.stats.lastLossMs = Math.max(this.stats.lastLossMs ?? 0, endedMs)
  }
}

interface Report {
  readonly reportedMs: number
  /** The last case, and the number of cases since the report. */
  error: CoordinationError
  count: number
}

/**
 * `overtaken` is a minor skip: a later time ran within a minute, as after a failover of a job that runs every second.
 */
type Skip = 'skipped' | 'overtaken'

/** Throttles each kind of report to one a minute, with the count of suppressed cases. */
export class ThrottledReports<Kind> {
  readonly #clock: Clock
  readonly #onError: (error: unknown) => void
  readonly #reports = new Map<Kind | Skip, Report>()

  constructor(clock: Clock, onError: (error: unknown) => void) {
    this.#clock = clock
    this.#onError = onError
  }

  /** Returns the last case of a kind that was reported within the last minute. */
  recent(kind: Kind | Skip): CoordinationError | undefined {
    return this.#reports.get(kind)?.error
  }

  /** Reports skipped scheduled times, and returns the error. `subject` begins the message, as in `the job at /a`. */
  noteSkipped(
    subject: string,
    path: string,
    { error, skipped, startedMs = 0 }: StoredRun,
  ): CoordinationError {
    const isOvertaken = skipped?.isLate === false && startedMs - skipped.firstMs <= overdueMs
    const report = new CoordinationError('TIMEOUT', `${subject} ${error?.message ?? ''}`, { path })
    this.note(isOvertaken ? 'overtaken' : 'skipped', report)
    return report
  }

  note(kind: Kind | Skip, error: CoordinationError): void {
    this.flush()
    const report = this.#reports.get(kind)
    if (report === undefined) return this.#report(kind, error, 1)
    report.error = error
    report.count += 1
  }

  /** Emits the suppressed reports whose minute is over. With `isLast`, emits all. */
  flush(isLast = false): void {
    const beforeMs = isLast ? Infinity : localMsOf(this.#clock) - overdueMs
    for (const [kind, { reportedMs, error, count }] of [...this.#reports]) {
      if (reportedMs > beforeMs) continue
      this.#reports.delete(kind)
      if (count > 0) this.#report(kind, error, count)
    }
  }

  #report(kind: Kind | Skip, error: CoordinationError, count: number): void {
    this.#reports.set(kind, { reportedMs: localMsOf(this.#clock), error, count: 0 })
    const message = `${error.message} (the last of ${String(count)} such cases within a minute)`
    const report = count > 1 ? new CoordinationError(error.code, message, { cause: error }) : error
    this.#onError(kind === 'overtaken' ? asMinor(report) : asNotice(report))
  }
}
