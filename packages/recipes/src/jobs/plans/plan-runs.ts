/**
 * Reads and runs single stored schedules in one session. plan-member.ts decides which, and when.
 *
 * Invariant: a scheduled time has each attempt at most once, and no two overlap. A run begins by replacing the record with
 * the version that was read, and checks the version of the plan in the same transaction. That holds whoever believes to
 * have the bucket, so a run can continue while its bucket moves.
 */
import type { Session } from '@conclave/core'
import { codeOf } from '../../support/error-codes.ts'
import type { Grace } from '../../support/grace.ts'
import type { Owner } from '../../support/owner.ts'
import { retry } from '../../support/retry.ts'
import type { Supervisor } from '../../support/supervisor.ts'
import { skippedRecord, trimmed } from '../runs/history.ts'
import { performRun } from '../runs/perform-run.ts'
import { openRequestMs } from '../runs/requests.ts'
import type { StoredRun } from '../runs/run-record.ts'
import { isTooLarge, RunZnode, type Run, type Runner } from '../runs/run-znode.ts'
import { readWithRecord } from './plan-list.ts'
import type { PlanMonitor } from './plan-monitor.ts'
import { planStep, type PlanRules, type PlanStep } from './plan-step.ts'
import { timesOf } from './plan-times.ts'
import { deletePlan } from './plan-writes.ts'
import {
  idleRecord,
  keyAt,
  runsOf,
  withRequests,
  type PlanReading,
  type PlanRecord,
} from './plan-znodes.ts'

/** Each peer keeps the records of all plans in memory. */
const maxHistoryBytes = 8_192

/** What the function of stored schedules gets: the proof that it owns this run, and the plan that it runs for. */
export interface PlanRun<Data = unknown> extends Owner {
  /** The key of the plan. */
  readonly key: string
  /** The `data` of the plan, as it is when this attempt begins. */
  readonly data: Data
  /** The scheduled time, or that of the call of `runNow()`. It is the same in all attempts. */
  readonly plannedAt: Date
  /** The number of this attempt, from 1. */
  readonly attempt: number
  /** True if `runNow()` has asked for this run. */
  readonly isManual: boolean
  /**
   * Deletes the plan that is running, and aborts the signal. Returns false and deletes nothing if `set` has changed the
   * plan since this attempt began.
   */
  readonly delete: () => Promise<boolean>
}

/** What a member knows of the plans of one function. */
export interface PlansDefinition {
  readonly path: string
  readonly rules: PlanRules
  readonly concurrency: number
  readonly runner: Runner
  readonly grace: Grace
  readonly monitor: PlanMonitor
  /** Returns the name of a plan for reports, such as `plan acme of report`. */
  readonly nameOf: (key: string) => string
  readonly fn: (run: PlanRun) => unknown
  readonly running: RunningPlans
}

/** The plans that run in this process, at most `concurrency`. A run can outlast its session, and keeps its place then. */
export class RunningPlans {
  /** The promises never reject. */
  readonly byPath = new Map<string, Promise<void>>()
  /** Tells the member of the current session that a plan is free again. `error` is why it could not be read or written. */
  onEnded: (path: string, failure?: { readonly error: unknown }) => void = () => undefined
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
  readonly #supervisor: Supervisor
  readonly #signal: AbortSignal

  /** The signals of all runs abort with `signal`. */
  constructor(
    session: Session,
    plans: PlansDefinition,
    supervisor: Supervisor,
    signal: AbortSignal,
  ) {
    this.#session = session
    this.#plans = plans
    this.#supervisor = supervisor
    this.#signal = signal
  }

