/** The lines of `app.queue`. Each round uses a new queue in two processes, of which the second is Conclave's follower. */
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../../harness.ts'
import { anonymousMibOf } from '../../processes.ts'
import type { Unit } from '../report/rows.ts'
import { concurrency, machineMs, type QueueRequest, type Tally } from './queue-process.ts'

export interface QueueProcess<Request = QueueRequest> {
  ask<Answer>(request: Request): Promise<Answer>
}

export interface QueueSystem<Request = QueueRequest> {
  readonly about: string
  readonly processes: readonly [QueueProcess<Request>, QueueProcess<Request>]
  /** The processes that each hold all jobs. */
  readonly holderPids: readonly number[]
}

export interface QueueLine {
  readonly name: string
  readonly titles: readonly string[]
  readonly unit: Unit
  /** True if it leaves its jobs behind, so that each round needs new processes. */
  readonly leavesJobs?: boolean
  /** Returns a figure for each title. */
  readonly measure: (system: QueueSystem, forMs: number) => Promise<readonly number[]>
}

const pollMs = 25
const settleMs = 200
const both = `2 × ${concurrency}`

export function askBoth<Answer>(
  { processes }: QueueSystem,
  request: QueueRequest,
): Promise<Answer[]> {
  return Promise.all(processes.map((one) => one.ask<Answer>(request)))
}

/** Waits for the last job, or until a time of `machineMs`. Throws unless each has run once. */
async function finish(system: QueueSystem, untilMs = Infinity): Promise<readonly Tally[]> {
  for (;;) {
    const tallies = await askBoth<Tally>(system, { type: 'tally' })
    const sum = (key: 'addedCount' | 'doneCount' | 'balance'): number =>
      tallies.reduce((total, one) => total + one[key], 0)
    if (sum('doneCount') === sum('addedCount') && sum('balance') === 0) return tallies
    if (sum('doneCount') >= sum('addedCount'))
      throw new Error(`${system.about}: a job has run twice`)
    if (machineMs() >= untilMs) return tallies
    await sleep(pollMs)
  }
}

/** Returns the jobs per second, from this request to the end of the last job, or for `maxMs`. */
export async function rateOf(
  system: QueueSystem,
  request: QueueRequest,
  maxMs = Infinity,
): Promise<number[]> {
  await sleep(settleMs)
  const startMs = machineMs()
  await askBoth(system, request)
  const tallies = await finish(system, startMs + maxMs)
  const count = tallies.reduce((total, { doneCount }) => total + doneCount, 0)
  return [(1_000 * count) / (Math.max(...tallies.map(({ lastDoneMs }) => lastDoneMs)) - startMs)]
}

function draining(count: number, jobMs?: number): QueueLine['measure'] {
  return async (system) => {
    await askBoth(system, { type: 'fill', count: count / 2 })
    return rateOf(system, { type: 'work', jobMs })
  }
}

export function adding(callerCount: number, hasIds = false): QueueLine['measure'] {
  return async (system, forMs) => {
    await askBoth(system, { type: 'work' })
    return rateOf(system, { type: 'add', forMs, callerCount, hasIds })
  }
}

async function timeToStart(system: QueueSystem, forMs: number): Promise<number[]> {
  await askBoth(system, { type: 'work' })
  await sleep(settleMs)
  await system.processes[1].ask({ type: 'add', forMs, callerCount: 1, pauseMs: 50 })
  return [median((await finish(system)).flatMap(({ waitsMs }) => waitsMs))]
}

async function bytesPerJob(system: QueueSystem): Promise<number[]> {
  const [count, restMs] = [200_000, 5_000]
  await sleep(restMs)
  const before = system.holderPids.map(anonymousMibOf)
  await askBoth(system, { type: 'fill', count: count / 2 })
  await sleep(restMs)
  const growth = system.holderPids.map((pid, at) => anonymousMibOf(pid) - (before[at] ?? 0))
  return [(Math.max(...growth) * 2 ** 20) / count]
}

const backlogSizes = [50_000, 500_000]
const backlogCalls = ['counts', 'a page of 100', "a worker's start"]

/** Times each of `backlogCalls` beside each of `backlogSizes`, in one queue that grows. */
async function timesBesideBacklog(system: QueueSystem): Promise<number[]> {
  const [, follower] = system.processes
  const timed = async (task: () => Promise<unknown>): Promise<number> => {
    const startMs = machineMs()
    await task()
    return machineMs() - startMs
  }
  const start = async (): Promise<void> => {
    await follower.ask({ type: 'work' })
    while ((await follower.ask<Tally>({ type: 'tally' })).doneCount === 0) await sleep(1)
  }
  const times: number[] = []
  for (const [at, size] of backlogSizes.entries()) {
    const count = size - (backlogSizes[at - 1] ?? 0)
    await askBoth(system, { type: 'open', name: 'backlog' })
    await askBoth(system, { type: 'fill', count: count / 2, delayMs: 86_400_000 })
    await follower.ask({ type: 'fill', count: 1 })
    await sleep(2_000)
    times.push(await timed(() => follower.ask({ type: 'counts' })))
    times.push(await timed(() => follower.ask({ type: 'list' })))
    times.push(await timed(start))
    await askBoth(system, { type: 'close' })
  }
  return times
}

export const queueLines: readonly QueueLine[] = [
  {
    name: 'queue-drain',
    titles: [`a backlog of 20,000, ${both} slots`],
    unit: '/s',
    measure: draining(20_000),
  },
  {
    name: 'queue-slow',
    titles: [`4,000 jobs of 20 ms, ${both} slots`],
    unit: '/s',
    measure: draining(4_000, 20),
  },
  {
    name: 'queue-add',
    titles: [`single adds, ${both} callers`],
    unit: '/s',
    measure: adding(concurrency),
  },
  {
    name: 'queue-ids',
    titles: [`single adds with ids, ${both} callers`],
    unit: '/s',
    measure: adding(concurrency, true),
  },
  {
    name: 'queue-start',
    titles: ['from add to the start, median'],
    unit: 'ms',
    measure: timeToStart,
  },
  {
    name: 'queue-memory',
    titles: ['memory for a waiting job'],
    unit: 'B',
    leavesJobs: true,
    measure: bytesPerJob,
  },
  {
    name: 'queue-scale',
    titles: backlogSizes.flatMap((size) =>
      backlogCalls.map((call) => `${size.toLocaleString('en')} delayed jobs: ${call}`),
    ),
    unit: 'ms',
    leavesJobs: true,
    measure: timesBesideBacklog,
  },
]
