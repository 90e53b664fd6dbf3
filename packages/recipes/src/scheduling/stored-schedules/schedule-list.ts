/**
 * Reads stored schedules with their last runs, for applications and tools. Schedules are hashed into bucket
 * znodes, so they are listed by bucket, and then by name.
 */
import type { Call, ReadOptions, Session } from '@conclave/core'
import { childPath, validatePath } from '@conclave/core/internal'
import { callKeys, checkCallOptions, integerOption } from '@conclave/runtime'
import { remainingLimits } from '../../support/calls/deadline.ts'
import { latestRead } from '../../support/calls/latest-read.ts'
import { decodeJson } from '../../support/encoding/json-text.ts'
import { systemClock, type Clock } from '../../support/clock.ts'
import { systemEntropy } from '../../support/entropy.ts'
import { jobRecordOf, type JobRecord } from '../runs/history.ts'
import { openRequestMs } from '../runs/requests.ts'
import { retryMsOf } from '../runs/run-record.ts'
import { RunZnode } from '../runs/run-znode.ts'
import { excusedMs } from '../schedule/next-step.ts'
import type { When } from '../times/scheduled-times.ts'
import { progressOf, timesOf } from './schedule-times.ts'
import {
  bucketCount,
  bucketPath,
  childrenOf,
  idleRecord,
  keyAt,
  placeOfKey,
  readSchedule,
  type ScheduleReading,
  type ScheduleRecord,
  type ScheduleState,
} from './schedule-znodes.ts'

/** A stored schedule, and its last run. */
export interface StoredPlan<Data = unknown> {
  /** The key that it was set with. */
  readonly key: string
  /** When it runs: a cron expression, an interval or a date. */
  readonly when: When | Date
  /** The time zone of its cron expression, if one was given. */
  readonly timeZone: string | undefined
  /** What its function gets. */
  readonly data: Data
  /**
   * When the next attempt, requested run or scheduled time is due. An overdue time stays here until a process runs or
   * skips it. `undefined` if there is no such time, or if the schedule is paused and no run is requested.
   */
  readonly nextAt: Date | undefined
  /** The last run, which may be in progress; `undefined` if there was none. */
  readonly lastRun: JobRecord | undefined
  /**
   * The last scheduled time that was skipped because it was too late or before the last run; `undefined` if there was a
   * run since.
   */
  readonly skippedAt: Date | undefined
  /** Whether `pause` keeps it from running. */
  readonly isPaused: boolean
  /** Whether its last run has failed or was interrupted, and another attempt follows. */
  readonly isRetrying: boolean
}

/** Which page of schedules to read. */
export interface PlanListOptions extends ReadOptions {
  /** Where to continue: `next` of the page before. Default: at the beginning. */
  readonly after?: string | undefined
  /** The maximum number of schedules, from 1 to 1,000. Default: 100. */
  readonly limit?: number | undefined
}

/** A page of schedules. The order is stable, but not alphabetical. */
export interface PlanPage<Data = unknown> {
  /** The schedules. One that is deleted meanwhile is left out, so a page before the last can have fewer than `limit`. */
  readonly plans: readonly StoredPlan<Data>[]
  /** The option `after` for the next page; `undefined` on the last one. */
  readonly next: string | undefined
}

const limitBounds = { min: 1, max: 1_000, what: 'a number of schedules' }
const batchSize = 50
/** A placeholder `Runner`: reading never starts a run. */
const reader = { id: '', clock: systemClock, entropy: systemEntropy }

/**
 * Reads a page of the schedules at `path`, such as `/shop/schedules/tenant-report` for `app.schedules('tenant-report')`
 * in `/shop`. The page is empty if there are none. Rejects with `BAD_ARGUMENT` for a znode that holds no valid
 * schedule. It takes many reads, and `timeoutMs` limits each step.
 */
