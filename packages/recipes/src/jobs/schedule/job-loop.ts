/**
 * One member's part in a job, in one session after the other. next-step.ts decides what runs, attempt.ts calls the
 * function, and job-monitor.ts reports what does not run.
 *
 * The job's znode holds the last scheduled time that has run. A run begins by replacing it, with the version that was
 * read. So a member that is late, or whose clock differs, cannot run a time again. There is one run at a time: a
 * scheduled time that comes during a run, or between its attempts, counts as missed.
 */
import { CoordinationError, type ReadOptions, type Session } from '@conclave/core'
import type { Grace } from '../../support/grace.ts'
import { certainty } from '../../support/ownership.ts'
import { isTooLarge, RunZnode } from '../runs/run-znode.ts'
import type { Planned, Run, Runner, RunReading } from '../runs/run-znode.ts'
import { attempt, type JobFunction } from './attempt.ts'
import { JobChanges } from './job-changes.ts'
import { detailsAfter, openRequestMs, readDetails, writeDetails } from './job-details.ts'
import type { DetailsReading, JobDetails } from './job-details.ts'
import { JobMonitor } from './job-monitor.ts'
import type { Plan } from './next-run.ts'
import { nextStep, type NextStep } from './next-step.ts'
import type { RunRules } from './run-rules.ts'

/** A member looks at its clock again after this time, because somebody can set it. */
const maxSleepMs = 60_000
/**
 * A member runs nothing if its clock differs from that of the ensemble's leader by more. Otherwise one clock that is a day
 * ahead would end the job for a day: nobody runs a time before the last one.
 */
const maxClockErrorMs = 30 * 60_000
/** Members wait for a random part of this after a scheduled time, so that it is not always the same one that runs. */
const spreadMs = 50

/** What a member knows of a job. */
export interface JobDefinition {
  readonly path: string
  readonly plan: Plan
  readonly rules: RunRules
  readonly grace?: Grace
  readonly runner: Runner
  /** Never throws. */
  readonly onError: (error: unknown) => void
}

/** What a loop uses in one session. */
interface Turn {
  readonly session: Session
  readonly znode: RunZnode
  readonly changes: JobChanges
  readonly fn: JobFunction
  readonly signal: AbortSignal
}

/** The record of a job and its details. A run only begins if neither has changed. */
interface JobReading {
  readonly record: RunReading
  readonly child: DetailsReading
}

export class JobLoop {
  readonly monitor: JobMonitor
  readonly #job: JobDefinition
  /** When this member began to follow its plan. */
  #startedMs: number
  /** A member stores its plan once. Otherwise members with different plans would overwrite each other for ever. */
  #hasStoredPlan = false
  /** 0 once a quota has refused a write: it must not end a job because of its history. */
  #historySize: number

  constructor(job: JobDefinition) {
    this.#job = job
    this.#startedMs = job.runner.clock.now()
    this.#historySize = job.rules.historySize
    this.monitor = new JobMonitor({ ...job, clock: job.runner.clock })
  }

