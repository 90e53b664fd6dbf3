/**
 * Implements `App.schedules`: schedules that are stored in the ensemble, and that any process can change at
 * run time. scheduling/stored-schedules/ runs them within one session.
 */
import type { Call, ReadOptions } from '@conclave/core'
import {
  callKeys,
  checkCallOptions,
  checkOptions,
  integerOption,
  type PointInTime,
} from '@conclave/runtime'
import { PlanControl } from '../scheduling/stored-schedules/schedule-control.ts'
import {
  describeSchedule,
  listPlans,
  type PlanListOptions,
  type PlanPage,
  type StoredPlan,
} from '../scheduling/stored-schedules/schedule-list.ts'
import { ScheduleMember } from '../scheduling/stored-schedules/schedule-member.ts'
import { ScheduleMonitor } from '../scheduling/stored-schedules/schedule-monitor.ts'
import type { PlanRun, SchedulesDefinition } from '../scheduling/stored-schedules/schedule-runs.ts'
import { checkTiming } from '../scheduling/stored-schedules/schedule-times.ts'
import { ScheduleWorker } from '../scheduling/stored-schedules/schedule-worker.ts'
import { deleteSchedule, setSchedule } from '../scheduling/stored-schedules/schedule-writes.ts'
import { schedulePath } from '../scheduling/stored-schedules/schedule-znodes.ts'
import type { JobRecord } from '../scheduling/runs/history.ts'
import type { Operation } from '../scheduling/runs/requests.ts'
import { checkRules, runKeys } from '../scheduling/runs/run-rules.ts'
import { checkSchedule, type JobOptions } from '../scheduling/schedule/schedule.ts'
import type { When } from '../scheduling/times/scheduled-times.ts'
import { orAborted } from '../support/abort-signals.ts'
import { jsonFields } from '../support/encoding/json-text.ts'
import { checkFunction } from '../support/option-checks.ts'
import { jobMark, optionBeside } from '../support/ownership/owner-fields.ts'
import type { Dependencies } from '../support/writes/retry.ts'
import { orUnknown } from '../support/writes/unknown-outcome.ts'
import { inSession } from '../support/calls/sessions.ts'
import type { JobMember } from './jobs.ts'
import type { Work } from './work.ts'

/** The function that runs for each scheduled time of each stored schedule. */
export type PlanFunction<Data = unknown> = (run: PlanRun<Data>) => unknown

/** Options of `schedules`. They hold for all of its schedules, and mean the same as for `schedule`. */
export interface SchedulesOptions extends Omit<JobOptions, 'timeZone' | 'historySize'> {
  /** The number of earlier attempts that each schedule keeps, from 0 to 100, within 8 KiB. Default: 3. */
  readonly historySize?: number | undefined
  /**
   * The maximum number of runs at a time in this process, from 1 to 1,000. Further runs that are due are queued, oldest
   * first. Time in the queue does not count towards `maxLateMs`. Default: 10.
   */
  readonly concurrency?: number | undefined
}

/** Options of one stored schedule, and of the call that sets it. */
export interface PlanOptions<Data = unknown> extends Call {
  /** The time zone of the cron expression, such as `Europe/Berlin`. Default: `UTC`. */
  readonly timeZone?: string | undefined
  /** What the function gets with each run: a value that a map can hold, of at most 16,384 bytes as JSON. Default: none. */
  readonly data?: Data | undefined
}

/**
 * The stored schedules of one function. `stop()` ends only the runs in this process: the schedules stay, and can be
 * changed.
 */
