/** `once` and `schedule` of an `App`: the recipes go on in its next session if one ends. */
import type { ReadOptions } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { encodeName } from '../names.ts'
import { checkFunction, checkOptions } from '../option-checks.ts'
import type { Owner } from '../owner.ts'
import { checkOnceCall, type OnceCall } from '../once/once-call.ts'
import { OnceRun, valueOf } from '../once/once-run.ts'
import { Once, type OnceRecord } from '../once/once.ts'
import { JobLoop, type JobDefinition, type JobFunction } from '../schedule/job-loop.ts'
import type { When } from '../schedule/scheduled-times.ts'
import {
  checkPlan,
  jobKeys,
  readLastRun,
  type JobOptions,
  type JobRecord,
} from '../schedule/schedule.ts'
import type { ReconnectingSession } from './reconnecting-session.ts'
import type { Work } from './work.ts'

/** A job that was given to `schedule`. */
export interface Job extends Work {
  /** Reads the last run, of any member, which may still last. Returns `undefined` if there was none. */
  lastRun(options?: ReadOptions): Promise<JobRecord | undefined>
}

/** The member that runs the functions. */
export interface JobMember {
  readonly reconnecting: ReconnectingSession
  /** The path that all members have joined. */
  readonly path: string
  readonly id: string
}

/** Performs one call of `once`, in as many sessions as it needs. */
export async function runOnce<T>(
  { reconnecting, path, id }: JobMember,
  key: string,
  fn: (owner: Owner) => T | PromiseLike<T>,
  given?: OnceCall,
): Promise<T | undefined> {
  const what = `once ${key}`
  checkFunction(fn, what)
  const call = checkOnceCall(given)
  const { clock, entropy } = reconnecting
  const record = pathOf(path, 'once', key)
  return reconnecting.owning(what, { signal: call.signal }, async (signal) => {
    const run = new OnceRun(fn, { ...call, signal }, record, { id, clock, entropy })
    for (;;) {
      const session = await run.nextSession(reconnecting.session)
      const ending = await run.in(session).catch((error: unknown) => {
        // The call goes on in the next session.
        if (!session.alive.aborted || signal.aborted) throw error
      })
      if (ending !== undefined) return valueOf(ending)
    }
  })
}

/** Reads how far a function has come that runs once. */
export function readOnce(
  { reconnecting, path }: JobMember,
  key: string,
  options?: ReadOptions,
): Promise<OnceRecord | undefined> {
  const record = pathOf(path, 'once', key)
  return reconnecting.during(`once ${key}`, options, async (signal) =>
    new Once(await reconnecting.session(signal), record).record(options),
  )
}

/** Begins a job, which goes on until it is stopped. Throws if the plan is invalid. */
export function beginJob(
  { reconnecting, path, id }: JobMember,
  name: string,
  when: When,
  fn: JobFunction,
  given: JobOptions = {},
): Job {
  const what = `schedule ${name}`
  const { clock, entropy } = reconnecting
  checkFunction(fn, what)
  checkOptions(given, jobKeys, what)
  const job: JobDefinition = {
    plan: checkPlan(when, given, clock),
    path: pathOf(path, 'jobs', name),
    runner: { id, clock, entropy },
    onError: (error) => reconnecting.onError(error, what),
  }
  const loop = new JobLoop(job)
  const work = reconnecting.eachSession(
    what,
    (session, signal, supervisor) =>
      loop.runIn(session, (run) => supervisor.run(what, run.signal, () => fn(run)), signal),
    { problem: () => loop.monitor.problem },
  )
  // Beside the work, so that it also reports while there is no session.
  const ended = new AbortController()
  void loop.monitor.watch(ended.signal)
  void work.ended.then(() => ended.abort())
  return {
    name: what,
    stop: () => work.stop(),
    [Symbol.asyncDispose]: () => work.stop(),
    lastRun: (options) =>
      reconnecting.during(what, options, async (signal) =>
        readLastRun(await reconnecting.session(signal), job, options),
      ),
  }
}

function pathOf(parent: string, kind: string, name: string): string {
  return childPath(childPath(parent, kind), encodeName(name, 'a job'))
}