  /**
   * Runs `fn` at the scheduled times that this member gets, until the signal aborts or the session ends; then rejects with
   * that reason, after `fn` has settled.
   */
  async runIn(session: Session, fn: JobFunction, signal: AbortSignal): Promise<never> {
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
        // A member that is closing still follows the runs of the others, or its monitor would miss them.
        if (record.stored.state === 'running' || grace?.hasBegun === true) await changes.next()
        else await this.#step({ session, znode, changes, fn, signal }, { record, child })
      }
    } finally {
      await changes.end()
    }
  }

  /** Creates the znode of the job, unless it exists. */
  create(session: Session): Promise<void> {
    const { path, plan, runner } = this.#job
    const nextMs = plan.times.after(runner.clock.now())
    return new RunZnode(session, path, runner).create({ state: 'idle', nextMs })
  }

  /** Reads when the next attempt or run is due by the plan of this member; `undefined` if none is. */
  async nextRun(session: Session, options?: ReadOptions): Promise<Date | undefined> {
    const { path, plan, runner } = this.#job
    const record = await new RunZnode(session, path, runner).read(options)
    const { details } = await readDetails(session, path, options)
    const nowMs = runner.clock.now()
    const step = record && this.#nextStep(record, details, nowMs)
    if (step?.type === 'paused') return undefined
    if (step?.type === 'run') return new Date(nowMs)
    const dueMs = step?.untilMs ?? plan.times.after(nowMs) ?? Infinity
    return dueMs === Infinity ? undefined : new Date(dueMs)
  }

  #nextStep(record: RunReading, details: JobDetails, nowMs: number): NextStep {
    // The clock can go back.
    this.#startedMs = Math.min(this.#startedMs, nowMs)
    return nextStep(this.#job, record, details, this.#startedMs, nowMs)
  }

  /** Corrects the next time in the record, waits, or runs the function. */
  async #step(turn: Turn, reading: JobReading): Promise<void> {
    const { clock, entropy } = this.#job.runner
    const nowMs = clock.now()
    const step = this.#nextStep(reading.record, reading.child.details, nowMs)
    if (step.type === 'run') return this.#run(turn, reading, step.planned, nowMs)
    if (step.type === 'paused') return turn.changes.next()
    if (step.type === 'wait') {
      const { outdated } = step
      if (outdated !== undefined && (outdated.cause === 'pause' || !this.#hasStoredPlan)) {
        const isStored = await turn.znode.replace(outdated.stored, reading.record.version)
        this.#hasStoredPlan ||= isStored && outdated.cause === 'plan'
        if (!isStored) await clock.sleep(spreadMs, turn.signal)
        return
      }
      this.monitor.onWaiting(nowMs)
    }
    const untilMs = step.untilMs + entropy.fraction() * spreadMs
    await turn.changes.next(Math.min(untilMs, nowMs + maxSleepMs))
  }

  /** Runs the function, unless another member is faster. */
  async #run(turn: Turn, reading: JobReading, planned: Planned, nowMs: number): Promise<void> {
    const { path, rules, runner, grace } = this.#job
    const { clock } = runner
    const { session, znode, fn, signal } = turn
    const { stored } = reading.record
    const certain = await certainty(session, signal)
    // After a wait for a quorum, it may be too late for this time.
    if (clock.now() - nowMs > 1_000 || grace?.hasBegun === true) return
    const perform = async (): Promise<CoordinationError | undefined> => {
      const run = await this.#begin(znode, reading, planned, certain)
      if (run === undefined) return undefined
      this.monitor.onRecord(run.stored)
      const clockErrorMs = nowMs - run.leaderMs
      const isWrong = Math.abs(clockErrorMs) > maxClockErrorMs
      if (isWrong || run.ownership.signal.aborted || signal.aborted) {
        // The function has not begun: leave the scheduled time, or the request, to another member.
        const returnedMs = openRequestMs(reading.child.details, stored)
        await znode.end(run, { ...stored, returnedMs })
        return isWrong ? clockError(path, clockErrorMs) : undefined
      }
      const onFailure = this.monitor.onFailure.bind(this.monitor)
      const ended = await attempt(fn, run, { path, rules, clock, stopping: signal, onFailure })
      this.monitor.onAttempt(ended)
      await znode.end(run, ended).catch((error: unknown) => {
        if (isTooLarge(error)) this.#historySize = 0
        throw error
      })
      return undefined
    }
    const wrongClock = await (grace?.during(perform) ?? perform())
    if (wrongClock === undefined) return
    this.monitor.onFailure(wrongClock, stored)
    await clock.sleep(maxSleepMs, signal)
  }

  /** Begins a run, and moves the last record into the history. */
  async #begin(
    znode: RunZnode,
    { record, child }: JobReading,
    planned: Planned,
    certain: AbortSignal,
  ): Promise<Run | undefined> {
    for (;;) {
      const details = detailsAfter(child.details, record.stored, this.#historySize)
      try {
        return await znode.begin(planned, record.version, certain, (txn) =>
          writeDetails(txn, this.#job.path, { details, version: child.version }),
        )
      } catch (error) {
        if (!isTooLarge(error) || this.#historySize === 0) throw error
        this.#historySize = 0
      }
    }
  }
}

function clockError(path: string, errorMs: number): CoordinationError {
  const seconds = String(Math.round(Math.abs(errorMs) / 1_000))
  const message = `the job at ${path} does not run here: the clock of this machine is ${seconds} s ${errorMs > 0 ? 'ahead of' : 'behind'} that of the ensemble's leader; set the clocks of both`
  return new CoordinationError('BAD_ARGUMENT', message, { path })
}