export interface Schedules<Data = unknown> extends Work {
  /**
   * Stores the schedule `key`, or replaces it. New timing applies from now on; unchanged timing keeps the times that
   * are already due. Changing the timing cancels the retries of an earlier run, unless that run's own callback changes
   * it. A run in progress continues. A key has at most 200 bytes. Rejects with `BAD_ARGUMENT` or `BAD_OPTION` if the
   * schedule is invalid.
   */
  set(key: string, when: When | PointInTime, options?: PlanOptions<Data>): Promise<void>
  /**
   * Deletes the schedule with its last run, if it exists. No run begins after that, and the signal of a run in progress
   * aborts.
   */
  delete(key: string, call?: Call): Promise<void>
  /** Reads the schedule with its last run. Returns `undefined` if there is none. */
  get(key: string, options?: ReadOptions): Promise<StoredPlan<Data> | undefined>
  /** Reads a page of the schedules with their last runs. */
  list(options?: PlanListOptions): Promise<PlanPage<Data>>
  /** Asks for a run of the schedule, as `Job.runNow` does. Rejects with `NO_NODE` if there is no such schedule. */
  runNow(key: string, call?: Call): Promise<void>
  /** Stops the schedule's regular runs and retries from starting, until `resume`. Rejects like `runNow`. */
  pause(key: string, call?: Call): Promise<void>
  /** Resumes the schedule. Scheduled times during the pause count as missed. Rejects like `runNow`. */
  resume(key: string, call?: Call): Promise<void>
  /** Reads `nextAt` of the schedule. Returns `undefined` if there is no such schedule. */
  nextRun(key: string, options?: ReadOptions): Promise<Date | undefined>
  /** Reads the last attempt of the schedule and up to `historySize` further records, the newest first. */
  history(key: string, options?: ReadOptions): Promise<readonly JobRecord[]>
}

const optionKeys = ['concurrency', 'missed', 'maxLateMs', ...runKeys]
const concurrencyBounds = { min: 1, max: 1_000, what: 'a number of runs' }
const dataLimit = { maxBytes: 16_384, remedy: 'store it elsewhere, and pass a reference' }

/** Returns the schedules at `path`, and begins to run them if there is a function. Throws if an option is invalid. */
export function beginSchedules<Data>(
  member: JobMember,
  { name, path }: { readonly name: string; readonly path: string },
  fn: PlanFunction<Data> | undefined,
  options: SchedulesOptions | undefined,
): Schedules<Data> {
  const { reconnecting } = member
  const { clock, entropy } = reconnecting
  const what = `schedules ${name}`
  const isIdle = fn === undefined && options === undefined
  reconnecting.refuseClosed(what)
  if (!isIdle) checkFunction(fn, what)
  const work = fn && beginRuns(member, { name, path }, fn as PlanFunction, options)
  const stop = async (): Promise<void> => work?.stop()
  // Runs a read or a write. At shutdown a read is aborted, while a write gets time to finish.
  const perform = <T>(
    as: 'pacedRead' | 'pacedWrite',
    call: ReadOptions | undefined,
    task: (dependencies: Dependencies, signal: AbortSignal) => Promise<T>,
  ): Promise<T> =>
    reconnecting[as](what, call, (signal) =>
      inSession(reconnecting, signal, (session) => task({ session, clock, entropy }, signal)),
    )
  return {
    name: what,
    stop,
    [Symbol.asyncDispose]: stop,
    ...controlsOf(member, what, path),
    async set(key, when, given = {}) {
      checkCallOptions(given, ['timeZone', 'data', ...callKeys])
      const { timeZone, signal, timeoutMs } = given
      const data = optionBeside(jobMark, given, 'data')
      const call = { signal, timeoutMs }
      const znode = schedulePath(path, key)
      const timing = checkTiming(when, timeZone, clock.now())
      // Copy the data: the caller may mutate it while the write is pending.
      const [copy, exactData] = jsonFields(data, {
        ...dataLimit,
        what: `the data of the schedule ${key}`,
      })
      // A run that sets its own schedule again keeps its retries.
      const isOwn = reconnecting.mayBeCalledBy(what, runName(name, key))
      await perform('pacedWrite', call, (one, signal) =>
        setSchedule(one, znode, { ...timing, data: copy, exactData }, isOwn, signal),
      )
    },
    async delete(key, call) {
      const znode = schedulePath(path, key)
      await perform('pacedWrite', call, (one, signal) => deleteSchedule(one, znode, signal))
    },
    async get(key, read) {
      const znode = schedulePath(path, key)
      return perform('pacedRead', read, ({ session }, signal) =>
        describeSchedule<Data>(session, znode, { read: read?.read, signal }),
      )
    },
    async list(given = {}) {
      checkCallOptions(given, ['after', 'limit', 'read', ...callKeys])
      const { after, limit, read } = given
      return perform(
        'pacedRead',
        { signal: given.signal, timeoutMs: given.timeoutMs, read },
        ({ session }, signal) => listPlans<Data>(session, path, { after, limit, read, signal }),
      )
    },
  }
}

