/**
 * One member's part in a job, in one session after the other. next-run.ts decides what runs, and job-monitor.ts reports
 * what does not.
 *
 * The job's znode holds the last scheduled time that has run. A run begins by replacing it, with the version that was
 * read. So a member that is late, or whose clock differs, cannot run a time again. There is one run at a time: a
 * scheduled time that comes during a run counts as missed.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { onAbort } from '@conclave/runtime'
import { isCausedBy } from '../error-codes.ts'
import type { Owner } from '../owner.ts'
import { certainty } from '../ownership.ts'
import { recordedError, type StoredRun } from '../runs/run-record.ts'
import { RunChanges, RunZnode, type Run, type Runner, type RunReading } from '../runs/run-znode.ts'
import { JobMonitor } from './job-monitor.ts'
import { nextRun, planStart, type Plan } from './next-run.ts'

/** A member looks at its clock again after this time, because somebody can set it. */
const maxSleepMs = 60_000
/**
 * A member runs nothing if its clock differs from that of the ensemble's leader by more. Otherwise one clock that is a day
 * ahead would end the job for a day: nobody runs a time before the last one.
 */
const maxClockErrorMs = 30 * 60_000
/** Members wait for a random part of this after a scheduled time, so that it is not always the same one that runs. */
const spreadMs = 50

/** What the function of a job gets: the proof that it owns this run, and the time that it runs for. */
export interface JobRun extends Owner {
  /** The scheduled time. The function begins after it, and its member's clock can differ. */
  readonly plannedAt: Date
}

/** The function of a job. */
export type JobFunction = (run: JobRun) => unknown

/** What a member knows of a job. */
export interface JobDefinition {
  readonly path: string
  readonly plan: Plan
  readonly runner: Runner
  /** Never throws. */
  readonly onError: (error: unknown) => void
}

/** What a loop uses in one session. */
interface Turn {
  readonly session: Session
  readonly znode: RunZnode
  readonly fn: JobFunction
  readonly signal: AbortSignal
}

export class JobLoop {
  readonly monitor: JobMonitor
  readonly #job: JobDefinition
  /** When this member began to follow its plan. */
  #startedMs: number
  /** A member stores its plan once. Otherwise members with different plans would overwrite each other for ever. */
  #hasStoredPlan = false

  constructor(job: JobDefinition) {
    this.#job = job
    this.#startedMs = job.runner.clock.now()
    this.monitor = new JobMonitor({ ...job, clock: job.runner.clock })
  }

  /**
   * Runs `fn` at the scheduled times that this member gets, until the signal aborts or the session ends; then rejects with
   * that reason, after `fn` has settled.
   */
  async runIn(session: Session, fn: JobFunction, signal: AbortSignal): Promise<never> {
    const { path, plan, runner } = this.#job
    const znode = new RunZnode(session, path, runner)
    const changes = new RunChanges(session, path, signal)
    try {
      for (;;) {
        signal.throwIfAborted()
        session.alive.throwIfAborted()
        const reading = await znode.read()
        if (reading === undefined) {
          await znode.create({ state: 'idle', nextMs: plan.times.after(runner.clock.now()) })
          continue
        }
        this.monitor.onRecord(reading.stored)
        if (reading.stored.state === 'running') await changes.next()
        else await this.#step({ session, znode, fn, signal }, reading)
      }
    } finally {
      await changes.end()
    }
  }

  /** Stores a changed plan, waits, or runs the function. */
  async #step(turn: Turn, reading: RunReading): Promise<void> {
    const { plan, runner } = this.#job
    const { stored, version, createdMs } = reading
    const nowMs = runner.clock.now()
    // The clock can go back.
    this.#startedMs = Math.min(this.#startedMs, nowMs)
    const { sinceMs, isChanged } = planStart(plan.times, stored, createdMs, this.#startedMs)
    const next = nextRun(plan, Math.max(stored.plannedMs ?? sinceMs, sinceMs), nowMs)
    if (next.type === 'run') return this.#run(turn, reading, next.plannedMs, nowMs)
    if (isChanged && !this.#hasStoredPlan) {
      const changed = { ...stored, nextMs: plan.times.after(nowMs), sinceMs }
      this.#hasStoredPlan = await turn.znode.replace(changed, version)
      if (!this.#hasStoredPlan) await runner.clock.sleep(spreadMs, turn.signal)
      return
    }
    this.monitor.onWaiting(nowMs)
    const waitMs = next.untilMs - nowMs + runner.entropy.fraction() * spreadMs
    await runner.clock.sleep(Math.min(waitMs, maxSleepMs), turn.signal)
  }

  /** Runs the function for a scheduled time, unless another member is faster. */
  async #run(turn: Turn, reading: RunReading, plannedMs: number, nowMs: number): Promise<void> {
    const { path, plan, runner } = this.#job
    const { session, znode, signal } = turn
    const certain = await certainty(session, signal)
    // After a wait for a quorum, it may be too late for this time.
    if (runner.clock.now() - nowMs > 1_000) return
    const planned = { plannedMs, nextMs: plan.times.after(nowMs) }
    const run = await znode.begin(planned, reading.version, certain)
    if (run === undefined) return
    this.monitor.onRecord(run.stored)
    const clockErrorMs = nowMs - run.leaderMs
    const isWrong = Math.abs(clockErrorMs) > maxClockErrorMs
    // The function has not begun: leave the scheduled time to another member.
    const isLeft = isWrong || run.ownership.signal.aborted || signal.aborted
    await znode.end(run, isLeft ? reading.stored : await this.#perform(turn, run, plannedMs))
    if (!isWrong) return
    this.monitor.onFailure(clockError(path, clockErrorMs), reading.stored)
    await runner.clock.sleep(maxSleepMs, signal)
  }

  /** Runs the function. Returns what the znode says about it afterwards. */
  async #perform(turn: Turn, { ownership, stored }: Run, plannedMs: number): Promise<StoredRun> {
    const { path, runner } = this.#job
    const { fn, signal: stopping } = turn
    const stop = (): void => {
      const message = `the job at ${path} was stopped`
      ownership.end(new CoordinationError('ABORTED', message, { cause: stopping.reason }))
    }
    const release = onAbort(stopping, stop)
    const { signal, token, proof } = ownership
    const ended = (): StoredRun => ({ ...stored, endedMs: runner.clock.now() })
    try {
      await fn({ signal, token, proof, plannedAt: new Date(plannedMs) })
      return { ...ended(), state: 'done' }
    } catch (error) {
      const after: StoredRun = signal.aborted
        ? { ...ended(), state: 'interrupted' }
        : { ...ended(), state: 'failed', error: recordedError(error) }
      // A function that ends because of its signal has not failed. Other errors matter: this time never runs again.
      if (!isCausedBy(signal, error)) this.monitor.onFailure(error, after)
      return after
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
