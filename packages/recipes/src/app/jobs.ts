/** Implements `App.once`, `App.schedule` and `App.job`. All continue in the app's next session after an expiry. */
import type { Call, ReadOptions, Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { checkOptions, withCaller } from '@conclave/runtime'
import { remainingLimits } from '../support/calls/deadline.ts'
import { checkOnceCall, type OnceCall } from '../scheduling/once/once-call.ts'
import { OnceRun } from '../scheduling/once/once-run.ts'
import { Once, type OnceRecord } from '../scheduling/once/once.ts'
import type { JobRecord } from '../scheduling/runs/history.ts'
import type { JobFunction } from '../scheduling/runs/perform-run.ts'
import type { Operation } from '../scheduling/runs/requests.ts'
import { checkRules } from '../scheduling/runs/run-rules.ts'
import { JobControl } from '../scheduling/schedule/job-control.ts'
import { JobLoop, type JobDefinition } from '../scheduling/schedule/job-loop.ts'
import {
  checkSchedule,
  jobKeys,
  operate,
  type JobOptions,
} from '../scheduling/schedule/schedule.ts'
import type { When } from '../scheduling/times/scheduled-times.ts'
import { orUnknown } from '../support/writes/unknown-outcome.ts'
import type { BeginWait } from '../support/calls/long-waits.ts'
import { encodeName } from '../support/encoding/names.ts'
import { checkFunction } from '../support/option-checks.ts'
import type { Owner } from '../support/ownership/owner.ts'
import type { ReconnectingSession } from './reconnecting-session.ts'
import type { Work } from './work.ts'

/** A job that was given to `schedule`. Its members are the processes that schedule it. */
export interface Job extends Work, JobHandle {}

/** Inspects, starts and pauses a scheduled job for all of its members. */
export interface JobHandle {
  /** Reads the last attempt, of any member, which may still be running. Returns `undefined` if there was none. */
  lastRun(options?: ReadOptions): Promise<JobRecord | undefined>
  /**
   * Reads the last attempt and up to `historySize` further records, of all members, the newest first. Skipped times
   * have a record, too.
   */
  history(options?: ReadOptions): Promise<readonly JobRecord[]>
  /**
   * Reads when the next attempt or run is due: the current time if one is due already. Returns `undefined` if the job
   * is paused, or its schedule has no more times.
   */
  nextRun(options?: ReadOptions): Promise<Date | undefined>
  /** Returns true from `pause()` until `resume()`. */
  isPaused(options?: ReadOptions): Promise<boolean>
  /**
   * Requests a run, and resolves when the request is stored. One member starts it as soon as no other run is in
   * progress, even if the job is paused. Pending requests are coalesced into one run. If a run is waiting for a retry,
   * the retry starts instead.
   */
  runNow(call?: Call): Promise<void>
  /** Stops all members from starting scheduled runs and retries, until `resume()`. A run in progress continues. */
  pause(call?: Call): Promise<void>
  /** Resumes the job for all members. Scheduled times during the pause count as missed. */
  resume(call?: Call): Promise<void>
}

/** The member that runs the functions. */
export interface JobMember {
  readonly reconnecting: ReconnectingSession
  /** The path that all members have joined. */
  readonly path: string
  readonly id: string
}

/** Performs one call of `once`, retrying across sessions. */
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
  const { calls: supervisor, closing, longWaits, grace, admission } = reconnecting
  // A wait for another process is tracked twice: for reports of long waits, and for the grace period of `close`.
  const beginWait: BeginWait = (name, find) => {
    const [endLongWait, endQueued] = [longWaits.begin(name, find), grace.beginWait(call.timeoutMs)]
    return (hasPassed) => {
      endLongWait(hasPassed)
      endQueued()
    }
  }
  const context = {
    name: what,
    path: pathOf(path, 'once', key),
    runner: { id, clock, entropy },
    supervisor,
    closing,
    beginWait,
    admission,
    caller: reconnecting.bindings.current(),
  }
  reconnecting.refuseClosed(what)
  reconnecting.refuseOwning(what)
  admission.refuseIfFull(what)
  const { result, ended } = new OnceRun(fn, call, context).begin(reconnecting)
  reconnecting.keepOwning(what, ended)
  return withCaller(result).catch((error: unknown) => {
    reconnecting.interruptions.onFailure()
    throw error
  })
}