/** Returns the per-schedule equivalents of the methods of `Job`. */
function controlsOf(
  { reconnecting }: JobMember,
  what: string,
  path: string,
): Pick<Schedules, Operation | 'nextRun' | 'history'> {
  const { clock, entropy } = reconnecting
  const controlOf = async (key: string, signal: AbortSignal): Promise<PlanControl> =>
    new PlanControl(await reconnecting.session(signal), path, key, { clock, entropy })
  // Do not retry in a new session: a repeated `runNow` could cause a second run.
  const operation = (method: Operation) => (key: string, call?: Call) =>
    reconnecting.pacedWrite(what, call, async (signal) => {
      const control = await controlOf(key, signal)
      return orUnknown(`${method}() of ${control.path}`, control[method]({ signal }), signal)
    })
  const read = <T>(
    key: string,
    options: ReadOptions | undefined,
    task: (control: PlanControl, options: ReadOptions) => Promise<T>,
  ): Promise<T> =>
    reconnecting.pacedRead(what, options, async (signal) => {
      const control = await controlOf(key, signal)
      return orAborted(task(control, { signal, read: options?.read }), signal)
    })
  return {
    runNow: operation('runNow'),
    pause: operation('pause'),
    resume: operation('resume'),
    nextRun: (key, options) =>
      read(key, options, async (one, rest) => (await one.get(rest))?.nextAt),
    history: (key, options) => read(key, options, (one, rest) => one.history(rest)),
  }
}

function runName(name: string, key: string): string {
  return `schedule ${key} of ${name}`
}

function beginRuns(
  { reconnecting, id }: JobMember,
  { name, path }: { readonly name: string; readonly path: string },
  fn: PlanFunction,
  options: SchedulesOptions = {},
): Work {
  const { clock, entropy, grace } = reconnecting
  const what = `schedules ${name}`
  const nameOf = (key?: string): string => (key === undefined ? what : runName(name, key))
  checkOptions(options, optionKeys, what)
  // The interval is a dummy, since each schedule has its own timing. `checkSchedule` only validates the options here.
  const { missed, maxLateMs, keepsSkips } = checkSchedule({ everyMs: 1_000 }, options, clock)
  const monitor = new ScheduleMonitor(clock, reconnecting, (error, key) =>
    reconnecting.onError(error, nameOf(key)),
  )
  const schedules: SchedulesDefinition = {
    path,
    rules: {
      ...checkRules({ ...options, historySize: options.historySize ?? 3 }),
      missed,
      maxLateMs,
      keepsSkips,
    },
    concurrency: integerOption(options.concurrency ?? 10, 'concurrency', concurrencyBounds),
    runner: { id, clock, entropy },
    grace,
    monitor,
    nameOf,
    fn,
    worker: new ScheduleWorker(entropy.id()),
  }
  return reconnecting
    .eachSession(
      what,
      (session, signal, supervisor) =>
        new ScheduleMember(session, schedules, supervisor, signal).run(),
      {
        problem: () => monitor.problem,
        stats: () => ({ name, ...monitor.stats }),
        identity: [fn],
      },
    )
    .handle()
}
