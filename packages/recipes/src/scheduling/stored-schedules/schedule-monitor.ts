/**
 * Reports stored schedules that fail or do not run. One cause can affect thousands of schedules, so each kind of
 * report is made at most once a minute, with the number of cases. Only the errors that the application's callback
 * throws are reported one by one.
 */
import { CoordinationError } from '@conclave/core'
import { onOneLine, messageOf } from '@conclave/core/internal'
import { outageReason, type StorageWitness } from '../../support/calls/storage-outage.ts'
import type { Clock } from '../../support/clock.ts'
import { codeOf } from '../../support/error-codes.ts'
import type { Problem } from '../../support/problem.ts'
import { iso } from '../runs/history.ts'
import { lossError } from '../runs/perform-run.ts'
import { overdueMs, ThrottledReports, RunCounts, type JobFigures } from '../runs/reports.ts'
import { describeFailure, isLost, type StoredRun } from '../runs/run-record.ts'
import type { DueSchedule } from './due-heap.ts'
import { keyAt } from './schedule-znodes.ts'

/**
 * Why a schedule has not run: its time was `skipped`, a read or write was `refused`, it is `waiting` for a concurrency
 * slot or a healthy process, or it is `blocked` by its own previous run.
 */
const overdueKinds = ['skipped', 'refused', 'waiting', 'blocked'] as const
type Kind = (typeof overdueKinds)[number] | 'interrupted'

export class ScheduleMonitor {
  readonly #clock: Clock
  readonly #witness: StorageWitness
  readonly #onError: (error: unknown, key?: string) => void
  readonly #throttled: ThrottledReports<Kind>
  readonly #counts = new RunCounts()
  #lastDoneMs: number | undefined
  /** The schedules of this process whose last attempt has failed, or was lost. */
  readonly #failing = new Set<string>()
  #failure: unknown
  /** The next scheduled time of each schedule that is running in this process. */
  readonly #running = new Map<string, number>()

  /** `onError` must not throw. */
  constructor(
    clock: Clock,
    witness: StorageWitness,
    onError: (error: unknown, key?: string) => void,
  ) {
    this.#clock = clock
    this.#witness = witness
    this.#onError = onError
    this.#throttled = new ThrottledReports(clock, onError)
  }

  get problem(): Problem | undefined {
    const error = overdueKinds.map((kind) => this.#throttled.recent(kind)).find(Boolean)
    if (error !== undefined) return { type: 'overdue', error }
    return this.#failing.size > 0 ? { type: 'failing', error: this.#failure } : undefined
  }

  get stats(): JobFigures {
    const isOverdue = this.problem?.type === 'overdue'
    return { ...this.#counts.stats, lastDoneMs: this.#lastDoneMs, isPaused: false, isOverdue }
  }

  onBegun(path: string, nextMs = Infinity): void {
    this.#running.set(path, nextMs)
  }

  onEnded(path: string, ended: StoredRun | undefined): void {
    this.#running.delete(path)
    if (ended !== undefined) this.#counts.add(ended)
    if (ended?.state !== 'done') return
    this.#lastDoneMs = ended.endedMs
    this.forget(path)
  }

  /** Reports a run that was interrupted, in any process, and will not be retried. */
  onLost(path: string, stored: StoredRun): void {
    const error = lossError(`the schedule at ${path}`, stored)
    this.#counts.see(stored)
    this.#failing.add(path)
    this.#failure = error
    this.#throttled.note('interrupted', error)
  }

  /** Notes how an attempt of this process's schedule has ended in another process, which has reported any error. */
  onEndedElsewhere(path: string, stored: StoredRun): void {
    if (stored.state === 'done') this.forget(path)
    if (stored.state !== 'failed' && !isLost(stored)) return
    this.#failing.add(path)
    this.#failure = new Error(onOneLine(`the schedule at ${path} ${describeFailure(stored)}`))
  }

  /** Reports an error of the function. */
  onFailure(path: string, error: unknown): void {
    this.#failing.add(path)
    this.#failure = error
    this.#onError(error, keyAt(path))
  }

  /** Forgets the failure of a schedule that is deleted, or belongs to another process now. */
  forget(path: string): void {
    this.#failing.delete(path)
  }

  onSkipped(path: string, skipped: StoredRun): void {
    this.#counts.add(skipped)
    this.#throttled.noteSkipped(`the schedule at ${path}`, path, skipped)
  }

  /** Reports a schedule that cannot be read, or whose record cannot be written. */
  onRefused(path: string, cause: unknown): void {
    const message = `the schedule at ${path} cannot run here: ${messageOf(cause)}`
    const code = codeOf(cause) ?? 'BAD_ARGUMENT'
    this.#throttled.note('refused', new CoordinationError(code, message, { path, cause }))
  }

  /**
   * Reports overdue schedules, and flushes throttled reports. `waiting` is the oldest blocked schedule: it lacks a slot
   * if `isFull`, and a healthy process otherwise.
   */
  check(waiting: DueSchedule | undefined, isFull: boolean): void {
    const beforeMs = this.#clock.now() - overdueMs
    this.#throttled.flush()
    const overdue = (kind: Kind, path: string, dueMs: number, reason: string): void => {
      if (dueMs > beforeMs || this.#throttled.recent(kind) !== undefined) return
      const message = `the schedule at ${path} is overdue by more than ${String(overdueMs)} ms for ${iso(dueMs)}: ${outageReason(this.#witness) ?? reason}`
      this.#throttled.note(kind, new CoordinationError('TIMEOUT', message, { path }))
    }
    if (waiting !== undefined) {
      const reason = isFull
        ? 'this process has as many runs as concurrency allows; raise that, or add processes'
        : 'its retry waits for another process, because all runs fail in this one; repair it, or add processes'
      overdue('waiting', waiting.path, waiting.dueMs, reason)
    }
    for (const [path, nextMs] of this.#running) {
      overdue('blocked', path, nextMs, 'its last run has not ended; set maxRunMs')
    }
  }

  /** Flushes all throttled reports, when the task stops. */
  flush(): void {
    this.#throttled.flush(true)
  }
}
