/**
 * Reads and runs single stored plans in one session. plan-member.ts decides which, and when.
 *
 * Invariant: a scheduled time has each attempt at most once, and no two overlap. A run begins by replacing the record with
 * the version that was read, and checks the version of the plan in the same transaction. That holds whoever believes to
 * have the bucket, so a run can go on while its bucket moves.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { codeOf } from '../../support/error-codes.ts'
import type { Grace } from '../../support/grace.ts'
import type { Owner } from '../../support/owner.ts'
import { repeatWrite } from '../../support/repeated-write.ts'
import { RunZnode, type Planned, type Runner } from '../runs/run-znode.ts'
import { attempt, type JobRun } from '../schedule/attempt.ts'
import type { PlanMonitor } from './plan-monitor.ts'
import { planStep, type PlanRules } from './plan-step.ts'
import { idleRecord, keyAt, readPlan, type PlanReading, type PlanRecord } from './plan-znodes.ts'

/** As for `schedule`: a clock that is a day ahead would end plans for a day. */
export const maxClockErrorMs = 30 * 60_000

/** What the function of stored plans gets: the proof that it owns this run, and the plan that it runs for. */
export interface PlanRun<Data = unknown> extends Owner {
  /** The key of the plan. */
  readonly key: string
  /** The `data` of the plan, as it is when this attempt begins. */
  readonly data: Data
  /** The scheduled time. It is the same in all attempts. */
  readonly plannedAt: Date
  /** The number of this attempt, from 1. */
  readonly attempt: number
}

/** What a member knows of the plans of one function. */
export interface PlansDefinition {
  readonly path: string
  readonly rules: PlanRules
  readonly concurrency: number
  readonly runner: Runner
  readonly grace: Grace
  readonly monitor: PlanMonitor
}

/** A plan with its record. */
export interface PlanState {
  readonly reading: PlanReading
  readonly record: PlanRecord
  /** The version of the record; `undefined` if somebody has deleted it. */
  readonly version: number | undefined
}

export class PlanRuns {
  readonly #session: Session
  readonly #plans: PlansDefinition
  readonly #fn: (run: PlanRun) => unknown
  readonly #signal: AbortSignal

  /** The signals of all runs abort with `signal`. */
  constructor(
    session: Session,
    plans: PlansDefinition,
    fn: (run: PlanRun) => unknown,
    signal: AbortSignal,
  ) {
    this.#session = session
    this.#plans = plans
    this.#fn = fn
    this.#signal = signal
  }

  /** Reads a plan with its record; `undefined` if there is none. */
  async read(path: string): Promise<PlanState | undefined> {
    const options = { signal: this.#signal }
    const reading = await readPlan(this.#session, path, options)
    if (reading === undefined) return undefined
    const { stored = idleRecord, version } = (await this.#znodeOf(reading).read(options)) ?? {}
    return { reading, record: stored, version }
  }

  /** Runs or skips the plan if that is due, and if no other member is faster. */
  async perform(path: string): Promise<void> {
    const { rules, runner, monitor, grace } = this.#plans
    const certain = this.#session.certain()
    const state = await this.read(path)
    if (state === undefined || certain.aborted || grace.hasBegun) return
    const { reading, record, version } = state
    const step = planStep(rules, reading, record, runner.clock.now())
    if (step.type === 'wait') return
    if (version === undefined) return this.#createRecord(reading)
    if (step.type === 'run') {
      return grace.during(() => this.#run(path, { ...state, version }, step.planned, certain))
    }
    const skipped: PlanRecord = { ...record, skippedMs: step.dueMs }
    if (await this.#znodeOf(reading).replace(skipped, version)) {
      monitor.onSkipped(path, step.dueMs, rules.maxLateMs)
    }
  }

  async #run(
    path: string,
    { reading, record, version }: PlanState & { readonly version: number },
    planned: Planned,
    certain: AbortSignal,
  ): Promise<void> {
    const { rules, runner, monitor } = this.#plans
    const { clock, entropy } = runner
    const nowMs = clock.now()
    const znode = this.#znodeOf(reading, {
      ...runner,
      // `overview` takes a znode for a job if the name of its run has the usual form.
      entropy: { fraction: () => entropy.fraction(), id: () => `plan-${entropy.id()}` },
    })
    const run = await znode.begin(planned, version, certain, (txn) =>
      txn.check(path, reading.stat.version),
    )
    if (run === undefined) return
    const isWrong = Math.abs(nowMs - run.leaderMs) > maxClockErrorMs
    if (isWrong || run.ownership.hasEnded || this.#signal.aborted) {
      // The function has not begun: leave the scheduled time to the next step, of any member.
      await znode.end(run, record)
      if (!isWrong) return
      const message = "the clock of this machine differs from that of the ensemble's leader"
      throw new CoordinationError('BAD_ARGUMENT', message, { path })
    }
    const { data } = reading.plan
    const fn = ({ signal, token, proof, plannedAt, attempt }: JobRun): unknown =>
      this.#fn({ signal, token, proof, plannedAt, attempt, key: keyAt(path), data })
    const onFailure = (error: unknown): void => monitor.onFailure(path, error)
    monitor.onBegun(path, planned.nextMs)
    const ended = await attempt(fn, run, { path, rules, clock, stopping: this.#signal, onFailure })
    monitor.onEnded(path, ended.state === 'done')
    await znode.end(run, ended)
  }

  /** Without the znodes above it: they would bring back a plan that was deleted meanwhile. */
  async #createRecord({ recordPath }: PlanReading): Promise<void> {
    const session = this.#session
    try {
      await repeatWrite({ ...this.#plans.runner, session }, () =>
        session.create(recordPath, JSON.stringify(idleRecord)),
      )
    } catch (error) {
      if (!['NODE_EXISTS', 'NO_NODE'].includes(codeOf(error) ?? '')) throw error
    }
  }

  #znodeOf({ recordPath }: PlanReading, runner = this.#plans.runner): RunZnode {
    return new RunZnode(this.#session, recordPath, runner)
  }
}
