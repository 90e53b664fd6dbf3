/**
 * `Schedule`: a job with planned times. Each planned time runs in one member.
 *
 * The job's znode holds the last planned time that has run. A run begins by replacing it, with the version that was
 * read. So a member that is late, or whose clock differs, cannot run a time again. There is one run at a time: a planned
 * time that comes during a run counts as missed.
 */
import { CoordinationError, type ReadOptions, type Session } from '@conclave/core'
import { validatePath } from '@conclave/core/internal'
import { onAbort } from '../abort-signals.ts'
import { safely } from '../application-callbacks.ts'
import { systemClock, type Clock } from '../clock.ts'
import { systemEntropy, type Entropy } from '../entropy.ts'
import { checkFunction, checkOptions, integerOption, wordOption } from '../option-checks.ts'
import type { Owner } from '../owner.ts'
import { certainty } from '../ownership.ts'
import { recordedError, recordOf, type RunRecord, type StoredRun } from '../runs/run-record.ts'
import { RunChanges, RunZnode, type Run, type Runner } from '../runs/run-znode.ts'
import { nextRun, type Missed, type Plan } from './next-run.ts'
import { plannedTimes, type When } from './planned-times.ts'

/** A member looks at its clock again after this time, because somebody can set it. */
const maxSleepMs = 60_000
/**
 * A member runs nothing if its clock differs from that of the ensemble's leader by more. Otherwise one clock that is a day
 * ahead would end the job for a day: nobody runs a time before the last one.
 */
const maxClockErrorMs = 30 * 60_000
/** Members wait for a random part of this after a planned time, so that it is not always the same one that runs. */
const spreadMs = 50

/** Options of a job. All members need the same. */
export interface JobOptions {
  /** The time zone of the cron expression, such as `Europe/Berlin`. Default: `UTC`. */
  readonly timeZone?: string | undefined
  /**
   * What happens to planned times at which no member was there, or the last run had not ended. `skip`: they do not run.
   * `once`: the last one of them runs. `all`: each of them runs, one after the other. Default: `skip`.
   */
  readonly missed?: Missed | undefined
  /** With `skip`, a planned time still runs up to this much later, in ms; from 1,000. Default: 60,000. */
  readonly maxLateMs?: number | undefined
}

/** Options of `Schedule`. */
export interface ScheduleOptions extends JobOptions {
  /** The name that others see in `lastRun()`. Default: the id of the session. */
  readonly id?: string | undefined
  /** The clock for the planned times. Default: that of the machine. */
  readonly clock?: Clock | undefined
  /** The randomness of ids and pauses. Default: that of the machine. */
  readonly entropy?: Entropy | undefined
  /**
   * Receives the errors of the function, which `lastRun()` has in any case. Also an error if this machine's
   * clock differs from that of the ensemble's leader by more than 30 minutes: then nothing runs here.
   * Default: none.
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** What the function of a job gets: the proof that it owns this run, and the time that it runs for. */
export interface JobRun extends Owner {
  /** The planned time. The function begins after it, and its member's clock can differ. */
  readonly plannedAt: Date
}

/** A run of a job, as other members see it. */
export interface JobRecord extends RunRecord {
  /** The planned time that it ran for. */
  readonly plannedAt: Date
}

/** The function of a job. */
export type JobFunction = (run: JobRun) => unknown

const jobKeys = ['timeZone', 'missed', 'maxLateMs']
const lateBounds = { min: 1_000, max: Number.MAX_SAFE_INTEGER, what: 'a time in ms' }

/** A job at a path. One member runs each planned time. It ends with its session. */
export class Schedule {
  /** The path of the job's znode. */
  readonly path: string
  readonly #session: Session
  readonly #runner: Runner
  readonly #plan: Plan
  readonly #onError: (error: unknown) => void

  /** Creates no znode yet. Throws `BAD_ARGUMENT` or `BAD_OPTION`. */
  constructor(session: Session, path: string, when: When, options: ScheduleOptions = {}) {
    validatePath(path)
    checkOptions(options, [...jobKeys, 'id', 'clock', 'entropy', 'onError'], 'Schedule')
    const { id = session.id, clock = systemClock, entropy = systemEntropy } = options
    this.path = path
    this.#session = session
    this.#runner = { id, clock, entropy }
    this.#plan = checkPlan(when, options, clock)
    this.#onError = safely('onError', options.onError ?? (() => undefined))
  }

