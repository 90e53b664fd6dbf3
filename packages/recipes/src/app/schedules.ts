/** `schedules` of an `App`: plans that are stored in the ensemble. The folder plans/ has what happens in one session. */
import type { Call, ReadOptions } from '@conclave/core'
import { callKeys, checkCallOptions, checkOptions, integerOption } from '@conclave/runtime'
import { jsonText } from '../support/json-text.ts'
import { checkFunction } from '../support/option-checks.ts'
import {
  describePlan,
  listPlans,
  type PlanListOptions,
  type PlanPage,
  type StoredPlan,
} from '../jobs/plans/plan-list.ts'
import { PlanMember } from '../jobs/plans/plan-member.ts'
import { PlanMonitor } from '../jobs/plans/plan-monitor.ts'
import type { PlanRun, PlansDefinition } from '../jobs/plans/plan-runs.ts'
import { checkTiming } from '../jobs/plans/plan-times.ts'
import { deletePlan, setPlan } from '../jobs/plans/plan-writes.ts'
import { planPath } from '../jobs/plans/plan-znodes.ts'
import type { Dependencies } from '../support/repeated-write.ts'
import { checkRules } from '../jobs/schedule/run-rules.ts'
import { checkPlan, type JobOptions } from '../jobs/schedule/schedule.ts'
import type { When } from '../jobs/schedule/scheduled-times.ts'
import { inSession } from '../support/sessions.ts'
import type { JobMember } from './jobs.ts'
import type { Work } from './work.ts'

/** The function that runs for each scheduled time of each stored plan. */
export type PlanFunction<Data = unknown> = (run: PlanRun<Data>) => unknown

/** Options of `schedules`. They hold for all of its plans, and mean the same as for `schedule`. */
export interface SchedulesOptions extends Omit<JobOptions, 'timeZone' | 'historySize'> {
  /**
   * The maximum number of runs at a time in this process, from 1 to 1,000. Plans that are due wait, the oldest first, and
   * that time counts for `maxLateMs`. Default: 10.
   */
  readonly concurrency?: number | undefined
}

/** Options of one stored plan, and of the call that sets it. */
export interface PlanOptions<Data = unknown> extends Call {
  /** The time zone of the cron expression, such as `Europe/Berlin`. Default: `UTC`. */
  readonly timeZone?: string | undefined
  /** What the function gets with each run, as JSON of at most 16,384 bytes. Default: none. */
  readonly data?: Data | undefined
}

/** The stored plans of one function. `stop()` ends only the runs in this process: the plans stay, and can be changed. */
export interface Schedules<Data = unknown> extends Work {
  /**
   * Stores the plan `key`, or replaces it. Its times count from now, unless it had them already. A run that lasts goes
   * on. A key has at most 200 bytes. Rejects with `BAD_ARGUMENT` or `BAD_OPTION` if the plan is invalid.
   */
  set(key: string, when: When | Date, options?: PlanOptions<Data>): Promise<void>
  /** Deletes the plan with its last run, if it exists. No run begins after that, and the signal of one that lasts aborts. */
  delete(key: string, call?: Call): Promise<void>
  /** Reads the plan with its last run. Returns `undefined` if there is none. */
  get(key: string, options?: ReadOptions): Promise<StoredPlan<Data> | undefined>
  /** Reads a page of the plans with their last runs. */
  list(options?: PlanListOptions): Promise<PlanPage<Data>>
}

const optionKeys = ['concurrency', 'missed', 'maxLateMs', 'retry', 'maxRunMs', 'abandonAfterMs']
const concurrencyBounds = { min: 1, max: 1_000, what: 'a number of runs' }
const maxDataBytes = 16_384

/** Returns the plans at `path`, and begins to run them if there is a function. Throws if an option is invalid. */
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
  const perform = <T>(
    call: Call | undefined,
    task: (dependencies: Dependencies, signal: AbortSignal) => Promise<T>,
  ): Promise<T> =>
    reconnecting.during(what, call, (signal) =>
      inSession(reconnecting, signal, (session) => task({ session, clock, entropy }, signal)),
    )
  return {
    name: what,
    stop,
    [Symbol.asyncDispose]: stop,
    async set(key, when, given = {}) {
      checkCallOptions(given, ['timeZone', 'data', ...callKeys])
      const { timeZone, data, signal, timeoutMs } = given
      const call = { signal, timeoutMs }
      const znode = planPath(path, key)
      const timing = checkTiming(when, timeZone, clock.now())
      // A copy: the caller can change its object while this waits.
      const copy: unknown =
        data === undefined
          ? undefined
          : JSON.parse(jsonText(data, `the data of the plan ${key}`, maxDataBytes))
      await perform(call, (one, signal) => setPlan(one, znode, { ...timing, data: copy }, signal))
    },
    async delete(key, call) {
      const znode = planPath(path, key)
      await perform(call, (one, signal) => deletePlan(one, znode, signal))
    },
    async get(key, read) {
      const znode = planPath(path, key)
      return perform(read, ({ session }, signal) =>
        describePlan<Data>(session, znode, { read: read?.read, signal }),
      )
    },
    async list(given = {}) {
      checkCallOptions(given, ['after', 'limit', 'read', ...callKeys])
      const { after, limit, read } = given
      return perform({ signal: given.signal, timeoutMs: given.timeoutMs }, ({ session }, signal) =>
        listPlans<Data>(session, path, { after, limit, read, signal }),
      )
    },
  }
}

function beginRuns(
  { reconnecting, id }: JobMember,
  { name, path }: { readonly name: string; readonly path: string },
  fn: PlanFunction,
  options: SchedulesOptions = {},
): Work {
  const { clock, entropy, grace } = reconnecting
  const what = `schedules ${name}`
  const nameOf = (key?: string): string => (key === undefined ? what : `plan ${key} of ${name}`)
  checkOptions(options, optionKeys, what)
  // Each plan has its own times: the interval only lets `checkPlan` check the options.
  const { missed, maxLateMs } = checkPlan({ everyMs: 1_000 }, options, clock)
  const monitor = new PlanMonitor(clock, (error, key) => reconnecting.onError(error, nameOf(key)))
  const plans: PlansDefinition = {
    path,
    rules: { ...checkRules(options), missed, maxLateMs },
    concurrency: integerOption(options.concurrency ?? 10, 'concurrency', concurrencyBounds),
    runner: { id, clock, entropy },
    grace,
    monitor,
  }
  return reconnecting.eachSession(
    what,
    (session, signal, supervisor) => {
      const supervised: PlanFunction = (run) =>
        supervisor.run(nameOf(run.key), run.signal, () => fn(run))
      return new PlanMember(session, plans, supervised, signal).run()
    },
    { problem: () => monitor.problem },
  )
}