  /** Reads a plan with its record; `undefined` if there is none. */
  read(path: string): Promise<PlanState | undefined> {
    return readWithRecord(this.#session, path, { signal: this.#signal })
  }

  /** Takes the next step of the plan if that is due, and if no other member is faster. */
  async perform(path: string, attendedMs: number): Promise<void> {
    const { rules, runner, monitor, grace } = this.#plans
    const certain = this.#session.certain()
    const state = await this.read(path)
    if (state === undefined || certain.aborted || grace.hasBegun) return
    const { reading, record, version } = state
    const step = planStep(rules, reading, record, attendedMs, runner.clock.now())
    if (step.type === 'wait') return
    if (version === undefined) return this.#createRecord(reading)
    if (step.type === 'run') {
      return grace.during(() => this.#run(path, { ...state, version }, step, certain))
    }
    // The report comes first: no member repeats it after the write, whose reply can be lost.
    const znode = this.#znodeOf(reading)
    if (step.type === 'skip') {
      const skipped = skippedRecord(step.missed, { ...rules, times: timesOf(reading) }, runner)
      monitor.onSkipped(path, skipped)
      await this.#withHistory(record, skipped, (history) => {
        const next: PlanRecord = { ...record, skippedMs: skipped.plannedMs, history }
        return znode.replace(next, version)
      })
    } else {
      const lost = { ...record, attempts: record.attempt ?? 1, isReported: true }
      monitor.onLost(path, lost)
      await znode.replace(lost, version)
    }
  }

  async #run(
    path: string,
    { reading, record, version }: PlanState & { readonly version: number },
    { planned, missed }: PlanStep & { readonly type: 'run' },
    certain: AbortSignal,
  ): Promise<void> {
    const { rules, runner, monitor, nameOf, fn } = this.#plans
    const { entropy } = runner
    const { plan, sinceMs, stat } = reading
    const znode = this.#znodeOf(reading, {
      ...runner,
      // `overview` takes a znode for a job if the name of its run has the usual form.
      entropy: { fraction: () => entropy.fraction(), id: () => `plan-${entropy.id()}` },
    })
    const skipped = missed && skippedRecord(missed, { ...rules, times: timesOf(reading) }, runner)
    if (skipped !== undefined) monitor.onSkipped(path, skipped)
    const skippedMs = planned.plannedMs === record.plannedMs ? record.skippedMs : undefined
    const run = await this.#withHistory(record, skipped, (history) => {
      const fields = { ...planned, sinceMs, skippedMs, history }
      return znode.begin(fields, version, certain, (txn) =>
        plan.requestedMs === undefined
          ? txn.check(path, reading.stat.version)
          : txn.set(path, withRequests(reading, { requestedMs: undefined }), stat.version),
      )
    })
    if (run === undefined) return
    const key = keyAt(path)
    const own = { key, data: plan.data, delete: () => this.#deleteOwn(path, reading, run) }
    monitor.onBegun(path, planned.nextMs)
    const wrongClock = await performRun(znode, run, (given) => fn(Object.assign(given, own)), {
      name: nameOf(key),
      subject: `the plan at ${path}`,
      rules,
      supervisor: this.#supervisor,
      stopping: this.#signal,
      before: { ...record, returnedMs: openRequestMs(plan, record) },
      onFailure: (error) => monitor.onFailure(path, error),
      onEnded: (ended) => monitor.onEnded(path, ended),
    }).finally(() => monitor.onEnded(path, undefined))
    if (wrongClock !== undefined) throw wrongClock
  }

  /** Writes a record with the last one in its history, or without a history if there is no room for it. */
  async #withHistory<T>(
    last: PlanRecord,
    skipped: StoredRun | undefined,
    write: (history: PlanRecord['history']) => Promise<T>,
  ): Promise<T> {
    const runs = [...(skipped ? [skipped] : []), ...runsOf(last)]
    const history = trimmed(runs, this.#plans.rules.historySize, maxHistoryBytes)
    if (history.length === 0) return write(undefined)
    return write(history).catch((error: unknown) => {
      if (!isTooLarge(error)) throw error
      return write(undefined)
    })
  }

  async #deleteOwn(path: string, running: PlanReading, { ownership }: Run): Promise<boolean> {
    const session = this.#session
    const isDeleted = await deletePlan(
      { ...this.#plans.runner, session },
      path,
      session.alive,
      running,
    )
    if (isDeleted) ownership.finish(`the plan at ${path} was deleted by its function`)
    return isDeleted
  }

  /** Without the znodes above it: they would bring back a plan that was deleted meanwhile. */
  async #createRecord({ recordPath }: PlanReading): Promise<void> {
    const session = this.#session
    try {
      await retry({ ...this.#plans.runner, session }, () =>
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
