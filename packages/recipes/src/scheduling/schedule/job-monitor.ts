/**
 * Detects and reports a job that fails or is overdue, from the records that job-loop.ts passes in. The monitor has its
 * own timer, because that loop is blocked while a callback hangs or there is no quorum.
 *
 * The *record* describes the job's last run in any process (*member*). The *details* hold its pause state and skipped
 * times.
 */
import { CoordinationError } from '@conclave/core'
import { onOneLine } from '@conclave/core/internal'
import { outageReason, type StorageWitness } from '../../support/calls/storage-outage.ts'
import type { Clock } from '../../support/clock.ts'
import type { Problem } from '../../support/problem.ts'
import { iso } from '../runs/history.ts'
import { lossError } from '../runs/perform-run.ts'
import { overdueMs, ThrottledReports, RunCounts, type JobFigures } from '../runs/reports.ts'
import { describeFailure, isLost, retryMsOf, type StoredRun } from '../runs/run-record.ts'
import type { JobSchedule } from '../times/next-run.ts'
import { lastDoneMs, type JobDetails } from './job-details.ts'

/** What a monitor needs. */
export interface MonitoredJob {
  readonly path: string
  readonly schedule: JobSchedule
  readonly clock: Clock
  readonly witness: StorageWitness
  /** Never throws. */
  readonly onError: (error: unknown) => void
}

export class JobMonitor {
  readonly #job: MonitoredJob
  /** The next scheduled time that this member expects to begin; `undefined` if the schedule has no more. */
  #dueMs: number | undefined
  /** The record as this member saw it last. */
  #seen: StoredRun | undefined
  #details: JobDetails = { history: [] }
  /** The latest known skipped time; `undefined` before the first read. */
  #skippedMs: number | undefined
  readonly #counts = new RunCounts()
  readonly #throttled: ThrottledReports<'interrupted'>
  #knowsOtherSchedule = false
  #overdue: Problem | undefined
  #failing: Problem | undefined
  /** The cause of the last report, to avoid repeats: an overdue scheduled time, or a last run in the `future`. */
  #reported: number | 'future' | undefined

  constructor(job: MonitoredJob) {
    this.#job = job
    this.#throttled = new ThrottledReports(job.clock, job.onError)
    this.#expectNext()
  }

  get problem(): Problem | undefined {
    return this.#overdue ?? this.#failing
  }

  get stats(): JobFigures {
    return {
      ...this.#counts.stats,
      lastDoneMs: this.#seen && lastDoneMs(this.#details, this.#seen),
      isPaused: this.#details.pausedMs !== undefined,
      isOverdue: this.#overdue !== undefined,
    }
  }

  /** Reports overdue times until the signal aborts. Never rejects. */
  async watch(signal: AbortSignal): Promise<void> {
    const { clock } = this.#job
    try {
      for (;;) {
        const dueMs = this.#dueMs ?? Infinity
        const leftMs = dueMs + overdueMs - clock.now()
        if (leftMs <= 0) this.#report(dueMs, this.#overdueError(dueMs))
        this.#throttled.flush()
        await clock.sleep(leftMs > 0 ? Math.min(leftMs, overdueMs) : overdueMs, signal)
      }
    } catch {
      // The signal has aborted, or a test clock has shut down.
    }
    this.#throttled.flush(true)
  }

  /**
   * Updates the state from the record, whichever member wrote it. A new run clears `#overdue`, a success clears
   * `#failing`, and a failure or interruption sets `#failing`.
   */
  onRecord(stored: StoredRun): void {
    const seen = this.#seen
    this.#seen = stored
    if (seen !== undefined && stored.nextMs !== seen.nextMs) this.#checkSchedule(stored)
    if (stored.run !== seen?.run) {
      // Retries and manual runs do not consume a scheduled time.
      const isNewScheduledTime = stored.plannedMs !== seen?.plannedMs
      if (isNewScheduledTime || (stored.attempt ?? 1) === 1) this.#overdue = undefined
      // Counted from now, not from the start of the run: the process that runs it may have a different clock.
      if (isNewScheduledTime && stored.state === 'running') this.#expectNext()
    } else if (stored.state === seen?.state) return
    if (stored.state === 'done') this.#failing = undefined
    if (stored.state !== 'failed' && stored.state !== 'interrupted') return
    const error = new Error(onOneLine(`the job at ${this.#job.path} ${describeFailure(stored)}`))
    this.#failing = { type: 'failing', error }
    this.#maybeReportLoss(stored)
  }

  /** Notes the details of the job. Nothing is due during a pause. */
  onDetails(details: JobDetails): void {
    const before = this.#details
    this.#details = details
    if (details.pausedMs !== before.pausedMs || details.resumedMs !== before.resumedMs) {
      this.#overdue = undefined
      this.#expectNext()
    }
    if (details.skipped !== undefined) this.#noteSkipped(details.skipped)
    this.#skippedMs ??= -Infinity
  }

  /** Notes an attempt of this member that has ended. */
  onAttempt(stored: StoredRun): void {
    this.#counts.add(stored)
    // Mark the record as seen: the original error is already reported, and is more detailed.
    if (stored.state === 'failed' || stored.isReported === true) this.#seen = stored
  }

