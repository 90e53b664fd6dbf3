/** Finds and counts queues, for apps and for operators' tools. It only scans, so the source can be a stopped peer's data. */
import type { Call, ReadOptions, ReadResult, ZnodeSource } from '@conclave/core'
import { childPath, parseSize, sumOf } from '@conclave/core/internal'
import { scanned } from '../../support/calls/scanned.ts'
import { systemClock, type Clock } from '../../support/clock.ts'
import { decodeName } from '../../support/encoding/names.ts'
import { weightOf, type JobBatch } from '../format/job-batch.ts'
import { QueueLayout } from '../format/layout.ts'
import { defaultSettings, isSetUp, parseSettings, type Settings } from '../format/settings.ts'
import { dueMsOf, isRetrying, stateOf } from '../life/phase.ts'
import type { GroupCounts, QueueCounts } from '../types.ts'
import { forEachBatch } from './batches.ts'
import { groupWeightOf } from './group-directory.ts'
import { readRulesOf } from './group-rules.ts'
import { forEachOwnBatch, type Reading } from './jobs.ts'
import { measureGroups } from './lanes.ts'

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
  const { isPaused, maxBytes } = settingsIn(root, layout)
  const tally = new Tally(nowMs)
  if (isSetUp(root)) {
    tally.bytes = await measureGroups(source, layout, { signal })
    await forEachBatch(source, layout, { clock, signal }, (batch) => {
      onBatch?.(batch)
      tally.add(batch)
      tally.bytes += batch.jobs.reduce((sum, job) => sum + weightOf(job), batch.bytes)
    })
  }
  const { bytes, ...counts } = tally.counts()
  return {
    ...counts,
    isPaused,
    workers: await countWorkers(source, layout, signal),
    bytes,
    maxBytes,
  }
}

/** Counts the jobs of the group that a read concerns. */
export async function countGroup(reading: Reading, group: string): Promise<GroupCounts> {
  const { session, layout, nowMs, signal } = reading
  const tally = new Tally(nowMs)
  await forEachOwnBatch(reading, (batch) => {
    tally.add(batch)
    tally.bytes += batch.jobs.reduce((sum, job) => sum + groupWeightOf(job), 0)
  })
  const settings = settingsIn(await session.find(layout.root, { signal }), layout)
  const own = await readRulesOf(session, layout, group, { signal })
  const limits = own.limits ?? (settings.perGroup || {})
  return {
    ...tally.counts(),
    isPaused: own.isPaused ?? settings.isPaused,
    workers: await countWorkers(session, layout, signal),
    maxBytes: Math.min(limits.maxBytes ?? Infinity, settings.maxBytes),
    limits,
    hasOwnLimits: own.limits !== undefined,
  }
}

function settingsIn(root: ReadResult | undefined, layout: QueueLayout): Settings {
  return isSetUp(root) ? parseSettings(root.data, layout.root) : defaultSettings
}

async function countWorkers(
  source: ZnodeSource,
  layout: QueueLayout,
  signal: AbortSignal | undefined,
): Promise<number> {
  return (await source.exists(layout.workers, { signal }))?.numChildren ?? 0
}

/** Counts jobs by their states. */
class Tally {
  bytes = 0
  readonly #nowMs: number
  readonly #counts = {
    waiting: 0,
    delayed: 0,
    sleeping: 0,
    awaitingSignal: 0,
    retrying: 0,
    running: 0,
    failed: 0,
    done: 0,
  }
  readonly #waitingByGroup = new Map<string, number>()
  #oldestMs = Infinity

  constructor(nowMs: number) {
    this.#nowMs = nowMs
  }

  add({ jobs, createdMs }: JobBatch): void {
    const [counts, byGroup] = [this.#counts, this.#waitingByGroup]
    for (const job of jobs) {
      const state = stateOf(job, createdMs, this.#nowMs)
      if (state !== undefined) counts[state] += 1
      if (state === 'delayed' && job.step?.type === 'sleep') counts.sleeping += 1
      if (state === 'delayed' && job.step?.type === 'waitFor') counts.awaitingSignal += 1
      if (isRetrying(job)) counts.retrying += 1
      if (state !== 'waiting') continue
      this.#oldestMs = Math.min(this.#oldestMs, dueMsOf(job, createdMs))
      if (job.group !== undefined) byGroup.set(job.group, (byGroup.get(job.group) ?? 0) + 1)
    }
  }

  counts(): Omit<QueueCounts, 'isPaused' | 'workers' | 'maxBytes'> {
    const [counts, byGroup] = [this.#counts, this.#waitingByGroup]
    return {
      ...counts,
      oldestWaitingMs: counts.waiting === 0 ? undefined : Math.max(0, this.#nowMs - this.#oldestMs),
      waitingGroups: byGroup.size,
      largestGroup: byGroup.values().reduce((most, count) => Math.max(most, count), 0),
      bytes: this.bytes,
    }
  }
}
