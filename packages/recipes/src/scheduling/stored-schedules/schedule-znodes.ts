/**
 * The znode layout of stored schedules, below the path of one `schedules` name:
 *
 * - `plans/<bucket>/<key>`: the schedule, as JSON, with any pause or `runNow` request.
 * - `plans/<bucket>/<key>/<id>`: the record of its last run, see run-znode.ts. The id is random and stays until the
 *   schedule is deleted. So a process that has read a deleted schedule cannot begin a run of a new one with the same key.
 * - `backlog`: the end of the last downtime, so that queued schedules are not skipped as late: see availability.ts.
 * - `offers/<member>`: the due schedules that a member (a process) leaves to others; ephemeral. See offer-board.ts.
 * - `members`, `assignment`, `owners` below `buckets`: the partitioner that spreads the buckets over the members.
 *
 * Buckets keep each list of children below ZooKeeper's limit of 1 MB for up to 300,000 schedules, even with the longest
 * keys.
 */
import { Buffer } from 'node:buffer'
import { TextDecoder } from 'node:util'
import {
  CoordinationError,
  type ReadOptions,
  type ReadResult,
  type Session,
  type Stat,
} from '@conclave/core'
import { childPath, show } from '@conclave/core/internal'
import { codeOf } from '../../support/error-codes.ts'
import { hashOfName } from '../../support/encoding/name-hash.ts'
import { decodeName, encodeName } from '../../support/encoding/names.ts'
import { allRuns } from '../runs/history.ts'
import type { Requests } from '../runs/requests.ts'
import type { StoredRun } from '../runs/run-record.ts'
import type { When } from '../times/scheduled-times.ts'

/** Part of the stored format, like `bucketOf`. */
export const bucketCount = 64
const maxKeyBytes = 200
/** Each peer keeps the records of all schedules in memory. */
export const maxHistoryBytes = 8_192

/** The times of a schedule, as JSON. */
export interface ScheduleTiming {
  readonly when: When | { readonly atMs: number }
  readonly timeZone?: string | undefined
}

/** The data of a schedule's znode. */
export interface ScheduleJson extends ScheduleTiming, Requests {
  /** The name of the child that has the record. */
  readonly id: string
  /** When the current timing was set. If missing, the znode's `mtime` applies. */
  readonly sinceMs?: number | undefined
  /**
   * The run whose callback set this timing. That run keeps its retries despite the change. Records of older
   * versions lack it.
   */
  readonly setBy?: string | undefined
  readonly data?: unknown
  /** The exact copy of `data`, if JSON changes it. See json-text.ts. */
  readonly exactData?: string | undefined
}

/** The record of a schedule's last run. */
export interface ScheduleRecord extends StoredRun {
  /** The last scheduled time that was reported as skipped. */
  readonly skippedMs?: number | undefined
  /** The records before this one, the newest first. */
  readonly history?: readonly StoredRun[] | undefined
}

/** A schedule that was read. */
export interface ScheduleReading {
  readonly schedule: ScheduleJson
  readonly stat: Stat
  /** When the current timing was set, by the leader's clock. Earlier scheduled times do not count as missed. */
  readonly sinceMs: number
  readonly recordPath: string
}

/** A schedule with its record. */
export interface ScheduleState {
  readonly reading: ScheduleReading
  readonly record: ScheduleRecord
  /** The version of the record; `undefined` if somebody has deleted it. */
  readonly version: number | undefined
}

/** The record before the first run. `state` must not be the first field, or `overview` would mistake it for a job. */
export const idleRecord: ScheduleRecord = { sinceMs: 0, state: 'idle' }

/** Returns the path of the znode above the buckets. */
export function schedulesPath(root: string): string {
  return childPath(root, 'plans')
}

/** Returns the path of a bucket. */
export function bucketPath(root: string, bucket: number): string {
  return childPath(schedulesPath(root), String(bucket))
}

/** Returns the bucket and the znode's name for a key. Throws `BAD_ARGUMENT` for an invalid key. */
export function placeOfKey(key: string): { readonly bucket: number; readonly name: string } {
  const name = encodeName(key, 'a plan')
  const bytes = Buffer.byteLength(name)
  if (bytes <= maxKeyBytes) return { bucket: bucketOf(name), name }
  const message = `the key ${show(key)} has ${String(bytes)} bytes in a path, more than ${String(maxKeyBytes)}: use a shorter one, and put the rest into data`
  throw new CoordinationError('BAD_ARGUMENT', message)
}

/** Returns the path of a schedule. Throws `BAD_ARGUMENT` for an invalid key. */
export function schedulePath(root: string, key: string): string {
  const { bucket, name } = placeOfKey(key)
  return childPath(bucketPath(root, bucket), name)
}

/** Returns the key of the schedule at a path. */
export function keyAt(path: string): string {
  return decodeName(path.slice(path.lastIndexOf('/') + 1))
}

function bucketOf(name: string): number {
  return hashOfName(name) % bucketCount
}

/** Reads a schedule; `undefined` if there is none. Throws `BAD_ARGUMENT` if something else wrote the znode. */
export async function readSchedule(
  session: Session,
  path: string,
  options?: ReadOptions,
): Promise<ScheduleReading | undefined> {
  const znode = await session.find(path, options)
  return znode && scheduleReadingOf(path, znode)
}

/** Returns the schedule in the znode at `path`. Throws like `readSchedule`. */
export function scheduleReadingOf(path: string, znode: ReadResult): ScheduleReading {
  const text = new TextDecoder().decode(znode.data)
  let schedule: Partial<ScheduleJson> | null = null
  try {
    schedule = JSON.parse(text) as Partial<ScheduleJson> | null
  } catch {
    // The check below reports it.
  }
  if (typeof schedule?.id !== 'string' || !schedule.when) {
    const message = `${path} holds ${show(text)}, which is no schedule: delete the schedule, and set it again`
    throw new CoordinationError('BAD_ARGUMENT', message, { path })
  }
  const { stat } = znode
  const sinceMs = schedule.sinceMs ?? stat.mtime
  return {
    schedule: schedule as ScheduleJson,
    stat,
    sinceMs,
    recordPath: childPath(path, schedule.id),
  }
}

/** Serializes a schedule with updated requests. Stores `sinceMs` explicitly, because the write changes the `mtime`. */
export function withRequests({ schedule, sinceMs }: ScheduleReading, requests: Requests): string {
  return JSON.stringify({ ...schedule, ...requests, sinceMs })
}

/** Returns the last run of a schedule and its history, the newest first. */
export function runsOf({ history = [], ...last }: ScheduleRecord): readonly StoredRun[] {
  return allRuns(history, last)
}

/** Reads the names of a znode's children; none if it does not exist. */
export async function childrenOf(
  session: Session,
  path: string,
  options?: ReadOptions,
): Promise<string[]> {
  try {
    return await session.children(path, options)
  } catch (error) {
    if (codeOf(error) !== 'NO_NODE') throw error
    return []
  }
}
