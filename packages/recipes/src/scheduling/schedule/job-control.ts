/** `JobControl`: operator actions on a job. It needs neither the schedule nor the callback, so tools can use it. */
import {
  CoordinationError,
  type Call,
  type ReadOptions,
  type Session,
  type Transaction,
} from '@conclave/core'
import { validatePath } from '@conclave/core/internal'
import { checkOptions } from '@conclave/runtime'
import { remainingLimits } from '../../support/calls/deadline.ts'
import { latestRead } from '../../support/calls/latest-read.ts'
import { systemClock, type Clock } from '../../support/clock.ts'
import { systemEntropy, type Entropy } from '../../support/entropy.ts'
import { allRuns, jobRecordOf, type JobRecord } from '../runs/history.ts'
import {
  openRequestMs,
  request,
  type Operation,
  type Requests,
  type RequestsZnode,
} from '../runs/requests.ts'
import { retryMsOf } from '../runs/run-record.ts'
import { RunZnode, type Runner, type RunReading } from '../runs/run-znode.ts'
import { readDetails, writeDetails, type JobDetails } from './job-details.ts'

/** Options of `JobControl`. */
export interface JobControlOptions {
  /** The clock for the times of requests, and for backoff. Default: that of the machine. */
  readonly clock?: Clock | undefined
  /** The randomness of backoff. Default: that of the machine. */
  readonly entropy?: Entropy | undefined
}

/** Starts, pauses and inspects the job at a path, such as `/shop/jobs/invoices`, for all of its members. */
export class JobControl {
  /** The path of the job's znode. */
  readonly path: string
  readonly #session: Session
  readonly #runner: Runner

  /** Reads nothing yet. Throws `BAD_ARGUMENT` or `BAD_OPTION`. */
  constructor(session: Session, path: string, options: JobControlOptions = {}) {
    validatePath(path)
    checkOptions(options, ['clock', 'entropy'], 'JobControl')
    const { clock = systemClock, entropy = systemEntropy } = options
    this.path = path
    this.#session = session
    this.#runner = { id: session.id, clock, entropy }
  }

  /**
   * Asks for a run, and resolves when the request is stored. One member begins it as soon as no other run is in
   * progress, even in a paused job. Pending requests are coalesced into one run. Rejects with `NO_NODE` if there is no
   * such job.
   */
  runNow(call?: Call): Promise<void> {
    return this.#request('runNow', call)
  }

  /** Stops all members from starting scheduled runs and retries. A run in progress continues. Rejects like `runNow`. */
  pause(call?: Call): Promise<void> {
    return this.#request('pause', call)
  }

  /** Resumes the job. Scheduled times during the pause count as missed. Rejects like `runNow`. */
  resume(call?: Call): Promise<void> {
    return this.#request('resume', call)
  }

  /** Reads the last attempt, which may still be running. Returns `undefined` if there was none. */
  async lastRun(options?: ReadOptions): Promise<JobRecord | undefined> {
    const reading = await this.#read(latestRead(options))
    return reading && jobRecordOf(reading.stored)
  }

  /** Reads the last attempt and the job's history, including skipped times, newest first. */
  async history(options?: ReadOptions): Promise<readonly JobRecord[]> {
    const job = await this.#readWithDetails(options)
    if (job === undefined) return []
    return allRuns(job.details.history, job.stored).flatMap((stored) => jobRecordOf(stored) ?? [])
  }

  /**
   * Reads when the next attempt or run is due, as the members have stored it: the current time if one is due already.
   * Returns `undefined` if the job is paused, has no more times, or does not exist.
   */
  async nextRun(options?: ReadOptions): Promise<Date | undefined> {
    const job = await this.#readWithDetails(options)
    if (job === undefined) return undefined
    const { stored, details } = job
    const nowMs = this.#runner.clock.now()
    if (openRequestMs(details, stored) !== undefined) return new Date(nowMs)
    const dueMs = details.pausedMs === undefined ? (retryMsOf(stored) ?? stored.nextMs) : undefined
    return dueMs === undefined ? undefined : new Date(Math.max(dueMs, nowMs))
  }

  /** Returns true from `pause()` until `resume()`. */
  async isPaused(options?: ReadOptions): Promise<boolean> {
    const { details } = await readDetails(this.#session, this.path, latestRead(options))
    return details.pausedMs !== undefined
  }

  async #readWithDetails(
    options: ReadOptions | undefined,
  ): Promise<(RunReading & { readonly details: JobDetails }) | undefined> {
    const remaining = remainingLimits(options, this.#runner.clock)
    const reading = await this.#read(latestRead(options))
    if (reading === undefined) return undefined
    const { details } = await readDetails(this.#session, this.path, {
      read: options?.read,
      ...remaining(),
    })
    return { ...reading, details }
  }

  #read(options?: ReadOptions): Promise<RunReading | undefined> {
    return new RunZnode(this.#session, this.path, this.#runner).read(options)
  }

  #request(operation: Operation, call: Call | undefined): Promise<void> {
    const [session, path] = [this.#session, this.path]
    const read: RequestsZnode['read'] = async (options) => {
      if ((await this.#read(options)) === undefined) {
        const message = `there is no job at ${path}: check the name, or start a process that schedules it`
        throw new CoordinationError('NO_NODE', message, { path })
      }
      const { details, version } = await readDetails(session, path, options)
      const write = (requests: Requests): Transaction =>
        writeDetails(session.txn(), path, { details: { ...details, ...requests }, version })
      return { requests: details, write }
    }
    return request(
      { ...this.#runner, session },
      { subject: `the job at ${path}`, read },
      operation,
      call,
    )
  }
}