  /**
   * Runs `fn` at the planned times that this member gets, until the signal aborts or the session ends; then rejects with
   * that reason, after `fn` has settled.
   */
  async run(fn: JobFunction, signal: AbortSignal): Promise<never> {
    checkFunction(fn, 'a job')
    const { clock, entropy } = this.#runner
    const znode = new RunZnode(this.#session, this.path, this.#runner)
    const changes = new RunChanges(this.#session, this.path, signal)
    try {
      for (;;) {
        signal.throwIfAborted()
        this.#session.alive.throwIfAborted()
        const reading = await znode.read()
        const nowMs = clock.now()
        if (reading === undefined) {
          await znode.create({ state: 'idle', nextMs: this.#plan.times.after(nowMs) })
          continue
        }
        const { stored, version, createdMs } = reading
        if (stored.state === 'running') {
          await changes.next()
          continue
        }
        // Times before the creation of the job were not missed.
        const next = nextRun(this.#plan, stored.plannedMs ?? createdMs, nowMs)
        if (next.type === 'wait') {
          const waitMs = next.untilMs - nowMs + entropy.fraction() * spreadMs
          await clock.sleep(Math.min(waitMs, maxSleepMs), signal)
          continue
        }
        const { plannedMs } = next
        const nextMs = this.#plan.times.after(nowMs)
        const certain = await certainty(this.#session, signal)
        const run = await znode.begin({ plannedMs, nextMs }, version, certain)
        if (run === undefined) continue
        const clockErrorMs = nowMs - run.leaderMs
        const isWrong = Math.abs(clockErrorMs) > maxClockErrorMs
        // The function has not begun: leave the planned time to another member.
        const isLeft = isWrong || run.ownership.signal.aborted || signal.aborted
        const after = isLeft ? stored : await this.#perform(fn, run, plannedMs, signal)
        await znode.end(run, after)
        if (isWrong) {
          this.#onError(clockError(this.path, clockErrorMs))
          await clock.sleep(maxSleepMs, signal)
        }
      }
    } finally {
      await changes.end()
    }
  }

  /** Reads the last run, which may still last. Returns `undefined` if there was none. */
  async lastRun(options?: ReadOptions): Promise<JobRecord | undefined> {
    const znode = new RunZnode(this.#session, this.path, this.#runner)
    const { stored } = (await znode.read(options)) ?? {}
    const record = stored && recordOf(stored)
    return record && { ...record, plannedAt: new Date(stored.plannedMs ?? 0) }
  }

  /** Runs the function. Returns what the znode says about it afterwards. */
  async #perform(
    fn: JobFunction,
    { ownership, stored }: Run,
    plannedMs: number,
    stopping: AbortSignal,
  ): Promise<StoredRun> {
    const stop = (): void => {
      const message = `the job at ${this.path} was stopped`
      ownership.end(new CoordinationError('ABORTED', message, { cause: stopping.reason }))
    }
    const release = onAbort(stopping, stop)
    const { signal, token, proof } = ownership
    const ended = (): StoredRun => ({ ...stored, endedMs: this.#runner.clock.now() })
    try {
      await fn({ signal, token, proof, plannedAt: new Date(plannedMs) })
      return { ...ended(), state: 'done' }
    } catch (error) {
      // A function that ends because of its signal has not failed.
      if (signal.aborted) return { ...ended(), state: 'interrupted' }
      this.#onError(error)
      return { ...ended(), state: 'failed', error: recordedError(error) }
    } finally {
      release()
    }
  }
}

function clockError(path: string, errorMs: number): CoordinationError {
  const seconds = String(Math.round(Math.abs(errorMs) / 1_000))
  const message = `the job at ${path} does not run here: the clock of this machine is ${seconds} s ${errorMs > 0 ? 'ahead of' : 'behind'} that of the ensemble's leader; set the clocks of both`
  return new CoordinationError('BAD_ARGUMENT', message, { path })
}

/** Checks a plan. Throws `BAD_ARGUMENT` or `BAD_OPTION`. */
export function checkPlan(when: When, options: JobOptions, clock: Clock): Plan {
  const { timeZone, missed = 'skip', maxLateMs = 60_000 } = options
  return {
    times: plannedTimes(when, timeZone, clock.now()),
    missed: wordOption(missed, 'missed', ['skip', 'once', 'all']),
    maxLateMs: integerOption(maxLateMs, 'maxLateMs', lateBounds),
  }
}
