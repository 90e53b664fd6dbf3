/**
 * Claims and runs individual stored schedules in one session. schedule-member.ts decides which, and when.
 *
 * Invariant: each attempt of a scheduled time runs at most once, and attempts never overlap. A process claims a run by
 * replacing the record at the version that it has read, and checks the schedule's version in the same transaction. So
 * any process may claim any schedule, even from a stale read, and a run can continue while its bucket moves.
 *
 * A schedule's *record* is the znode that describes its last run. A *bucket* is a group of schedules assigned to one
 * process.
 */
import type { Session } from '@conclave/core'
import { codeOf } from '../../support/error-codes.ts'
import { decodeJson } from '../../support/encoding/json-text.ts'
import type { Grace } from '../../support/calls/grace.ts'
import type { Owner } from '../../support/ownership/owner.ts'
import { runMark } from '../../support/ownership/owner-fields.ts'
import { retry } from '../../support/writes/retry.ts'
import type { Supervisor } from '../../support/ownership/supervisor.ts'
import { skippedRecord, trimmed } from '../runs/history.ts'
import { performRun, type JobRun } from '../runs/perform-run.ts'
import { openRequestMs } from '../runs/requests.ts'
import type { StoredRun } from '../runs/run-record.ts'
import { isTooLarge, RunZnode, type Run, type Runner } from '../runs/run-znode.ts'
import { readWithRecord } from './schedule-list.ts'
import type { ScheduleMonitor } from './schedule-monitor.ts'
import type { ScheduleRules, ScheduleStep } from './schedule-step.ts'
import { timesOf } from './schedule-times.ts'
import type { ScheduleWorker } from './schedule-worker.ts'
import { deleteSchedule } from './schedule-writes.ts'
import {
  idleRecord,
  keyAt,
  maxHistoryBytes,
  runsOf,
  withRequests,
  type ScheduleReading,
  type ScheduleRecord,
  type ScheduleState,
} from './schedule-znodes.ts'

/** What the function of stored schedules gets: the proof that it owns this run, and the schedule that it runs for. */
export interface PlanRun<Data = unknown> extends Owner {
  /** The key of the schedule. */
  readonly key: string
  /** The `data` of the schedule, as it is when this attempt begins. */
  readonly data: Data
  /** The scheduled time, or that of the call of `runNow()`. It is the same in all attempts. */
  readonly plannedAt: Date
  /** The number of this attempt, from 1. */
  readonly attempt: number
  /** True if `runNow()` has asked for this run. */
  readonly isManual: boolean
  /**
   * Deletes the schedule that is running, and aborts the signal. Returns false and deletes nothing if `set` has changed
   * the schedule since this attempt began.
   */
  readonly delete: () => Promise<boolean>
}

/** The configuration and shared state of one `schedules` call. */
export interface SchedulesDefinition {
  readonly path: string
  readonly rules: ScheduleRules
  readonly concurrency: number
  readonly runner: Runner
  readonly grace: Grace
  readonly monitor: ScheduleMonitor
  /** Returns the name of a schedule for reports, such as `plan acme of report`. */
  readonly nameOf: (key: string) => string
  readonly fn: (run: PlanRun) => unknown
  readonly worker: ScheduleWorker
}

export class ScheduleRuns {
  readonly #session: Session
  readonly #schedules: SchedulesDefinition
  readonly #supervisor: Supervisor
  readonly #signal: AbortSignal

  /** The signals of all runs abort with `signal`. */
  constructor(
    session: Session,
    schedules: SchedulesDefinition,
    supervisor: Supervisor,
    signal: AbortSignal,
  ) {
    this.#session = session
    this.#schedules = schedules
    this.#supervisor = supervisor
    this.#signal = signal
  }

