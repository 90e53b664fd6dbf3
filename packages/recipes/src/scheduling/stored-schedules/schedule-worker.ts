/**
 * The state that a process keeps across sessions to run stored schedules: runs in progress, concurrency slots
 * and the circuit breaker. Also decides whether to leave a retry to another process.
 */
import { openRequestMs } from '../runs/requests.ts'
import type { StoredRun } from '../runs/run-record.ts'
import { CircuitBreaker } from './circuit-breaker.ts'
import { runsOf, type ScheduleState } from './schedule-znodes.ts'

/** Implemented by the `ScheduleMember` of the current session. */
export interface WorkerListener {
  onSlotFree(): void
  /** `failure` is why the schedule could not be read or written. */
  onEnded(path: string, failure: { readonly error: unknown } | undefined): void
}

export class ScheduleWorker {
  /** Random, because processes can share the `id` of `join`. */
  readonly id: string
  readonly breaker = new CircuitBreaker()
  /**
   * The schedules that are being run, skipped or reported, by path, until the last write is acknowledged. The promises
   * never reject.
   */
  readonly inProgress = new Map<string, Promise<void>>()
  /** The schedules that count for `concurrency`: from the claim until the callback has ended. */
  readonly slots = new Set<string>()
  listener: WorkerListener | undefined
  #runCount = 0

  constructor(id: string) {
    this.id = id
  }

  freeSlot(path: string): void {
    if (this.slots.delete(path)) this.listener?.onSlotFree()
  }

  /**
   * Returns a unique run id that contains this worker's id. Without the prefix `plan-`, `overview` would mistake the
   * run's record for that of an ordinary job.
   */
  nextRunId(): string {
    return `plan-${this.id}-${(this.#runCount += 1).toString(36)}`
  }

  /**
   * Returns true if the pending retry should be left to one of `others` (worker ids), because that worker has never
   * failed this run, or failed it longer ago than this worker did. Never true for a retry that `runNow()` has
   * requested.
   */
  shouldYield({ reading, record }: ScheduleState, others: readonly string[]): boolean {
    if (openRequestMs(reading.schedule, record) !== undefined) return false
    const attempts = runsOf(record).slice(0, record.attempt)
    // Counted in attempts: 0 if the worker failed the latest attempt, `Infinity` if it failed none.
    const ageOfFailure = (id: string): number => {
      const at = attempts.findIndex((one) => one.state === 'failed' && isRunOf(id, one))
      return at < 0 ? Infinity : at
    }
    const ownAge = ageOfFailure(this.id)
    return others.some((id) => ageOfFailure(id) > ownAge)
  }
}

/** Returns true if the worker with this id has made the attempt. */
export function isRunOf(id: string, { run }: StoredRun): boolean {
  return run?.startsWith(`run-plan-${id}-`) === true
}
