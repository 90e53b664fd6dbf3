/** `JobControl`: what operators do with a job. It needs neither the plan nor the function, so tools can use it. */
import { CoordinationError, type Call, type ReadOptions, type Session } from '@conclave/core'
import { validatePath } from '@conclave/core/internal'
import { checkCallOptions, checkOptions, readKeys } from '@conclave/runtime'
import { limitCall } from '../../support/abort-signals.ts'
import { Backoff } from '../../support/backoff.ts'
import { systemClock, type Clock } from '../../support/clock.ts'
import { systemEntropy, type Entropy } from '../../support/entropy.ts'
import { codeOf } from '../../support/error-codes.ts'
import { isPassing } from '../../support/repeated-write.ts'
import { recordOf, type RunRecord, type StoredRun } from '../runs/run-record.ts'
import { RunZnode, type Runner, type RunReading } from '../runs/run-znode.ts'
import { allRuns, readDetails, writeDetails, type JobDetails } from './job-details.ts'

/** An attempt of a job, as other members see it. */
export interface JobRecord extends RunRecord {
  /** The scheduled time that it ran for, or that of the call of `runNow()`. */
  readonly plannedAt: Date
  /** The number of the attempt, from 1. */
  readonly attempt: number
  /** True if `runNow()` has asked for the run. */
  readonly isManual: boolean
}

/** Options of `JobControl`. */
export interface JobControlOptions {
  /** The clock for the times of requests, and for backoff. Default: that of the machine. */
  readonly clock?: Clock | undefined
  /** The randomness of backoff. Default: that of the machine. */
  readonly entropy?: Entropy | undefined
}

/** Returns the details to write; `undefined` if they are as wanted. `first` is what the call has read first. */
type Change = (details: JobDetails, nowMs: number, first: JobDetails) => JobDetails | undefined

const writeBackoff = { fromMs: 20, upToMs: 2_000 }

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
   * Asks for a run, and resolves when the request is stored. One member begins it as soon as no other run lasts, also
   * in a paused job. Requests that wait together cause one run. Rejects with `NO_NODE` if there is no such job.
   */
  runNow(call?: Call): Promise<void> {
    return this.#change('runNow()', call, (details, requestedMs, first) => {
      const { requestCount = 0 } = details
      // Any request since the call will do. It can be our own, whose reply was lost.
      if (details.requestedMs !== undefined || details.requestCount !== first.requestCount) return
      return { ...details, requestedMs, requestCount: requestCount + 1 }
    })
  }

  /** Lets no member begin a scheduled time or another attempt. A run that lasts goes on. Rejects like `runNow`. */
  pause(call?: Call): Promise<void> {
    return this.#change('pause()', call, (details, pausedMs) =>
      details.pausedMs === undefined ? { ...details, pausedMs } : undefined,
    )
  }

  /** Ends a pause. Its scheduled times count as missed. Rejects like `runNow`. */
  resume(call?: Call): Promise<void> {
    return this.#change('resume()', call, (details, resumedMs) =>
      details.pausedMs === undefined ? undefined : { ...details, pausedMs: undefined, resumedMs },
    )
  }

  /** Reads the last attempt, which may still last. Returns `undefined` if there was none. */
  async lastRun(options?: ReadOptions): Promise<JobRecord | undefined> {
    const reading = await this.#read(options)
    return reading && jobRecordOf(reading.stored)
  }

  /** Reads the last attempt and those that the job keeps before it, the newest first. */
  async history(options?: ReadOptions): Promise<readonly JobRecord[]> {
    const reading = await this.#read(options)
    if (reading === undefined) return []
    const { details } = await readDetails(this.#session, this.path, options)
    return allRuns(details, reading.stored).flatMap((stored) => jobRecordOf(stored) ?? [])
  }

  #read(options?: ReadOptions): Promise<RunReading | undefined> {
    return new RunZnode(this.#session, this.path, this.#runner).read(options)
  }

  async #change(what: string, call: Call | undefined, change: Change): Promise<void> {
    checkCallOptions(call, readKeys)
    const { path } = this
    const { clock, entropy } = this.#runner
    const backoff = new Backoff(writeBackoff, clock, entropy)
    const limits = limitCall(call, clock, `${what} of the job at ${path}`)
    const { signal } = limits
    const latest = { signal, read: 'linearizable' } as const
    try {
      let first: JobDetails | undefined
      for (;;) {
        if ((await this.#read(latest)) === undefined) {
          const message = `there is no job at ${path}: check the name, or start a process that schedules it`
          throw new CoordinationError('NO_NODE', message, { path })
        }
        const { details: read, version } = await readDetails(this.#session, path, latest)
        const details = change(read, clock.now(), (first ??= read))
        if (details === undefined) return
        try {
          await writeDetails(this.#session.txn(), path, { details, version }).commit({ signal })
          return
        } catch (error) {
          const isOvertaken = ['BAD_VERSION', 'NODE_EXISTS', 'NO_NODE'].includes(
            codeOf(error) ?? '',
          )
          if (signal.aborted || this.#session.alive.aborted) throw error
          if (!isOvertaken && !isPassing(error)) throw error
        }
        await backoff.wait(signal)
      }
    } catch (error) {
      // The session calls every abort `ABORTED`, also that of `timeoutMs`.
      throw signal.aborted && codeOf(signal.reason) === 'TIMEOUT' ? signal.reason : error
    } finally {
      limits.release()
    }
  }
}

function jobRecordOf(stored: StoredRun): JobRecord | undefined {
  const { plannedMs = 0, requestedMs, attempt = 1 } = stored
  const record = recordOf(stored)
  const plannedAt = new Date(requestedMs ?? plannedMs)
  return record && { ...record, plannedAt, attempt, isManual: requestedMs !== undefined }
}
