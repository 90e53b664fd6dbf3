/**
 * The state of work queues, for the dashboard, `conclave queues` and the metrics. Counting takes time in proportion to a
 * queue's backlog, so the overview only finds the queues.
 */
import type { Call, ZnodeSource } from '@conclave/core'
import { QueueLayout } from '../queue/format/layout.ts'
import { isSetUp, parseSettings, type Limits } from '../queue/format/settings.ts'
import { ErrorGroups } from '../queue/reading/error-groups.ts'
import { readGroupRules, readRulesOf } from '../queue/reading/group-rules.ts'
import { countJobs, type CountListener } from '../queue/reading/inspection.ts'
import { LargestGroups, type GroupSummary } from '../queue/reading/largest-groups.ts'
import type { JobErrorGroup, QueueCounts } from '../queue/types.ts'
import { scanned } from '../support/calls/scanned.ts'
import { codeOf } from '../support/error-codes.ts'
import { byPath, lastOf, parentOf, placeOf, type Place } from './places.ts'

/** A queue with its counts. */
export interface QueueState extends Place, QueueCounts {}

/**
 * The health of a queue:
 * - `unattended`: a job has waited for a minute, and there is no worker.
 * - `full`: it has reached 95 % of `maxBytes`, so adds fail now or soon.
 * - `failed`: it has jobs without an attempt left.
 */
export type QueueCondition = (typeof conditions)[number]

/** The worst first. */
const conditions = ['unattended', 'full', 'paused', 'failed', 'ok'] as const
const unattendedMs = 60_000
const fullShare = 0.95

/** Returns all conditions that apply, the worst first. A paused queue needs no worker. */
export function queueConditions(queue: QueueCounts): [QueueCondition, ...QueueCondition[]] {
  const { isPaused, workers, oldestWaitingMs = 0, bytes, maxBytes, failed } = queue
  const applies = {
    unattended: !isPaused && workers === 0 && oldestWaitingMs >= unattendedMs,
    full: bytes >= fullShare * maxBytes,
    paused: isPaused,
    failed: failed > 0,
    ok: false,
  }
  const [worst = 'ok', ...others] = conditions.filter((one) => applies[one])
  return [worst, ...others]
}

/** Returns the queues sorted, those in trouble first. */
export function troubledQueuesFirst<Queue extends QueueState>(queues: readonly Queue[]): Queue[] {
  const rank = (queue: QueueState): number => conditions.indexOf(queueConditions(queue)[0])
  return queues.toSorted((a, b) => rank(a) - rank(b) || byPath(a, b))
}

/** Returns true if the znode has the shape of a queue. Others, such as those of kazoo, can be in a folder `queues` too. */
export async function isQueue(source: ZnodeSource, path: string, call: Call): Promise<boolean> {
  if (lastOf(parentOf(path)) !== 'queues') return false
  const { root, usage, writers } = new QueueLayout(path)
  const stats = await Promise.all([root, usage, writers].map((one) => source.exists(one, call)))
  return !stats.includes(undefined) && stats[0]?.dataLength !== 0
}

/** Counts the queues at these paths, and returns those in trouble first. Leaves out a path that has no queue. */
export async function countQueues(
  source: ZnodeSource,
  paths: readonly string[],
  nowMs: number,
  call: Call,
): Promise<QueueState[]> {
  const queues: QueueState[] = []
  for (const path of paths) {
    const queue = await countQueue(source, path, nowMs, call)
    if (queue !== undefined) queues.push(queue)
  }
  return troubledQueuesFirst(queues)
}

/** What one scan of a queue's jobs finds. */
export interface QueueSurvey {
  readonly queue: QueueState
  readonly errors: readonly JobErrorGroup[]
  /** The 100 largest groups, and all that are paused or have their own limits, the largest first. */
  readonly groups: readonly GroupSummary[]
}

/** Counts a queue, its errors and its groups. Returns `undefined` if the path has no queue. */
export async function surveyQueue(
  source: ZnodeSource,
  path: string,
  nowMs: number,
  call: Call,
): Promise<QueueSurvey | undefined> {
  const [errors, groups] = [new ErrorGroups(nowMs), new LargestGroups(nowMs)]
  const queue = await countQueue(source, path, nowMs, call, {
    onBatch(batch) {
      errors.add(batch)
      groups.add(batch)
    },
    onRows: (rows) => groups.addRows(rows),
  })
  const settings = queue && (await readQueueSettings(source, path, call))
  if (queue === undefined || settings === undefined) return undefined
  const rules = await readGroupRules(source, new QueueLayout(path), call)
  return { queue, errors: errors.largest(), groups: groups.summaries(rules, settings.perGroup) }
}

/** Returns the stored options of the queue at `path`; `undefined` if there is none. */
export async function readQueueSettings(
  source: ZnodeSource,
  path: string,
  call: Call,
): Promise<Limits | undefined> {
  const [root] = await scanned(source, path, 'node', call)
  return isSetUp(root) ? parseSettings(root.data, path) : undefined
}

/** Returns true if a group itself is paused, whether or not its queue is. */
export async function isGroupPaused(
  source: ZnodeSource,
  path: string,
  group: string,
  call: Call,
): Promise<boolean> {
  return (await readRulesOf(source, new QueueLayout(path), group, call)).isPaused === true
}

async function countQueue(
  source: ZnodeSource,
  path: string,
  nowMs: number,
  call: Call,
  listener?: CountListener,
): Promise<QueueState | undefined> {
  try {
    if (!(await isQueue(source, path, call))) return undefined
    return { ...placeOf(path), ...(await countJobs(source, path, nowMs, call, listener)) }
  } catch (error) {
    if (codeOf(error) !== 'NO_NODE') throw error
    return undefined
  }
}

/** Returns the path of the queue that has this znode, if one does. */
export async function queuePathOf(
  source: ZnodeSource,
  znode: string,
  call: Call,
): Promise<string | undefined> {
  for (let path = znode; path.includes('/queues/'); path = parentOf(path)) {
    if (await isQueue(source, path, call)) return path
  }
  return undefined
}
