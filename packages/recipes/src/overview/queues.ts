/**
 * The state of work queues, for the dashboard, `conclave queues` and the metrics. Counting takes time in proportion to a
 * queue's backlog, so the overview only finds the queues.
 */
import type { Call, ZnodeSource } from '@conclave/core'
import { QueueLayout } from '../queue/format/layout.ts'
import { countJobs } from '../queue/reading/inspection.ts'
import type { QueueCounts } from '../queue/types.ts'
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

/** Returns the worst condition that applies. A paused queue needs no worker. */
export function queueCondition(queue: QueueCounts): QueueCondition {
  const { isPaused, workers, oldestWaitingMs = 0, bytes, maxBytes, failed } = queue
  if (!isPaused && workers === 0 && oldestWaitingMs >= unattendedMs) return 'unattended'
  if (bytes >= fullShare * maxBytes) return 'full'
  if (isPaused) return 'paused'
  return failed > 0 ? 'failed' : 'ok'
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
    try {
      if (!(await isQueue(source, path, call))) continue
      queues.push({ ...placeOf(path), ...(await countJobs(source, path, nowMs, call)) })
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
    }
  }
  const rank = (queue: QueueState): number => conditions.indexOf(queueCondition(queue))
  return queues.sort((a, b) => rank(a) - rank(b) || byPath(a, b))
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
