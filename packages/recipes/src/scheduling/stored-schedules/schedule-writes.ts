/**
 * Sets and deletes stored schedules. Both operations are idempotent, and are retried until their outcome is
 * known.
 *
 * A schedule is a znode with its timing and data. Its child, the *record*, has a random name and describes the last
 * run.
 */
import type { ReadOptions } from '@conclave/core'
import { childPath, parentOf } from '@conclave/core/internal'
import { ensureZnode, isConflict, retry, type Dependencies } from '../../support/writes/retry.ts'
import { orUnknown } from '../../support/writes/unknown-outcome.ts'
import type { Requests } from '../runs/requests.ts'
import { parseRun } from '../runs/run-record.ts'
import {
  childrenOf,
  idleRecord,
  scheduleReadingOf,
  readSchedule,
  type ScheduleJson,
  type ScheduleReading,
} from './schedule-znodes.ts'

/**
 * Creates or replaces the schedule at `path`. Keeps its record and pause state. `isOwn` is true if the caller is the
 * schedule's own running callback.
 */
export function setSchedule(
  dependencies: Dependencies,
  path: string,
  given: Pick<ScheduleJson, 'when' | 'timeZone' | 'data' | 'exactData'>,
  isOwn: boolean,
  signal: AbortSignal,
): Promise<void> {
  const { session, entropy } = dependencies
  const read: ReadOptions = { read: 'linearizable', signal }
  return untilWritten(dependencies, `setting ${path}`, signal, async () => {
    const present = await readSchedule(session, path, read)
    const txn = session.txn()
    if (present === undefined) {
      const bucket = parentOf(path)
      if (!(await session.exists(bucket))) await ensureZnode(dependencies, bucket)
      const id = entropy.id()
      txn.create(path, JSON.stringify({ id, ...given }))
      txn.create(childPath(path, id), JSON.stringify(idleRecord))
    } else {
      const { schedule, stat, recordPath } = present
      const isSame = (field: keyof typeof given): boolean =>
        JSON.stringify(schedule[field]) === JSON.stringify(given[field])
      // `sinceMs` is when the timing was set. A new timing omits it, so that the `mtime` of this write applies.
      const sinceMs = isSame('when') && isSame('timeZone') ? present.sinceMs : undefined
      if (sinceMs !== undefined && isSame('data') && isSame('exactData')) return
      const { pausedMs, resumedMs, requestedMs, requestCount } = schedule
      const requests: Requests = { pausedMs, resumedMs, requestedMs, requestCount }
      const record = await session.find(recordPath)
      const ownRun = isOwn && record ? parseRun(record.data, recordPath).run : undefined
      // A new timing cancels pending retries, unless the run itself set that timing. `setBy` identifies such a run.
      const setBy = sinceMs === undefined ? ownRun : schedule.setBy
      // Also check the record's unique path: a deleted and recreated schedule could have the same version.
      if (record !== undefined) txn.check(recordPath, -1)
      const text = JSON.stringify({ id: schedule.id, sinceMs, setBy, ...given, ...requests })
      txn.set(path, text, stat.version)
    }
    await txn.commit({ signal })
  })
}

/**
 * Deletes the schedule at `path` with its record, atomically: a schedule without a record could repeat a run.
 *
 * A callback that deletes its own schedule passes `expected`: the schedule as it was when the run began, and the run's
 * ephemeral znode. If `set` has changed the schedule since then, this returns false and deletes nothing.
 */
export function deleteSchedule(
  dependencies: Dependencies,
  path: string,
  signal: AbortSignal,
  expected?: ScheduleReading & { readonly runPath: string },
): Promise<boolean> {
  const { session } = dependencies
  const contentOf = ({
    schedule: { id, when, timeZone, data, exactData },
    sinceMs,
  }: ScheduleReading): string => JSON.stringify([id, when, timeZone, data, exactData, sinceMs])
  return untilWritten(dependencies, `deleting ${path}`, signal, async () => {
    if (expected !== undefined) {
      // Usually nothing has changed since the run began, so try without a read first.
      const txn = session.txn().delete(expected.runPath).delete(expected.recordPath)
      try {
        await txn.delete(path, expected.stat.version).commit({ signal })
        return true
      } catch (error) {
        if (!isConflict(error)) throw error
      }
    }
    const znode = await session.find(path, { read: 'linearizable', signal })
    if (znode === undefined) return true
    const txn = session.txn()
    if (expected !== undefined) {
      if (contentOf(scheduleReadingOf(path, znode)) !== contentOf(expected)) return false
      txn.check(path, znode.stat.version)
      // Also check the record's unique path: a deleted and recreated schedule could have the same version.
      if (await session.exists(expected.recordPath)) txn.check(expected.recordPath, -1)
    }
    const deleteSubtree = async (one: string): Promise<void> => {
      for (const name of await childrenOf(session, one)) await deleteSubtree(childPath(one, name))
      txn.delete(one)
    }
    await deleteSubtree(path)
    await txn.commit({ signal })
    return true
  })
}

function untilWritten<T>(
  dependencies: Dependencies,
  what: string,
  signal: AbortSignal,
  write: () => Promise<T>,
): Promise<T> {
  return orUnknown(what, retry(dependencies, write, { onConflict: 'retry', signal }), signal)
}
