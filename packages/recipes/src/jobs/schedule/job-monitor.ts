/**
 * Notices that a job fails or does not run. job-loop.ts tells it what it sees. It has a timer of its own, because that
 * loop is silent while a function hangs or there is no quorum.
 */
import { CoordinationError } from '@conclave/core'
import type { Clock } from '../../support/clock.ts'
import type { Problem } from '../../support/problem.ts'
import { describeFailure, retryMsOf, type StoredRun } from '../runs/run-record.ts'
import { lastDoneMs, type JobDetails } from './job-details.ts'
import type { Plan } from './next-run.ts'

/** A scheduled time that has not begun after this time is overdue. */
const overdueMs = 60_000

/** The figures of a job, as one process knows them. */
export interface JobFigures {
  /** The number of attempts that have ended in this process. */
  readonly attemptCount: number
  /** How many of them have failed or were interrupted. */
  readonly failureCount: number
  /** Their durations together, in ms. */
  readonly totalMs: number
  /** When a run succeeded last, in any process, in ms since 1970; `undefined` if none is known. */
  readonly lastDoneMs: number | undefined
  /** Whether the job is paused. */
  readonly isPaused: boolean
  /** Whether a scheduled time has not run, as in `health().works`. */
  readonly isOverdue: boolean
}

/** What a monitor needs. */
export interface MonitoredJob {
  readonly path: string
  readonly plan: Plan
  readonly clock: Clock
  /** Never throws. */
  readonly onError: (error: unknown) => void
}

export class JobMonitor {
  readonly #job: MonitoredJob
  /** The next scheduled time that this member expects to begin; `undefined` if the plan has no more. */
  #dueMs: number | undefined
  /** The record as this member saw it last. */
  #seen: StoredRun | undefined
  #details: JobDetails = { history: [] }
  readonly #counts = { attemptCount: 0, failureCount: 0, totalMs: 0 }
  #overdue: Problem | undefined
  #failing: Problem | undefined
  /** What was reported last, so that one cause is reported once. */
  #reported: number | 'future' | undefined

  constructor(job: MonitoredJob) {
    this.#job = job
    this.#expectNext()
  }

  get problem(): Problem | undefined {
    return this.#overdue ?? this.#failing
  }

  get figures(): JobFigures {
    return {
      ...this.#counts,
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
        await clock.sleep(leftMs > 0 ? Math.min(leftMs, overdueMs) : overdueMs, signal)
      }
    } catch {
      // The signal has aborted, or the clock of a test has ended with its ensemble.
    }
  }

  /** Notes the record of the job, whichever member wrote it. */
  onRecord(stored: StoredRun): void {
    const seen = this.#seen
    this.#seen = stored
    if (stored.run !== seen?.run) {
      // Further attempts and requested runs use up no scheduled time.
      const isScheduled = stored.plannedMs !== seen?.plannedMs
      if (isScheduled || (stored.attempt ?? 1) === 1) this.#overdue = undefined
      // Counted from now, not from the start of the run: the clock of its member can differ.
      if (isScheduled && stored.state === 'running') this.#expectNext()
    } else if (stored.state === seen?.state) return
    if (stored.state === 'done') this.#failing = undefined
    if (stored.state !== 'failed' && stored.state !== 'interrupted') return
    const error = new Error(`the job at ${this.#job.path} ${describeFailure(stored)}`)
    this.#failing = { type: 'failing', error }
  }

  /** Notes the details of the job. Nothing is due during a pause. */
  onDetails(details: JobDetails): void {
    const before = this.#details
    this.#details = details
    if (details.pausedMs === before.pausedMs && details.resumedMs === before.resumedMs) return
    this.#overdue = undefined
    this.#expectNext()
  }

  /** Counts an attempt of this member that has ended. */
  onAttempt({ state, startedMs = 0, endedMs = 0 }: StoredRun): void {
    this.#counts.attemptCount += 1
    if (state !== 'done') this.#counts.failureCount += 1
    // The clock can go back.
    this.#counts.totalMs += Math.max(0, endedMs - startedMs)
  }

  /** Reports an error of this member. `stored` is the record that the run leaves. */
  onFailure(error: unknown, stored: StoredRun): void {
    this.#seen = stored
    this.#failing = { type: 'failing', error }
    this.#job.onError(error)
  }

  /** Notes that nothing is to be run at `nowMs`. Reports if that is so although a scheduled time has not run. */
  onWaiting(nowMs: number): void {
    const { times } = this.#job.plan
    const lastMs = this.#seen?.plannedMs ?? -Infinity
    // A date that had passed when this member started was never due here.
    const dueMs = this.#dueMs ?? times.upTo(nowMs) ?? Infinity
    this.#dueMs = times.after(nowMs)
    if (lastMs - nowMs > overdueMs && (this.#dueMs ?? Infinity) < lastMs) {
      this.#report('future', this.#futureError(lastMs, nowMs))
    } else if (dueMs <= nowMs && dueMs > lastMs) {
      this.#report(dueMs, this.#skippedError(dueMs, nowMs))
    } else if (this.#overdue === undefined) this.#reported = undefined
  }

  #expectNext(): void {
    const { plan, clock } = this.#job
    this.#dueMs = this.#details.pausedMs === undefined ? plan.times.after(clock.now()) : undefined
  }

  #report(cause: number | 'future', error: CoordinationError): void {
    this.#overdue = { type: 'overdue', error }
    if (cause === this.#reported) return
    this.#reported = cause
    this.#job.onError(error)
  }

  #overdueError(dueMs: number): CoordinationError {
    const { path } = this.#job
    const { state, by = '', startedMs = 0 } = this.#seen ?? {}
    const retryMs = (this.#seen && retryMsOf(this.#seen)) ?? -Infinity
    const reason =
      state === 'running'
        ? `the run that began in ${by} at ${iso(startedMs)} has not ended, as far as this process knows; set maxRunMs, give its calls a timeout, or restart that process`
        : retryMs > this.#job.clock.now()
          ? `an earlier run has its next attempt at ${iso(retryMs)}; call runNow(), or lower retry.maxBackoffMs`
          : 'this process cannot use the ensemble; check that it has a session and the ensemble a quorum'
    const message = `the job at ${path} is overdue by more than ${String(overdueMs)} ms for ${iso(dueMs)}: ${reason}`
    return new CoordinationError('TIMEOUT', message, { path })
  }

  #skippedError(dueMs: number, nowMs: number): CoordinationError {
    const { path, plan } = this.#job
    const reason =
      plan.missed === 'skip' && nowMs - dueMs > plan.maxLateMs
        ? `it is ${String(nowMs - dueMs)} ms late, more than ${String(plan.maxLateMs)} (maxLateMs); raise that, or set missed to 'once'`
        : 'that was before the job had this plan; schedule a later time'
    const message = `the job at ${path} did not run for ${iso(dueMs)}: ${reason}`
    return new CoordinationError('TIMEOUT', message, { path })
  }

  #futureError(lastMs: number, nowMs: number): CoordinationError {
    const { path } = this.#job
    const message = `the job at ${path} does not run here before ${iso(lastMs)}: it has run for that time already, although this machine's clock shows ${iso(nowMs)}; correct the clocks, and if they are right, delete the znode ${path} with its children`
    return new CoordinationError('BAD_ARGUMENT', message, { path })
  }
}

function iso(ms: number): string {
  return new Date(ms).toISOString()
}
