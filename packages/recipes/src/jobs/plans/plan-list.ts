/** Reads stored plans with their last runs, for applications and tools. */
import type { ReadOptions, Session } from '@conclave/core'
import { childPath, validatePath } from '@conclave/core/internal'
import { callKeys, checkCallOptions, integerOption } from '@conclave/runtime'
import { systemClock } from '../../support/clock.ts'
import { systemEntropy } from '../../support/entropy.ts'
import { recordOf } from '../runs/run-record.ts'
import { RunZnode } from '../runs/run-znode.ts'
import type { JobRecord } from '../schedule/job-control.ts'
import type { When } from '../schedule/scheduled-times.ts'
import { coveredMs, timesOf } from './plan-times.ts'
import {
  bucketCount,
  bucketPath,
  childrenOf,
  idleRecord,
  keyAt,
  placeOfKey,
  readPlan,
  type PlanRecord,
} from './plan-znodes.ts'

/** A plan of `schedules`, and its last run. */
export interface StoredPlan<Data = unknown> {
  /** The key that it was set with. */
  readonly key: string
  /** When it runs: a cron expression, an interval or a date. */
  readonly when: When | Date
  /** The time zone of its cron expression, if one was given. */
  readonly timeZone: string | undefined
  /** What its function gets. */
  readonly data: Data
  /** The next scheduled time. It is in the past while no process has run or skipped it; `undefined` if there is none. */
  readonly nextAt: Date | undefined
  /** The last run, which may still last; `undefined` if there was none. */
  readonly lastRun: JobRecord | undefined
  /** The last scheduled time that was skipped because it was too late; `undefined` if there was a run since. */
  readonly skippedAt: Date | undefined
}

/** Which page of plans to read. */
export interface PlanListOptions extends ReadOptions {
  /** Where to continue: `next` of the page before. Default: at the beginning. */
  readonly after?: string | undefined
  /** The maximum number of plans, from 1 to 1,000. Default: 100. */
  readonly limit?: number | undefined
}

/** A page of plans. Their order never changes, but it is not that of the alphabet. */
export interface PlanPage<Data = unknown> {
  /** The plans. One that is deleted meanwhile is left out, so a page before the last can have fewer than `limit`. */
  readonly plans: readonly StoredPlan<Data>[]
  /** The option `after` for the next page; `undefined` on the last one. */
  readonly next: string | undefined
}

const limitBounds = { min: 1, max: 1_000, what: 'a number of plans' }
const batchSize = 50
/** A reader begins no run. */
const reader = { id: '', clock: systemClock, entropy: systemEntropy }

/**
 * Reads a page of the plans at `path`, such as `/shop/schedules/tenant-report` for `app.schedules('tenant-report')` in
 * `/shop`. The page is empty if there are none. Rejects with `BAD_ARGUMENT` for a znode that holds no valid plan.
 */
export async function listPlans<Data = unknown>(
  session: Session,
  path: string,
  options: PlanListOptions = {},
): Promise<PlanPage<Data>> {
  validatePath(path)
  checkCallOptions(options, ['after', 'limit', 'read', ...callKeys])
  const { after, limit = 100, signal, timeoutMs } = options
  const read = { read: options.read, signal, timeoutMs }
  integerOption(limit, 'limit', limitBounds)
  const from = after === undefined ? { bucket: 0, name: '' } : placeOfKey(after)
  let paths: string[] = []
  for (let bucket = from.bucket; bucket < bucketCount && paths.length <= limit; bucket += 1) {
    const folder = bucketPath(path, bucket)
    const names = (await childrenOf(session, folder, read)).sort()
    const later = names.filter((name) => bucket > from.bucket || name > from.name)
    paths = paths.concat(later.slice(0, limit + 1).map((name) => childPath(folder, name)))
  }
  const plans: StoredPlan<Data>[] = []
  for (let at = 0; at < Math.min(limit, paths.length); at += batchSize) {
    const batch = paths.slice(at, Math.min(at + batchSize, limit))
    const found = await Promise.all(batch.map((one) => describePlan<Data>(session, one, read)))
    plans.push(...found.filter((one) => one !== undefined))
  }
  return { plans, next: paths.length > limit ? keyAt(paths[limit - 1] ?? '') : undefined }
}

/** Reads the plan at `path` with its last run; `undefined` if there is none. */
export async function describePlan<Data>(
  session: Session,
  path: string,
  options?: ReadOptions,
): Promise<StoredPlan<Data> | undefined> {
  const reading = await readPlan(session, path, options)
  if (reading === undefined) return undefined
  const znode = new RunZnode(session, reading.recordPath, reader)
  const record: PlanRecord = (await znode.read(options))?.stored ?? idleRecord
  const { when, timeZone, data } = reading.plan
  const { plannedMs = 0, attempt = 1, skippedMs } = record
  const lastRun = recordOf(record)
  const handledMs = Math.max(coveredMs(reading, record), skippedMs ?? -Infinity)
  return {
    key: keyAt(path),
    when: typeof when === 'object' && 'atMs' in when ? new Date(when.atMs) : when,
    timeZone,
    data: data as Data,
    nextAt: dateOf(timesOf(reading).after(handledMs)),
    lastRun: lastRun && { ...lastRun, plannedAt: new Date(plannedMs), attempt, isManual: false },
    skippedAt: dateOf(skippedMs),
  }
}

function dateOf(ms: number | undefined): Date | undefined {
  return ms === undefined ? undefined : new Date(ms)
}
