/**
 * Summarizes stored schedules for the overview: how many exist, and which have failed or skipped a run.
 * scheduling/stored-schedules defines their znodes.
 */
import type { Call, ReadResult, ZnodeSource } from '@conclave/core'
import { storedScheduleOf, type StoredPlan } from '../scheduling/stored-schedules/schedule-list.ts'
import { timesOf } from '../scheduling/stored-schedules/schedule-times.ts'
import {
  idleRecord,
  keyAt,
  scheduleReadingOf,
  type ScheduleReading,
  type ScheduleRecord,
} from '../scheduling/stored-schedules/schedule-znodes.ts'
import { parseRun } from '../scheduling/runs/run-record.ts'
import { recordedError, type RecordedError } from '../support/recorded-error.ts'
import type { ScheduledTimes } from '../scheduling/times/scheduled-times.ts'
import { placeOf, type Place } from './places.ts'

/** A stored schedule whose last run has failed or was interrupted, or that cannot be read. */
export interface FailedPlan {
  /** The key that it was set with. */
  readonly key: string
  /** The error of the run; `undefined` if it was interrupted. */
  readonly error: RecordedError | undefined
}

/** The stored schedules of one function of `schedules`. `listPlans` reads them at `path`. */
export interface SchedulesState extends Place {
  /** The number of schedules. */
  readonly planCount: number
  /** The number of schedules whose last run has failed or was interrupted, or that cannot be read. */
  readonly failedCount: number
  /** Up to 25 of these. */
  readonly failed: readonly FailedPlan[]
  /** The number of schedules whose last scheduled time was skipped. */
  readonly skippedCount: number
  /** The keys of up to 25 of these. */
  readonly skipped: readonly string[]
  /** The number of schedules that are paused. */
  readonly pausedCount: number
  /**
   * The earliest next run time of any schedule, in ms since 1970; `undefined` if there is none. A time in the past
   * means that no process has started that run yet.
   */
  readonly nextMs: number | undefined
}

interface Tally {
  planCount: number
  failedCount: number
  readonly failed: FailedPlan[]
  skippedCount: number
  readonly skipped: string[]
  pausedCount: number
  nextMs: number | undefined
}

/** Matches the path of a schedule, or of its child, the record of its last run. */
const schedulePath = /^((.*\/schedules\/[^/]+)\/plans\/\d+\/[^/]+)(\/[^/]+)?$/
const maxListed = 25

/**
 * Counts the schedules that a scan finds. Each schedule is buffered, without its data, until the scan reaches its run
 * record.
 */
export class FoundSchedules {
  readonly #tallies = new Map<string, Tally>()
  readonly #waiting = new Map<
    string,
    { readonly tally: Tally; readonly reading: ScheduleReading }
  >()
  /** Memoizes the next times of cron expressions. Each takes up to a millisecond, and many schedules share one. */
  readonly #nextTimes = new Map<string, number | undefined>()

  readonly #onSchedule: ((schedule: StoredPlan) => void) | undefined

  /** `onSchedule` gets each schedule that can be read, without its data. */
  constructor(onSchedule?: (schedule: StoredPlan) => void) {
    this.#onSchedule = onSchedule
  }

  /** Returns false if the znode is neither a schedule nor its record. */
  add(path: string, znode: ReadResult): boolean {
    const [, schedule, root, child] = (path.includes('/plans/') && schedulePath.exec(path)) || []
    if (schedule === undefined || root === undefined) return false
    const tally = this.#tallyOf(root)
    try {
      if (child === undefined) this.#addSchedule(tally, path, znode)
      else this.#addRecord(schedule, path, znode)
    } catch (error) {
      addFailure(tally, { key: keyAt(schedule), error: recordedError(error) })
    }
    return true
  }

  describe(): SchedulesState[] {
    return [...this.#tallies].map(([path, tally]) => ({ ...placeOf(path), ...tally }))
  }

  #addSchedule(tally: Tally, path: string, znode: ReadResult): void {
    tally.planCount += 1
    const read = scheduleReadingOf(path, znode)
    const reading = {
      ...read,
      schedule: { ...read.schedule, data: undefined, exactData: undefined },
    }
    if (znode.stat.numChildren > 0) this.#waiting.set(path, { tally, reading })
    else this.#count(tally, storedScheduleOf(path, reading, idleRecord, this.#timesOf(reading)))
  }

  #addRecord(schedule: string, path: string, { data, stat }: ReadResult): void {
    const { tally, reading } = this.#waiting.get(schedule) ?? {}
    if (tally === undefined || reading?.recordPath !== path) return
    this.#waiting.delete(schedule)
    const stored: ScheduleRecord = parseRun(data, path)
    const isInterrupted = stored.state === 'running' && stat.numChildren === 0
    const record: ScheduleRecord = isInterrupted ? { ...stored, state: 'interrupted' } : stored
    this.#count(tally, storedScheduleOf(schedule, reading, record, this.#timesOf(reading)))
  }

  #count(tally: Tally, schedule: StoredPlan): void {
    count(tally, schedule)
    this.#onSchedule?.(schedule)
  }

  #timesOf(reading: ScheduleReading): ScheduledTimes {
    const times = timesOf(reading)
    const { when, timeZone = '' } = reading.schedule
    if (typeof when !== 'string') return times
    const after = (ms: number): number | undefined => {
      const key = `${when} ${timeZone} ${String(Math.floor(ms / 1_000))}`
      if (!this.#nextTimes.has(key)) this.#nextTimes.set(key, times.after(ms))
      return this.#nextTimes.get(key)
    }
    return { after, upTo: (ms) => times.upTo(ms) }
  }

  #tallyOf(root: string): Tally {
    let tally = this.#tallies.get(root)
    if (tally === undefined) {
      const counts = { planCount: 0, failedCount: 0, skippedCount: 0, pausedCount: 0 }
      tally = { ...counts, failed: [], skipped: [], nextMs: undefined }
      this.#tallies.set(root, tally)
    }
    return tally
  }
}

/** Reads all schedules at `path`, and returns their keys by their next time. Those without one come last. */
export async function scheduleKeysByNextTime(
  source: ZnodeSource,
  path: string,
  call: Call,
): Promise<string[]> {
  const times: (readonly [key: string, nextMs: number])[] = []
  const found = new FoundSchedules(({ key, nextAt }) =>
    times.push([key, nextAt?.getTime() ?? Number.MAX_VALUE]),
  )
  for await (const znode of source.scan(path, { ...call, depth: 'subtree' }))
    found.add(znode.path, znode)
  return times.sort((a, b) => a[1] - b[1] || (a[0] < b[0] ? -1 : 1)).map(([key]) => key)
}

function count(tally: Tally, { key, lastRun, skippedAt, isPaused, nextAt }: StoredPlan): void {
  if (lastRun?.state === 'failed' || lastRun?.state === 'interrupted') {
    addFailure(tally, { key, error: lastRun.error })
  }
  if (skippedAt !== undefined) {
    tally.skippedCount += 1
    if (tally.skipped.length < maxListed) tally.skipped.push(key)
  }
  if (isPaused) tally.pausedCount += 1
  if (nextAt !== undefined) tally.nextMs = Math.min(tally.nextMs ?? Infinity, nextAt.getTime())
}

function addFailure(tally: Tally, schedule: FailedPlan): void {
  tally.failedCount += 1
  if (tally.failed.length < maxListed) tally.failed.push(schedule)
}