/** Reads the stored state of a `once` key. */
export function readOnce(
  { reconnecting, path }: JobMember,
  key: string,
  options?: ReadOptions,
): Promise<OnceRecord | undefined> {
  const record = pathOf(path, 'once', key)
  return reconnecting.pacedRead(`once ${key}`, options, async (signal) =>
    new Once(await reconnecting.session(signal), record, { clock: reconnecting.clock }).record(
      options,
    ),
  )
}

/** Begins a job, which continues until it is stopped. Throws if the schedule is invalid. */
export function beginJob(
  member: JobMember,
  name: string,
  when: When,
  fn: JobFunction,
  given: JobOptions = {},
): Job {
  const { reconnecting, path, id } = member
  const what = `schedule ${name}`
  const { clock, entropy } = reconnecting
  checkFunction(fn, what)
  checkOptions(given, jobKeys, what)
  const job: JobDefinition = {
    name: what,
    schedule: checkSchedule(when, given, clock),
    rules: checkRules(given),
    grace: reconnecting.grace,
    path: pathOf(path, 'jobs', name),
    runner: { id, clock, entropy },
    witness: reconnecting,
    onError: (error) => reconnecting.onError(error, what),
  }
  const loop = new JobLoop(job)
  const work = reconnecting.eachSession(
    what,
    (session, signal, supervisor) => loop.runIn(session, fn, supervisor, signal),
    {
      problem: () => loop.monitor.problem,
      stats: () => ({ name, ...loop.monitor.stats }),
      identity: [fn, JSON.stringify(when), given.timeZone],
    },
  )
  // The monitor runs outside `eachSession`, so that it reports even while there is no session.
  const ended = new AbortController()
  void loop.monitor.watch(ended.signal)
  void work.ended.then(() => ended.abort())
  const calls: JobCalls = {
    nextRun: (session, options) => loop.nextRun(session, options),
    operate: (session, method, call) => operate(session, job, method, call),
  }
  return { ...work.handle(), ...jobHandleOf(member, name, calls) }
}

/** The calls that go by the schedule, in a process that has it. */
interface JobCalls {
  nextRun(session: Session, options: ReadOptions): Promise<Date | undefined>
  operate(session: Session, method: Operation, call: Call): Promise<void>
}

/** Returns the calls that inspect and operate a job. Without `own`, they go by what is stored. */
export function jobHandleOf(
  { reconnecting, path }: JobMember,
  name: string,
  own?: JobCalls,
): JobHandle {
  const [what, jobPath] = [`schedule ${name}`, pathOf(path, 'jobs', name)]
  const { clock, entropy } = reconnecting
  const controlIn = (session: Session) => new JobControl(session, jobPath, { clock, entropy })
  const calls: JobCalls = own ?? {
    nextRun: (session, options) => controlIn(session).nextRun(options),
    operate: (session, method, call) => controlIn(session)[method](call),
  }
  const reading =
    <T>(read: (session: Session, options: ReadOptions) => Promise<T>) =>
    (options?: ReadOptions): Promise<T> =>
      reconnecting.pacedRead(what, options, async (signal) => {
        const remaining = remainingLimits(options, clock)
        return read(await reconnecting.session(signal), { read: options?.read, ...remaining() })
      })
  const operation = (method: Operation) => (call?: Call) =>
    reconnecting.pacedWrite(what, call, async (signal) => {
      const operated = calls.operate(await reconnecting.session(signal), method, { signal })
      return orUnknown(`${method}() of ${what}`, operated, signal)
    })
  return {
    lastRun: reading((session, options) => controlIn(session).lastRun(options)),
    history: reading((session, options) => controlIn(session).history(options)),
    isPaused: reading((session, options) => controlIn(session).isPaused(options)),
    nextRun: reading((session, options) => calls.nextRun(session, options)),
    runNow: operation('runNow'),
    pause: operation('pause'),
    resume: operation('resume'),
  }
}

function pathOf(parent: string, kind: string, name: string): string {
  return childPath(childPath(parent, kind), encodeName(name, 'a job'))
}
