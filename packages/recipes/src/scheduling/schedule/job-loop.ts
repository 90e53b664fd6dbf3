/**
 * The loop that each process (*member*) runs for a scheduled job. Its state survives session changes. next-step.ts
 * decides what runs, perform-run.ts calls the function, and job-monitor.ts reports what does not run.
 *
 * The job's znode holds the last scheduled time that has run. A run begins by replacing that record in a
 * compare-and-set. So a member that is late, or whose clock differs, cannot repeat the run for a scheduled time. There
 * is one run at a time: a scheduled time that comes during a run, or between its attempts, counts as missed.
 */
import type { CoordinationError, ReadOptions, Session } from '@conclave/core'
import { remainingLimits } from '../../support/calls/deadline.ts'
import { latestRead } from '../../support/calls/latest-read.ts'
import type { Grace } from '../../support/calls/grace.ts'
import type { StorageWitness } from '../../support/calls/storage-outage.ts'
import { certainty } from '../../support/ownership/ownership.ts'
import { isConflict, isTransient } from '../../support/writes/retry.ts'
import type { Supervisor } from '../../support/ownership/supervisor.ts'
import { skippedRecord, type MissedTimes } from '../runs/history.ts'
import { performRun, type JobFunction } from '../runs/perform-run.ts'
import { openRequestMs } from '../runs/requests.ts'
import type { StoredRun } from '../runs/run-record.ts'
import type { RunRules } from '../runs/run-rules.ts'
import { isTooLarge, RunZnode, type Runner, type RunReading } from '../runs/run-znode.ts'
import type { JobSchedule } from '../times/next-run.ts'
import { JobChanges } from './job-changes.ts'
import {
  detailsAfter,
  readDetails,
  writeDetails,
  type DetailsReading,
  type JobDetails,
} from './job-details.ts'
import { JobMonitor } from './job-monitor.ts'
import { nextStep, type NextStep } from './next-step.ts'

/** The longest sleep, so that clock adjustments are noticed. */
const maxSleepMs = 60_000
/** The maximum jitter after a scheduled time, which spreads the runs over the members. */
const spreadMs = 50

/** The local configuration of a job. */
export interface JobDefinition {
  /** For reports, such as `schedule invoices`. */
  readonly name: string
  readonly path: string
  readonly schedule: JobSchedule
  readonly rules: RunRules
  readonly grace?: Grace
  readonly runner: Runner
  readonly witness: StorageWitness
  /** Never throws. */
  readonly onError: (error: unknown) => void
}

/** What a loop uses in one session. */
interface LoopContext {
  readonly session: Session
  readonly znode: RunZnode
  readonly changes: JobChanges
  readonly fn: JobFunction
  readonly supervisor: Supervisor
  readonly signal: AbortSignal
}

/**
 * The record of the last run, and its child `details` (operator requests and history). A run begins only if neither has
 * changed.
 */
interface JobReading {
  readonly record: RunReading
  readonly child: DetailsReading
}

export class JobLoop {
  readonly monitor: JobMonitor
  readonly #job: JobDefinition
  /** When this member started the job, or the last scheduled time that has run, whichever is later. */
  #startedMs: number
  /**
   * A member corrects the record's `nextMs` to its own schedule only once. Otherwise members with different schedules
   * would overwrite each other for ever.
   */
  #hasStoredSchedule = false
  /** Drops to 0 once a quota rejects a write, so that the history cannot block the job. */
  #historySize: number

  constructor(job: JobDefinition) {
    this.#job = job
    this.#startedMs = job.runner.clock.now()
    this.#historySize = job.rules.historySize
    this.monitor = new JobMonitor({ ...job, clock: job.runner.clock })
  }

  /**
   * Runs `fn` at the scheduled times that this member gets, until the signal aborts or the session ends; then rejects
   * with that reason, after `fn` has settled.
   */
  async runIn(
    session: Session,
    fn: JobFunction,
    supervisor: Supervisor,
    signal: AbortSignal,
  ): Promise<never> {
    const { path, runner, grace } = this.#job
    const znode = new RunZnode(session, path, runner)
    const changes = new JobChanges(session, path, runner.clock, signal)
    try {
      for (;;) {
        signal.throwIfAborted()
        session.alive.throwIfAborted()
        const record = await znode.read()
        if (record === undefined) {
          await this.create(session)
          continue
        }
        const child = await readDetails(session, path)
        this.monitor.onRecord(record.stored)
        this.monitor.onDetails(child.details)
        // During shutdown, start no runs, but keep watching, so that the monitor sees the runs of other members.
        if (record.stored.state === 'running' || grace?.hasBegun === true) await changes.next()
        else
          await this.#step({ session, znode, changes, fn, supervisor, signal }, { record, child })
      }
    } finally {
      await changes.end()
    }
  }

  /** Creates the znode of the job, unless it exists. */
  create(session: Session): Promise<void> {
    const { path, schedule, runner } = this.#job
    const nextMs = schedule.times.after(runner.clock.now())
    return new RunZnode(session, path, runner).create({ state: 'idle', nextMs })
  }

