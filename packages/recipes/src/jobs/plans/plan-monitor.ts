/**
 * Reports stored plans that fail or do not run. One cause can affect thousands of plans, so each kind of report is made at
 * most once a minute, with the number of cases. Only the errors of the function are reported one by one.
 */
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import type { Clock } from '../../support/clock.ts'
import { codeOf } from '../../support/error-codes.ts'
import type { Problem } from '../../support/problem.ts'
import { keyAt } from './plan-znodes.ts'

/** A scheduled time that has not begun after this time is overdue. Also the time between two reports of a kind. */
const minuteMs = 60_000

type Kind = 'skipped' | 'refused' | 'waiting' | 'blocked'

interface Report {
  readonly reportedMs: number
  /** The last case, and the number of cases since the report. */
  error: CoordinationError
  count: number
}

export class PlanMonitor {
  readonly #clock: Clock
  readonly #onError: (error: unknown, key?: string) => void
  readonly #reports = new Map<Kind, Report>()
  /** The plans of this member whose last attempt here has failed. */
  readonly #failing = new Set<string>()
  #failure: unknown
  /** The next scheduled time of each plan that runs here. */
  readonly #running = new Map<string, number>()

  /** `onError` must not throw. */
  constructor(clock: Clock, onError: (error: unknown, key?: string) => void) {
    this.#clock = clock
    this.#onError = onError
  }

  get problem(): Problem | undefined {
    const [report] = this.#reports.values()
    if (report !== undefined) return { type: 'overdue', error: report.error }
    return this.#failing.size > 0 ? { type: 'failing', error: this.#failure } : undefined
  }

  onBegun(path: string, nextMs = Infinity): void {
    this.#running.set(path, nextMs)
  }

  onEnded(path: string, isDone: boolean): void {
    this.#running.delete(path)
    if (isDone) this.forget(path)
  }

  /** Reports an error of the function. */
  onFailure(path: string, error: unknown): void {
    this.#failing.add(path)
    this.#failure = error
    this.#onError(error, keyAt(path))
  }

  /** Forgets the failure of a plan that is deleted, or belongs to another member now. */
  forget(path: string): void {
    this.#failing.delete(path)
  }

  onSkipped(path: string, plannedMs: number, maxLateMs: number): void {
    const lateMs = Math.round(this.#clock.now() - plannedMs)
    const message = `the plan at ${path} did not run for ${iso(plannedMs)}: it is ${String(lateMs)} ms late, more than ${String(maxLateMs)} (maxLateMs); raise that or concurrency, or set missed to 'once'`
    this.#note('skipped', new CoordinationError('TIMEOUT', message, { path }))
  }

  /** Reports a plan that cannot be read, or whose record cannot be written. */
  onRefused(path: string, cause: unknown): void {
    const message = `the plan at ${path} cannot run here: ${messageOf(cause)}`
    const code = codeOf(cause) ?? 'BAD_ARGUMENT'
    this.#note('refused', new CoordinationError(code, message, { path, cause }))
  }

  /** Reports what is overdue, and what was held back. `waiting` is the first plan that waits for a run to end. */
  check(waiting: { readonly path: string; readonly dueMs: number } | undefined): void {
    const beforeMs = this.#clock.now() - minuteMs
    for (const [kind, { reportedMs, error, count }] of this.#reports) {
      if (reportedMs > beforeMs) continue
      this.#reports.delete(kind)
      if (count > 0) this.#note(kind, error, count)
    }
    const overdue = (kind: Kind, path: string, dueMs: number, reason: string): void => {
      if (dueMs > beforeMs || this.#reports.has(kind)) return
      const message = `the plan at ${path} is overdue by more than ${String(minuteMs)} ms for ${iso(dueMs)}: ${reason}`
      this.#note(kind, new CoordinationError('TIMEOUT', message, { path }))
    }
    if (waiting !== undefined) {
      const reason =
        'this process has as many runs as concurrency allows; raise that, or add processes'
      overdue('waiting', waiting.path, waiting.dueMs, reason)
    }
    for (const [path, nextMs] of this.#running) {
      overdue('blocked', path, nextMs, 'its last run has not ended; set maxRunMs')
    }
  }

  #note(kind: Kind, error: CoordinationError, count = 1): void {
    const report = this.#reports.get(kind)
    if (report !== undefined) {
      report.error = error
      report.count += 1
      return
    }
    this.#reports.set(kind, { reportedMs: this.#clock.now(), error, count: 0 })
    const message = `${error.message} (the last of ${String(count)} such cases within a minute)`
    this.#onError(count > 1 ? new CoordinationError(error.code, message, { cause: error }) : error)
  }
}

function iso(ms: number): string {
  return new Date(ms).toISOString()
}
