/**
 * Claims and runs individual stored schedules (*plans*) in one session. plan-member.ts decides which, and when.
 *
 * Invariant: each attempt of a scheduled time runs at most once, and attempts never overlap. A process claims a run by
 * replacing the record at the version that it has read, and checks the plan's version in the same transaction. So any
 * process may claim any plan, even from a stale read, and a run can continue while its bucket moves.
 *
 * A plan's *record* is the znode that describes its last run. A *bucket* is a group of plans assigned to one process.
 */
import type { Session } from '@conclave/core'
import { codeOf } from '../../support/error-codes.ts'
import type { Grace } from '../../support/calls/grace.ts'
import type { Owner } from '../../support/ownership/owner.ts'
import { retry } from '../../support/writes/retry.ts'
import type { Supervisor } from '../../support/ownership/supervisor.ts'
import { skippedRecord, trimmed } from '../runs/history.ts'
import { performRun } from '../runs/perform-run.ts'
import { openRequestMs } from '../runs/requests.ts'
import type { StoredRun } from '../runs/run-record.ts'
import { isTooLarge, RunZnode, type Run, type Runner } from '../runs/run-znode.ts'
import { readWithRecord } from './plan-list.ts'
import type { PlanMonitor } from './plan-monitor.ts'
import type { PlanRules, PlanStep } from './plan-step.ts'
import { timesOf } from './plan-times.ts'
import type { PlanWorker } from './plan-worker.ts'
import { deletePlan } from './plan-writes.ts'
import {
  idleRecord,
  keyAt,
  maxHistoryBytes,
  runsOf,
  withRequests,
  type PlanReading,
  type PlanRecord,
  type PlanState,
} from './plan-znodes.ts'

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

/** The configuration and shared state of one `schedules` call. */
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
  readonly worker: PlanWorker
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

  /**
   * Executes a due step: runs the callback, records skipped times, or reports an interrupted run. The write has no
   * effect if the record has changed since `state` was read.
   */
  async perform(path: string, state: PlanState, step: PlanStep): Promise<void> {
    const { rules, runner, monitor, grace } = this.#plans
    const { reading, record, version } = state
    const certain = this.#session.certain()
    if (certain.aborted) return
    if (version === undefined) return this.#createRecord(reading)
    if (step.type === 'run') {
      return grace.during(() => this.#run(path, { ...state, version }, step, certain))
    }
    // Report before writing: the write's reply can be lost, and afterwards no member would report this.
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

  /**
   * Claims the run, and calls the callback if the claim succeeds. The claim also records `missed` times as skipped, and
   * clears a pending `runNow()` request. `certain` aborts when the session is suspended.
   */
  async #run(
    path: string,
    { reading, record, version }: PlanState & { readonly version: number },
    { planned, missed }: PlanStep & { readonly type: 'run' },
    certain: AbortSignal,
  ): Promise<void> {
    const { rules, runner, monitor, nameOf, fn, worker } = this.#plans
    const { entropy } = runner
    const { plan, sinceMs, stat } = reading
    const znode = this.#znodeOf(reading, {
      ...runner,
      entropy: { fraction: () => entropy.fraction(), id: () => worker.nextRunId() },
    })
    const skipped = missed && skippedRecord(missed, { ...rules, times: timesOf(reading) }, runner)
    const reportSkipped = (): void => skipped && monitor.onSkipped(path, skipped)
    const skippedMs = planned.plannedMs === record.plannedMs ? record.skippedMs : undefined
    const run = await this.#withHistory(record, skipped, (history) => {
      const fields = { ...planned, sinceMs, skippedMs, history }
      return znode.begin(fields, version, certain, (txn) =>
        plan.requestedMs === undefined
          ? txn.check(path, reading.stat.version)
          : txn.set(path, withRequests(reading, { requestedMs: undefined }), stat.version),
      )
    }).catch((error: unknown) => {
      // The claim may have been stored, and then nobody else reports these times.
      reportSkipped()
      throw error
    })
    if (run === undefined) return
    reportSkipped()
    const key = keyAt(path)
    const own = { key, data: plan.data, delete: () => this.#deleteOwn(path, reading, znode, run) }
    monitor.onBegun(path, planned.nextMs)
    const wrongClock = await performRun(znode, run, (given) => fn(Object.assign(given, own)), {
      name: nameOf(key),
      subject: `the plan at ${path}`,
      rules,
      supervisor: this.#supervisor,
      stopping: this.#signal,
      before: { ...record, returnedMs: openRequestMs(plan, record) },
      onFailure: (error) => monitor.onFailure(path, error),
      onEnded: (ended) => this.#onCallbackEnded(path, ended),
    }).finally(() => monitor.onEnded(path, undefined))
    if (wrongClock !== undefined) throw wrongClock
  }

  #onCallbackEnded(path: string, ended: StoredRun): void {
    const { runner, monitor, worker } = this.#plans
    monitor.onEnded(path, ended)
    if (ended.state === 'done') worker.breaker.onSuccess()
    if (ended.state === 'failed') worker.breaker.onFailure(path, runner.clock.now())
    // The next claim is sent right behind the write that ends this run, so that both share a round trip.
    void Promise.resolve().then(() => worker.freeSlot(path))
  }

  /**
   * Calls `write` with the run history, extended by `last` and `skipped`. Retries without a history if the write
   * exceeds a size limit or a quota.
   */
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

  /** Implements `PlanRun.delete`. */
  async #deleteOwn(
    path: string,
    running: PlanReading,
    znode: RunZnode,
    { ownership }: Run,
  ): Promise<boolean> {
    const session = this.#session
    const isDeleted = await deletePlan({ ...this.#plans.runner, session }, path, session.alive, {
      ...running,
      runPath: ownership.proof.path,
    })
    if (!isDeleted) return false
    znode.onDeleted()
    ownership.finish(`the plan at ${path} was deleted by its function`)
    return true
  }

  /** Recreates a missing record. Does not create parents, which would resurrect a deleted plan. */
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
