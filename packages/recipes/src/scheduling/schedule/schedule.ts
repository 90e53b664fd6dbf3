/**
 * `Schedule`: a recurring job, bound to one session. Each process that schedules the job is a *member*, and runs the
 * loop in job-loop.ts.
 */
import type { Call, ReadOptions, Session } from '@conclave/core'
import { validatePath } from '@conclave/core/internal'
import { checkOptions, durationOption, wordOption, type PointInTime } from '@conclave/runtime'
import { Deadline, remainingLimits } from '../../support/calls/deadline.ts'
import { safely } from '../../support/application-callbacks.ts'
import { systemClock, type Clock } from '../../support/clock.ts'
import { systemEntropy, type Entropy } from '../../support/entropy.ts'
import { codeOf } from '../../support/error-codes.ts'
import { checkFunction } from '../../support/option-checks.ts'
import { Supervisor } from '../../support/ownership/supervisor.ts'
import type { JobRecord } from '../runs/history.ts'
import type { JobFunction } from '../runs/perform-run.ts'
import type { Operation } from '../runs/requests.ts'
import { checkRules, runKeys, type RunOptions } from '../runs/run-rules.ts'
import { checkNewTiming, withoutDate } from '../times/date-text.ts'
import type { JobSchedule, Missed } from '../times/next-run.ts'
import { scheduledTimes, type When } from '../times/scheduled-times.ts'
import { JobControl } from './job-control.ts'
import { JobLoop, type JobDefinition } from './job-loop.ts'

/** Options of a job. All processes must pass the same values. */
export interface JobOptions extends RunOptions {
  /** The time zone of the cron expression, such as `Europe/Berlin`. Default: `UTC`. */
  readonly timeZone?: string | undefined
  /**
   * What happens to scheduled times at which no process was available, or the previous run had not ended. `skip`: they
   * do not run. `once`: the last one of them runs. `all`: each of them runs, one after the other. Default:
   * `once`, except for times during a pause; `skip` if `maxLateMs` is given.
   */
  readonly missed?: Missed | undefined
  /** With `skip`, how late a run may start before it is skipped, in ms. At least 1,000. Default: 60,000. */
  readonly maxLateMs?: number | undefined
}

/** Options of `Schedule`. */
export interface ScheduleOptions extends JobOptions {
  /** The name that others see in `lastRun()`. Default: the id of the session. */
  readonly id?: string | undefined
  /** The clock for the scheduled times. Default: that of the machine. */
  readonly clock?: Clock | undefined
  /** The randomness of ids and backoff. Default: that of the machine. */
  readonly entropy?: Entropy | undefined
  /**
   * Called with each error of the job's function; `lastRun()` reports these too. Also called if a scheduled time is
   * overdue or skipped, and if this machine's clock differs from that of the ensemble's leader by more than 30 minutes:
   * in that case, this process does not run the job. Default: none.
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** The options that `JobOptions` has. */
export const jobKeys = ['timeZone', 'missed', 'maxLateMs', ...runKeys]

/** A job at a path. One member runs each scheduled time. The object is usable until its session ends. */
export class Schedule {
  /** The path of the job's znode. */
  readonly path: string
  readonly #session: Session
  readonly #job: JobDefinition

  /** Creates no znode yet. Throws `BAD_ARGUMENT` or `BAD_OPTION`. */
  constructor(
    session: Session,
    path: string,
    when: When | PointInTime,
    options: ScheduleOptions = {},
  ) {
    validatePath(path)
    checkOptions(options, [...jobKeys, 'id', 'clock', 'entropy', 'onError'], 'Schedule')
    const { id = session.id, clock = systemClock, entropy = systemEntropy } = options
    this.path = path
    this.#session = session
    this.#job = {
      name: `the job at ${path}`,
      path,
      schedule: checkSchedule(withoutDate(when), options, clock),
      rules: checkRules(options),
      runner: { id, clock, entropy },
      witness: session,
      onError: safely('onError', options.onError ?? (() => undefined)),
    }
  }

  /**
   * Runs `fn` at the scheduled times that this member gets, until the signal aborts or the session
   * ends; then rejects with that reason, after `fn` has settled.
   */
  async run(fn: JobFunction, signal: AbortSignal): Promise<never> {
    checkFunction(fn, 'a job')
    this.#session.claimWork?.('a job')
    const { runner, onError } = this.#job
    const loop = new JobLoop(this.#job)
    const ended = new AbortController()
    void loop.monitor.watch(ended.signal)
    try {
      return await loop.runIn(
        this.#session,
        fn,
        new Supervisor(runner.clock, (error) => onError(error)),
        signal,
      )
    } finally {
      ended.abort()
    }
  }

  /** Reads the last attempt, which may still be running. Returns `undefined` if there was none. */
  lastRun(options?: ReadOptions): Promise<JobRecord | undefined> {
    return controlOf(this.#session, this.#job).lastRun(options)
  }

  /** See `Job.history`. */
  history(options?: ReadOptions): Promise<readonly JobRecord[]> {
    return controlOf(this.#session, this.#job).history(options)
  }

  /** See `Job.nextRun`. */
  nextRun(options?: ReadOptions): Promise<Date | undefined> {
    return new JobLoop(this.#job).nextRun(this.#session, options)
  }

  /** See `Job.runNow`. */
  runNow(call?: Call): Promise<void> {
    return operate(this.#session, this.#job, 'runNow', call)
  }

  /** See `Job.pause`. */
  pause(call?: Call): Promise<void> {
    return operate(this.#session, this.#job, 'pause', call)
  }

  /** See `Job.resume`. */
  resume(call?: Call): Promise<void> {
    return operate(this.#session, this.#job, 'resume', call)
  }
}

/** Returns the object that reads a job's runs, and pauses, resumes or triggers the job. */
export function controlOf(session: Session, { path, runner }: JobDefinition): JobControl {
  return new JobControl(session, path, { clock: runner.clock, entropy: runner.entropy })
}

/** Calls a method of the job's control. Creates the job first if no member has done that yet. */
export async function operate(
  session: Session,
  job: JobDefinition,
  method: Operation,
  call: Call | undefined,
): Promise<void> {
  const { clock } = job.runner
  const remaining = remainingLimits(call, clock)
  for (let limits = call; ; limits = remaining()) {
    try {
      await controlOf(session, job)[method](limits)
      return
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
      // If this wait is cancelled, the next round rejects.
      const deadline = new Deadline(remaining(), clock, `${method}()`)
      await deadline.awaitAtMost(new JobLoop(job).create(session))
    }
  }
}

/** Checks a job's timing and its rules for missed runs. Throws `BAD_ARGUMENT` or `BAD_OPTION`. */
export function checkSchedule(when: When, options: JobOptions, clock: Clock): JobSchedule {
  const { timeZone, maxLateMs = 60_000 } = options
  const keepsSkips = options.missed === undefined && options.maxLateMs === undefined
  const { missed = keepsSkips ? 'once' : 'skip' } = options
  checkNewTiming(when, timeZone)
  return {
    times: scheduledTimes(when, timeZone, clock.now()),
    missed: wordOption(missed, 'missed', ['skip', 'once', 'all']),
    maxLateMs: durationOption(maxLateMs, 'maxLateMs', 1_000, Number.MAX_SAFE_INTEGER),
    keepsSkips,
  }
}