export async function listPlans<Data = unknown>(
  session: Session,
  path: string,
  options: PlanListOptions = {},
): Promise<PlanPage<Data>> {
  validatePath(path)
  checkCallOptions(options, ['after', 'limit', 'read', ...callKeys])
  const { after, limit = 100, signal, timeoutMs } = options
  const call = { signal, timeoutMs }
  const first = latestRead({ ...call, read: options.read })
  integerOption(limit, 'limit', limitBounds)
  const from = after === undefined ? { bucket: 0, name: '' } : placeOfKey(after)
  let paths: string[] = []
  const pathsIn = async (bucket: number): Promise<string[]> => {
    const folder = bucketPath(path, bucket)
    // Later reads of the session are at least as fresh as the first.
    const names = (await childrenOf(session, folder, bucket === from.bucket ? first : call)).sort()
    const later = names.filter((name) => bucket > from.bucket || name > from.name)
    return later.slice(0, limit + 1).map((name) => childPath(folder, name))
  }
  // Few schedules leave most buckets empty, so each round lists twice as many as the last.
  for (
    let [next, count] = [from.bucket, 1];
    next < bucketCount && paths.length <= limit;
    count *= 2
  ) {
    const buckets = Array.from(
      { length: Math.min(count, bucketCount - next) },
      (_, at) => next + at,
    )
    paths = paths.concat(...(await Promise.all(buckets.map(pathsIn))))
    next += count
  }
  const schedules: StoredPlan<Data>[] = []
  const local = { ...call, read: 'local' } as const
  for (let at = 0; at < Math.min(limit, paths.length); at += batchSize) {
    const batch = paths.slice(at, Math.min(at + batchSize, limit))
    const found = await Promise.all(batch.map((one) => describeSchedule<Data>(session, one, local)))
    schedules.push(...found.filter((one) => one !== undefined))
  }
  return {
    plans: schedules,
    next: paths.length > limit ? keyAt(paths[limit - 1] ?? '') : undefined,
  }
}

/** Returns up to `count` keys of the schedules at `path` that contain the text, in any case. It reads no schedule. */
export async function findScheduleKeys(
  session: Session,
  path: string,
  text: string,
  count: number,
  call: Call,
): Promise<string[]> {
  const [wanted, found] = [text.toLowerCase(), [] as string[]]
  for (let bucket = 0; bucket < bucketCount; bucket += 1) {
    const folder = bucketPath(path, bucket)
    for (const name of await childrenOf(session, folder, call)) {
      const key = keyAt(childPath(folder, name))
      if (key.toLowerCase().includes(wanted)) found.push(key)
    }
  }
  // The shortest first, so that a whole key is never left out.
  return found.sort((a, b) => a.length - b.length || (a < b ? -1 : 1)).slice(0, count)
}

/** Reads the schedule at `path` with its last run; `undefined` if there is none. */
export async function describeSchedule<Data>(
  session: Session,
  path: string,
  options?: ReadOptions,
  clock?: Clock,
): Promise<StoredPlan<Data> | undefined> {
  const found = await readWithRecord(session, path, latestRead(options), clock)
  return found && storedScheduleOf<Data>(path, found.reading, found.record)
}

/** Reads the schedule at `path` with its record; `undefined` if there is none. */
export async function readWithRecord(
  session: Session,
  path: string,
  options?: ReadOptions,
  clock = systemClock,
): Promise<ScheduleState | undefined> {
  const remaining = remainingLimits(options, clock)
  const reading = await readSchedule(session, path, options)
  if (reading === undefined) return undefined
  const { stored = idleRecord, version } =
    (await new RunZnode(session, reading.recordPath, reader).read({
      read: options?.read,
      ...remaining(),
    })) ?? {}
  return { reading, record: stored, version }
}

/** Returns a schedule as applications see it. Throws if this process cannot evaluate its timing. */
export function storedScheduleOf<Data>(
  path: string,
  reading: ScheduleReading,
  record: ScheduleRecord,
  times = timesOf(reading),
): StoredPlan<Data> {
  const { when, timeZone, data, exactData, pausedMs } = reading.schedule
  const { stored, coveredMs, skippedMs } = progressOf(reading, record, times)
  const retryMs = retryMsOf(stored)
  const isPaused = pausedMs !== undefined
  // The next time follows all times that have run, were skipped, or fell into a pause.
  const afterMs = Math.max(coveredMs, skippedMs ?? -Infinity, excusedMs(times, reading.schedule))
  const dueMs = isPaused ? undefined : (retryMs ?? times.after(afterMs))
  return {
    key: keyAt(path),
    when: typeof when === 'object' && 'atMs' in when ? new Date(when.atMs) : when,
    timeZone,
    data: decodeJson(data, exactData) as Data,
    nextAt: dateOf(openRequestMs(reading.schedule, record) ?? dueMs),
    lastRun: jobRecordOf(record),
    skippedAt: dateOf(skippedMs),
    isPaused,
    isRetrying: retryMs !== undefined,
  }
}

function dateOf(ms: number | undefined): Date | undefined {
  return ms === undefined ? undefined : new Date(ms)
}