  /** Reads when the next attempt or run is due by the schedule of this member; `undefined` if none is. */
  async nextRun(session: Session, options?: ReadOptions): Promise<Date | undefined> {
    const { path, schedule, runner } = this.#job
    const remaining = remainingLimits(options, runner.clock)
    const record = await new RunZnode(session, path, runner).read(latestRead(options))
    const { details } = await readDetails(session, path, { read: options?.read, ...remaining() })
    const nowMs = runner.clock.now()
    const step = record && this.#nextStep(record, details, nowMs)
    if (step?.type === 'paused') return undefined
    if (step?.type === 'run') return new Date(nowMs)
    const dueMs = step?.untilMs ?? schedule.times.after(nowMs) ?? Infinity
    return dueMs === Infinity ? undefined : new Date(dueMs)
  }

  #nextStep(record: RunReading, details: JobDetails, nowMs: number): NextStep {
    // Advance `#startedMs` to the last run, so that this run does not look missed if the record is deleted. Cap it at
    // now, because the clock can go back.
    const { plannedMs = 0 } = record.stored
    this.#startedMs = Math.min(Math.max(this.#startedMs, plannedMs <= nowMs ? plannedMs : 0), nowMs)
    return nextStep(this.#job, record, details, this.#startedMs, nowMs)
  }

  /** Records skipped times, corrects the next time in the record, waits, or runs the function. */
  async #step(context: LoopContext, reading: JobReading): Promise<void> {
    const { clock, entropy } = this.#job.runner
    const nowMs = clock.now()
    const step = this.#nextStep(reading.record, reading.child.details, nowMs)
    if (step.type === 'run') return this.#run(context, reading, step, nowMs)
    if (step.type === 'paused') return context.changes.next()
    if (step.type === 'wait') {
      const { outdated, missed } = step
      if (missed !== undefined) return this.#skip(context, reading, missed)
      if (outdated !== undefined && (outdated.cause === 'pause' || !this.#hasStoredSchedule)) {
        const isStored = await context.znode.replace(outdated.stored, reading.record.version)
        this.#hasStoredSchedule ||= isStored && outdated.cause === 'schedule'
        if (!isStored) await clock.sleep(spreadMs, context.signal)
        return
      }
      this.monitor.onWaiting(nowMs)
    }
    const untilMs = step.untilMs + entropy.fraction() * spreadMs
    await context.changes.next(Math.min(untilMs, nowMs + maxSleepMs))
  }

  /** Runs the function, unless another member is faster. */
  async #run(
    context: LoopContext,
    { record, child }: JobReading,
    { planned, missed }: NextStep & { type: 'run' },
    nowMs: number,
  ): Promise<void> {
    const { name, path, schedule, rules, runner, grace } = this.#job
    const { session, znode, fn, supervisor, signal } = context
    const { monitor } = this
    // Wait until the session's lease is valid. `certain` aborts when the lease lapses.
    const certain = await certainty(session, signal)
    // After a long wait for a quorum, decide again: the run may now be too late.
    if (runner.clock.now() - nowMs > 1_000 || grace?.hasBegun === true) return
    const perform = async (): Promise<CoordinationError | undefined> => {
      const skipped = missed && skippedRecord(missed, schedule, runner)
      const served = { ...child.details, requestedMs: undefined }
      const run = await this.#withHistory(served, record.stored, skipped, (details) =>
        znode.begin(planned, record.version, certain, (txn) =>
          writeDetails(txn, path, { details, version: child.version }),
        ),
      )
      if (run === undefined) return undefined
      monitor.onRecord(run.stored)
      if (skipped !== undefined) monitor.onSkipped(skipped)
      return performRun(znode, run, fn, {
        name,
        subject: `the job at ${path}`,
        rules,
        supervisor,
        stopping: signal,
        before: { ...record.stored, returnedMs: openRequestMs(child.details, record.stored) },
        onFailure: (error) => monitor.onFailure(error),
        onEnded: (ended) => monitor.onAttempt(ended),
      }).catch((error: unknown) => {
        if (isTooLarge(error)) this.#historySize = 0
        throw error
      })
    }
    const wrongClock = await (grace?.duringRun(name, perform) ?? perform())
    if (wrongClock === undefined) return
    // The local clock is far off, so the claim was rolled back. Leave the job to other members for a while.
    monitor.onRecord(record.stored)
    monitor.onFailure(wrongClock)
    await runner.clock.sleep(maxSleepMs, signal)
  }

  /** Records scheduled times as skipped because it is too late to run them, unless another member is faster. */
  async #skip(
    { session, signal }: LoopContext,
    { record, child }: JobReading,
    missed: MissedTimes,
  ): Promise<void> {
    const { path, schedule, runner } = this.#job
    const skipped = skippedRecord(missed, schedule, runner)
    try {
      await this.#withHistory(child.details, record.stored, skipped, (details) => {
        const txn = session.txn().check(path, record.version)
        return writeDetails(txn, path, { details, version: child.version }).commit({ signal })
      })
      this.monitor.onSkipped(skipped)
    } catch (error) {
      if (signal.aborted || !(isConflict(error) || isTransient(error))) throw error
      await runner.clock.sleep(spreadMs, signal)
    }
  }

  /** Writes the details with the last record in the history, or without a history if there is no room for it. */
  async #withHistory<T>(
    details: JobDetails,
    last: StoredRun,
    skipped: StoredRun | undefined,
    write: (details: JobDetails) => Promise<T>,
  ): Promise<T> {
    for (;;) {
      try {
        return await write(detailsAfter(details, last, skipped, this.#historySize))
      } catch (error) {
        if (!isTooLarge(error) || this.#historySize === 0) throw error
        this.#historySize = 0
      }
    }
  }
}
