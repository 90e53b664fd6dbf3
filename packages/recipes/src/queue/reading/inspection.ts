/** Finds and counts queues, for apps and for operators' tools. It only scans, so the source can be a stopped peer's data. */
import type { Call, ReadOptions, ZnodeSource } from '@conclave/core'
import { childPath, parseSize, sumOf } from '@conclave/core/internal'
import { scanned } from '../../support/calls/scanned.ts'
import { systemClock, type Clock } from '../../support/clock.ts'
import { decodeName } from '../../support/encoding/names.ts'
import { weightOf, type JobBatch } from '../format/job-batch.ts'
import { QueueLayout } from '../format/layout.ts'
import { defaultSettings, isSetUp, parseSettings } from '../format/settings.ts'
import { dueMsOf, isRetrying, stateOf } from '../life/phase.ts'
import type { QueueCounts } from '../types.ts'
import { forEachBatch } from './batches.ts'
import { measureWindows } from './lanes.ts'

/** Returns the queues of the processes that have joined at `group`, such as `/shop`, sorted by path. */
export async function findQueues(
  source: ZnodeSource,
  group: string,
  call?: Call,
): Promise<{ name: string; group: string; path: string }[]> {
  const folder = childPath(group, 'queues')
  const [, ...roots] = await scanned(source, folder, 'children', call)
  const paths = roots.filter(isSetUp).map(({ path }) => path)
  return paths
    .sort()
    .map((path) => ({ name: decodeName(path.slice(folder.length + 1)), group, path }))
}

/** Counts the jobs of the queue at `path`, as of the leader's time `nowMs`. A queue that does not exist is empty. */
export function countJobs(
  source: ZnodeSource,
  path: string,
  nowMs: number,
  options?: ReadOptions,
  onBatch?: (batch: JobBatch) => void,
): Promise<QueueCounts> {
  return countJobsBy(systemClock, source, new QueueLayout(path), nowMs, options, onBatch)
}

/** Returns how many jobs of the queue at `path` were ever done, kept or not. It reads only the writers' receipts. */
export async function countDoneJobs(
  source: ZnodeSource,
  path: string,
  call: Call,
): Promise<number> {
  const receipts = await scanned(source, new QueueLayout(path).writers, 'children', call)
  return sumOf(receipts.map(({ data }) => parseSize(data))).expiringCount
}

/** Like `countJobs`, with the clock of an app. */
export async function countJobsBy(
  clock: Clock,
  source: ZnodeSource,
  layout: QueueLayout,
  nowMs: number,
  options: ReadOptions | undefined,
  onBatch?: (batch: JobBatch) => void,
): Promise<QueueCounts> {
  const signal = options?.signal
  const [root] = await scanned(source, layout.root, 'node', options)
  const { isPaused, maxBytes } = isSetUp(root)
    ? parseSettings(root.data, layout.root)
    : defaultSettings
  const counts = {
    waiting: 0,
    delayed: 0,
    sleeping: 0,
    awaitingSignal: 0,
    retrying: 0,
    running: 0,
    failed: 0,
    done: 0,
  }
  let [bytes, oldestMs] = [0, Infinity]
  const byGroup = new Map<string, number>()
  if (isSetUp(root)) {
    bytes = await measureWindows(source, layout, { signal })
    await forEachBatch(source, layout, { clock, signal }, (batch) => {
      onBatch?.(batch)
      bytes += batch.bytes
      for (const job of batch.jobs) {
        const state = stateOf(job, batch.createdMs, nowMs)
        bytes += weightOf(job)
        if (state !== undefined) counts[state] += 1
        if (state === 'delayed' && job.step?.type === 'sleep') counts.sleeping += 1
        if (state === 'delayed' && job.step?.type === 'waitFor') counts.awaitingSignal += 1
        if (isRetrying(job)) counts.retrying += 1
        if (state !== 'waiting') continue
        oldestMs = Math.min(oldestMs, dueMsOf(job, batch.createdMs))
        if (job.group !== undefined) byGroup.set(job.group, (byGroup.get(job.group) ?? 0) + 1)
      }
    })
  }
  const workers = (await source.exists(layout.workers, { signal }))?.numChildren ?? 0
  const oldestWaitingMs = counts.waiting === 0 ? undefined : Math.max(0, nowMs - oldestMs)
  const largestGroup = byGroup.values().reduce((most, count) => Math.max(most, count), 0)
  const groups = { waitingGroups: byGroup.size, largestGroup }
  return { ...counts, oldestWaitingMs, ...groups, isPaused, workers, bytes, maxBytes }
}