  /** Notes times that this member has recorded as skipped. */
  onSkipped(skipped: StoredRun): void {
    this.#counts.add(skipped)
    this.#noteSkipped(skipped)
  }

  /** Reports an error of this member. */
  onFailure(error: unknown): void {
    this.#failing = { type: 'failing', error }
    this.#job.onError(error)
  }

  /** Called when the loop has nothing to run. Reports a due time that was passed over, or a last run in the future. */
  onWaiting(nowMs: number): void {
    const { times } = this.#job.schedule
    const lastMs = this.#seen?.plannedMs ?? -Infinity
    // Without a next time, check the latest past one: the date of a one-off job may have passed before this member
    // started.
    const dueMs = this.#dueMs ?? times.upTo(nowMs) ?? Infinity
    this.#dueMs = times.after(nowMs)
    if (lastMs - nowMs > overdueMs && (this.#dueMs ?? Infinity) < lastMs) {
      this.#report('future', this.#futureError(lastMs, nowMs))
    } else if (dueMs <= nowMs && dueMs > Math.max(lastMs, this.#skippedMs ?? -Infinity)) {
      this.#report(dueMs, this.#passedError(dueMs))
    } else if (this.#overdue === undefined) this.#reported = undefined
  }

  /** Reports an interrupted run with no retry left, unless its own member has reported it. */
  #maybeReportLoss(stored: StoredRun): void {
    this.#counts.see(stored)
    if (stored.state !== 'interrupted' || !isLost(stored) || stored.isReported === true) return
    this.#throttled.note('interrupted', lossError(`the job at ${this.#job.path}`, stored))
  }

  /** Reports skipped times once. The job counts as overdue if nothing has run after them. */
  #noteSkipped(skipped: StoredRun): void {
    const { path } = this.#job
    const { plannedMs = 0 } = skipped
    const isAfterLastRun = plannedMs > (this.#seen?.plannedMs ?? -Infinity)
    // At startup, ignore skips that a later run has followed.
    const isNew = this.#skippedMs === undefined ? isAfterLastRun : plannedMs > this.#skippedMs
    this.#skippedMs = Math.max(this.#skippedMs ?? -Infinity, plannedMs)
    this.#counts.see(skipped)
    if (!isNew) return
    const error = this.#throttled.noteSkipped(`the job at ${path}`, path, skipped)
    if (isAfterLastRun) this.#overdue = { type: 'overdue', error }
  }

  /** Reports, once, that another member uses a different schedule: its `nextMs` is not one of this member's times. */
  #checkSchedule({ nextMs }: StoredRun): void {
    const { path, schedule, onError } = this.#job
    if (
      nextMs === undefined ||
      schedule.times.after(nextMs - 1) === nextMs ||
      this.#knowsOtherSchedule
    )
      return
    this.#knowsOtherSchedule = true
    const message = `the job at ${path} has another schedule in another process, whose next time is ${iso(nextMs)}. While both run, the job runs at the times of both; finish the deploy, or give each job its own name`
    onError(new CoordinationError('BAD_ARGUMENT', message, { path }))
  }

  #expectNext(): void {
    const { schedule, clock } = this.#job
    this.#dueMs =
      this.#details.pausedMs === undefined ? schedule.times.after(clock.now()) : undefined
  }

  #report(cause: number | 'future', error: CoordinationError): void {
    this.#overdue = { type: 'overdue', error }
    if (cause === this.#reported) return
    this.#reported = cause
    this.#job.onError(error)
  }

  #overdueError(dueMs: number): CoordinationError {
    const { path, witness } = this.#job
    const { state, by = '', startedMs = 0 } = this.#seen ?? {}
    const retryMs = (this.#seen && retryMsOf(this.#seen)) ?? -Infinity
    const reason =
      state === 'running'
        ? `the run that began in ${by} at ${iso(startedMs)} has not ended, as far as this process knows; set maxRunMs, give its calls a timeout, or restart that process. If all replicas have crashed, that run ends by itself within 90 s`
        : retryMs > this.#job.clock.now()
          ? `an earlier run has its next attempt at ${iso(retryMs)}; call runNow(), or lower retry.maxBackoffMs`
          : 'this process cannot use the ensemble; check that its shared storage is up, and that it has a quorum'
    const message = `the job at ${path} is overdue by more than ${String(overdueMs)} ms for ${iso(dueMs)}: ${outageReason(witness) ?? reason}`
    return new CoordinationError('TIMEOUT', message, { path })
  }

  #passedError(dueMs: number): CoordinationError {
    const { path } = this.#job
    const message = `the job at ${path} did not run for ${iso(dueMs)}: that was before the job had this schedule; schedule a later time`
    return new CoordinationError('TIMEOUT', message, { path })
  }

  #futureError(lastMs: number, nowMs: number): CoordinationError {
    const { path } = this.#job
    const message = `the job at ${path} does not run here before ${iso(lastMs)}: it has run for that time already, although this machine's clock shows ${iso(nowMs)}; correct the clocks, and if they are right, remove the job at ${path} with \`conclave jobs remove\``
    return new CoordinationError('BAD_ARGUMENT', message, { path })
  }
}
