/**
 * `PlanControl`: operator actions on one stored schedule. It does not need the callback, so tools can use it.
 */
import {
  CoordinationError,
  type Call,
  type ReadOptions,
  type Session,
  type Transaction,
} from '@conclave/core'
import { show, validatePath } from '@conclave/core/internal'
import { checkOptions } from '@conclave/runtime'
import { systemClock } from '../../support/clock.ts'
import { latestRead } from '../../support/calls/latest-read.ts'
import { systemEntropy } from '../../support/entropy.ts'
import type { Dependencies } from '../../support/writes/retry.ts'
import { jobRecordOf, type JobRecord } from '../runs/history.ts'
import { request, type Operation, type Requests, type RequestsZnode } from '../runs/requests.ts'
import type { JobControlOptions } from '../schedule/job-control.ts'
import { describeSchedule, readWithRecord, type StoredPlan } from './schedule-list.ts'
import { schedulePath, readSchedule, runsOf, withRequests } from './schedule-znodes.ts'

/** Starts, pauses and inspects one stored schedule, as `JobControl` does with a job. */
export class PlanControl {
  /** The path of the schedule's znode. */
  readonly path: string
  readonly #key: string
  readonly #dependencies: Dependencies

  /**
   * `path` is where `app.schedules(name)` keeps its schedules, such as `/shop/schedules/report`, and `key` selects one
   * of them. Throws `BAD_ARGUMENT` or `BAD_OPTION`.
   */
  constructor(session: Session, path: string, key: string, options: JobControlOptions = {}) {
    validatePath(path)
    checkOptions(options, ['clock', 'entropy'], 'PlanControl')
    const { clock = systemClock, entropy = systemEntropy } = options
    this.path = schedulePath(path, key)
    this.#key = key
    this.#dependencies = { session, clock, entropy }
  }

  /** See `JobControl.runNow`. Rejects with `NO_NODE` if there is no such schedule. */
  runNow(call?: Call): Promise<void> {
    return this.#request('runNow', call)
  }

  /** See `JobControl.pause`. The schedule stays paused when `Schedules.set` replaces it. */
  pause(call?: Call): Promise<void> {
    return this.#request('pause', call)
  }

  /** See `JobControl.resume`. */
  resume(call?: Call): Promise<void> {
    return this.#request('resume', call)
  }

  /** Reads the schedule with its last run. Returns `undefined` if there is none. */
  get(options?: ReadOptions): Promise<StoredPlan | undefined> {
    const { session, clock } = this.#dependencies
    return describeSchedule(session, this.path, options, clock)
  }

  /** Reads the last attempt and the schedule's history, including skipped times, newest first. */
  async history(options?: ReadOptions): Promise<readonly JobRecord[]> {
    const { session, clock } = this.#dependencies
    const found = await readWithRecord(session, this.path, latestRead(options), clock)
    return found === undefined ? [] : runsOf(found.record).flatMap((one) => jobRecordOf(one) ?? [])
  }

  #request(operation: Operation, call: Call | undefined): Promise<void> {
    const { path } = this
    const { session } = this.#dependencies
    const read: RequestsZnode['read'] = async (options) => {
      const reading = await readSchedule(session, path, options)
      if (reading === undefined) {
        const message = `there is no schedule ${show(this.#key)} at ${path}: check the key, or set the schedule`
        throw new CoordinationError('NO_NODE', message, { path })
      }
      const hasRecord =
        (await session.exists(reading.recordPath, { signal: options.signal })) !== undefined
      const write = (requests: Requests): Transaction => {
        const txn = session.txn().set(path, withRequests(reading, requests), reading.stat.version)
        // A deleted and recreated schedule could have the same version. So also check its record, the child znode that
        // describes the last run, whose path is unique.
        return hasRecord ? txn.check(reading.recordPath, -1) : txn
      }
      return { requests: reading.schedule, write }
    }
    return request(
      this.#dependencies,
      { subject: `the schedule at ${path}`, read },
      operation,
      call,
    )
  }
}