  /** Reads a schedule with its record; `undefined` if there is none. */
  read(path: string): Promise<ScheduleState | undefined> {
    return readWithRecord(this.#session, path, { signal: this.#signal })
  }

  /**
   * Executes a due step: runs the callback, records skipped times, or reports an interrupted run. The write has no
   * effect if the record has changed since `state` was read.
   */
  async perform(path: string, state: ScheduleState, step: ScheduleStep): Promise<void> {
    const { rules, runner, monitor, grace } = this.#schedules
    const { reading, record, version } = state
    const certain = this.#session.certain()
    if (certain.aborted) return
    if (version === undefined) return this.#createRecord(reading)
    if (step.type === 'run') {
      return grace.duringRun(this.#schedules.nameOf(keyAt(path)), () =>
        this.#run(path, { ...state, version }, step, certain),
      )
    }
    // Report before writing: the write's reply can be lost, and afterwards no member would report this.
    const znode = this.#znodeOf(reading)
    if (step.type === 'skip') {
      const skipped = skippedRecord(step.missed, { ...rules, times: timesOf(reading) }, runner)
      monitor.onSkipped(path, skipped)
      await this.#withHistory(record, skipped, (history) => {
        const next: ScheduleRecord = { ...record, skippedMs: skipped.plannedMs, history }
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
    { reading, record, version }: ScheduleState & { readonly version: number },
    { planned, missed }: ScheduleStep & { readonly type: 'run' },
    certain: AbortSignal,
  ): Promise<void> {
    const { rules, runner, monitor, nameOf, fn, worker } = this.#schedules
    const { entropy } = runner
    const { schedule, sinceMs, stat } = reading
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
        schedule.requestedMs === undefined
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
    const own = {
      key,
      data: decodeJson(schedule.data, schedule.exactData),
      delete: () => this.#deleteOwn(path, reading, znode, run),
    }
    monitor.onBegun(path, planned.nextMs)
    const call = (given: JobRun): unknown =>
      fn(Object.assign(given, own, { [runMark]: () => given }))
    const wrongClock = await performRun(znode, run, call, {
      name: nameOf(key),
      subject: `the schedule at ${path}`,
      rules,
      supervisor: this.#supervisor,
      stopping: this.#signal,
      before: { ...record, returnedMs: openRequestMs(schedule, record) },
      onFailure: (error) => monitor.onFailure(path, error),
      onEnded: (ended) => this.#onCallbackEnded(path, ended),
    }).finally(() => monitor.onEnded(path, undefined))
    if (wrongClock !== undefined) throw wrongClock
  }

  #onCallbackEnded(path: string, ended: StoredRun): void {
    const { runner, monitor, worker } = this.#schedules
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
    last: ScheduleRecord,
    skipped: StoredRun | undefined,
    write: (history: ScheduleRecord['history']) => Promise<T>,
  ): Promise<T> {
    const runs = [...(skipped ? [skipped] : []), ...runsOf(last)]
    const history = trimmed(runs, this.#schedules.rules.historySize, maxHistoryBytes)
    if (history.length === 0) return write(undefined)
    return write(history).catch((error: unknown) => {
      if (!isTooLarge(error)) throw error
      return write(undefined)
    })
  }

  /** Implements `PlanRun.delete`. */
  async #deleteOwn(
    path: string,
    running: ScheduleReading,
    znode: RunZnode,
    { ownership }: Run,
  ): Promise<boolean> {
    const session = this.#session
    const isDeleted = await deleteSchedule(
      { ...this.#schedules.runner, session },
      path,
      session.alive,
      {
        ...running,
        runPath: ownership.proof.path,
      },
    )
    if (!isDeleted) return false
    znode.onDeleted()
    ownership.finish(`the schedule at ${path} was deleted by its function`)
    return true
  }

  /** Recreates a missing record. Does not create parents, which would resurrect a deleted schedule. */
  async #createRecord({ recordPath }: ScheduleReading): Promise<void> {
    const session = this.#session
    try {
      await retry({ ...this.#schedules.runner, session }, () =>
        session.create(recordPath, JSON.stringify(idleRecord)),
      )
    } catch (error) {
      if (!['NODE_EXISTS', 'NO_NODE'].includes(codeOf(error) ?? '')) throw error
    }
  }

  #znodeOf({ recordPath }: ScheduleReading, runner = this.#schedules.runner): RunZnode {
    return new RunZnode(this.#session, recordPath, runner)
  }
}
