/** Finds and counts queues, for apps and for operators' tools. It only scans, so the source can be a stopped peer's data. */
import type { Call, ReadOptions, ReadResult, ZnodeSource } from '@conclave/core'
import { childPath, parseSize, sumOf } from '@conclave/core/internal'
import { scanned } from '../../support/calls/scanned.ts'
import { systemClock, type Clock } from '../../support/clock.ts'
import { decodeName } from '../../support/encoding/names.ts'
import { batchWeightOf, type JobBatch } from '../format/job-batch.ts'
import { QueueLayout } from '../format/layout.ts'
import {
  defaultSettings,
  isSetUp,
  hasBackpressure,
  parseSettings,
  type Settings,
} from '../format/settings.ts'
import { dueMsOf, isRetrying, stateOf } from '../life/phase.ts'
import { tailLimits } from '../tail/tail-record.ts'
import type { RowCounts } from '../tail/tail-table.ts'
import { Tail } from '../tail/tail.ts'
import type { GroupCounts, QueueCounts } from '../types.ts'
import { forEachBatch } from './batches.ts'
import { groupWeightOf } from './group-directory.ts'
import { readRulesOf } from './group-rules.ts'
import { forEachOwnBatch, type Reading } from './jobs.ts'
import { measureGroups } from './lanes.ts'
import { countTail } from './tail-counts.ts'

/** Gets what a count has found, for further statistics. */
export interface CountListener {
  readonly onBatch: (batch: JobBatch) => void
  readonly onRows: (rows: RowCounts) => void
}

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
  listener?: CountListener,
): Promise<QueueCounts> {
  const layout = new QueueLayout(path)
  // An overview must not fail for the table of one queue.
  const queue = { layout, tail: Tail.at(source, layout), mayEstimate: true }
  return countJobsBy(systemClock, source, queue, nowMs, options, listener)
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
  {
    layout,
    tail,
    mayEstimate,
  }: Pick<Reading, 'layout' | 'tail'> & { readonly mayEstimate?: boolean },
  nowMs: number,
  options: ReadOptions | undefined,
  listener?: CountListener,
): Promise<QueueCounts> {
  const signal = options?.signal
  const [root] = await scanned(source, layout.root, 'node', options)
  const settings = settingsIn(root, layout)
  const tally = new Tally(nowMs)
  if (isSetUp(root)) {
    tally.bytes = await measureGroups(source, layout, { signal })
    const add = (batch: JobBatch): void => {
      listener?.onBatch(batch)
      tally.add(batch)
      tally.bytes += batchWeightOf(batch)
    }
    const inTail =
      settings.hasTail && (await countTail(source, tail, { nowMs, mayEstimate, signal }))
    if (inTail?.rows !== undefined) {
      listener?.onRows(inTail.rows)
      tally.addRows(inTail.rows, 'bytes')
    }
    inTail?.arrivals.forEach(add)
    await forEachBatch(source, layout, { clock, signal }, (batch) => {
      if (inTail?.includes(batch) !== true) add(batch)
    })
  }
  const { bytes, ...counts } = tally.counts()
  return {
    ...counts,
    isPaused: settings.isPaused,
    workers: await countWorkers(source, layout, signal),
    bytes,
    maxBytes: capacityOf(settings),
  }
}

/** Counts the jobs of the group that a read concerns. */
export async function countGroup(reading: Reading, group: string): Promise<GroupCounts> {
  const { session, layout, tail, nowMs, signal } = reading
  const tally = new Tally(nowMs)
  const add = (batch: JobBatch): void => {
    tally.add(batch)
    tally.bytes += batch.jobs.reduce((sum, job) => sum + groupWeightOf(job), 0)
  }
  const inTail = await countTail(session, tail, { nowMs, group, signal })
  if (inTail?.rows !== undefined) tally.addRows(inTail.rows, 'groupBytes')
  inTail?.arrivals.filter(({ jobs }) => jobs[0]?.group === group).forEach(add)
  await forEachOwnBatch(reading, (batch) => {
    if (inTail?.includes(batch) !== true) add(batch)
  })
  const settings = settingsIn(await session.find(layout.root, { signal }), layout)
  const own = await readRulesOf(session, layout, group, { signal })
  const limits = own.limits ?? (settings.perGroup || {})
  return {
    ...tally.counts(),
    isPaused: own.isPaused ?? settings.isPaused,
    workers: await countWorkers(session, layout, signal),
    maxBytes: Math.min(limits.maxBytes ?? Infinity, capacityOf(settings)),
    limits,
    hasOwnLimits: own.limits !== undefined,
  }
}

/** Returns the size from which an add is refused. */
function capacityOf(settings: Settings): number {
  const { maxBytes, hasTail } = settings
  return hasTail && !hasBackpressure(settings) ? maxBytes + tailLimits.maxBytes : maxBytes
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
  /** The groups with waiting rows that are too small to be listed. */
  #unlistedGroupCount = 0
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

  /** Call this before `add`. */
  addRows({ total, groups, waitingGroups }: RowCounts, size: 'bytes' | 'groupBytes'): void {
    this.#counts.waiting += total.waiting
    this.#counts.delayed += total.delayed
    this.#oldestMs = total.oldestMs ?? Infinity
    this.bytes += total[size]
    for (const [group, { waiting }] of groups)
      if (waiting > 0) this.#waitingByGroup.set(group, waiting)
    this.#unlistedGroupCount = waitingGroups - this.#waitingByGroup.size
  }

  counts(): Omit<QueueCounts, 'isPaused' | 'workers' | 'maxBytes'> {
    const [counts, byGroup] = [this.#counts, this.#waitingByGroup]
    return {
      ...counts,
      oldestWaitingMs: counts.waiting === 0 ? undefined : Math.max(0, this.#nowMs - this.#oldestMs),
      waitingGroups: byGroup.size + this.#unlistedGroupCount,
      largestGroup: byGroup.values().reduce((most, count) => Math.max(most, count), 0),
      bytes: this.bytes,
    }
  }
}
