/** What each process of the queue's lines does, whichever system it uses: adds jobs of about 200 B, and runs them. */
import { setTimeout as sleep } from 'node:timers/promises'
import { answerRequests } from '../../../test/support/processes/ipc.ts'
import { callFor } from './call-for.ts'

export const concurrency = 32
const jobsPerCall = 1_000
/** What a payload has beside its text. */
const fieldBytes = 30

export interface Payload {
  readonly number: number
  /** By `machineMs`. */
  readonly addedMs: number
  readonly text: string
}

export interface BenchJob {
  readonly data: Payload
  readonly id?: string
  readonly delayMs?: number
  readonly group?: string
}

export interface BenchLimits {
  /** The number of jobs that run at a time in one process, and in one group. */
  readonly slots: number
  readonly maxPerGroup?: number | undefined
  /** Whether each job is that of three-steps.ts. */
  readonly hasSteps?: boolean
  /** Whether Conclave's queue has the default `maxBytes`, and so a tail. */
  readonly hasDefaultSize?: boolean
  readonly jobBytes?: number
}

export interface JobShape {
  readonly hasIds?: boolean
  /** The jobs go to the groups in turn. */
  readonly groupCount?: number
  /** Whether each job has a call of its own. */
  readonly isSingly?: boolean
}

/** One queue of either system. Finished jobs are deleted. */
export interface BenchQueue {
  add(job: BenchJob): Promise<unknown>
  addAll(jobs: readonly BenchJob[]): Promise<unknown>
  work(fn: (data: Payload) => Promise<void>): void
  counts(): Promise<unknown>
  /** Reads the first 100 delayed jobs. */
  list(): Promise<unknown>
  close(): Promise<unknown>
}

export type QueueRequest<Options = never> =
  | { readonly type: 'connect'; readonly options: Options }
  | ({ readonly type: 'open'; readonly name: string } & Partial<BenchLimits>)
  | ({ readonly type: 'fill'; readonly count: number; readonly delayMs?: number } & JobShape)
  /** Each caller waits `pauseMs` after an add. */
  | {
      readonly type: 'add'
      readonly forMs: number
      readonly callerCount: number
      readonly hasIds?: boolean
      readonly pauseMs?: number
    }
  /** Each job waits `jobMs`. */
  | { readonly type: 'work'; readonly jobMs?: number | undefined }
  | { readonly type: 'tally' | 'counts' | 'list' | 'close' }

/** What a process has done since `open`. */
export interface Tally {
  addedCount: number
  doneCount: number
  /** The numbers of the added jobs, minus those of the finished ones. */
  balance: number
  lastDoneMs: number
  /** The time from the add to the start, for the first jobs. */
  readonly waitsMs: number[]
}

/** A time that all processes of the machine share. */
export function machineMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000
}

export function serveQueue(
  connect: (options: never) => Promise<(name: string, limits: BenchLimits) => BenchQueue>,
): void {
  let open: (name: string, limits: BenchLimits) => BenchQueue
  let queue: BenchQueue
  let tally: Tally
  let text: string
  const nextJob = ({ hasIds, groupCount }: JobShape): BenchJob => {
    tally.balance += tally.addedCount += 1
    const number = tally.addedCount
    return {
      data: { number, addedMs: machineMs(), text },
      ...(hasIds && { id: `${process.pid}-${number}` }),
      ...(groupCount && { group: `tenant-${number % groupCount}` }),
    }
  }
  const fill = async (count: number, shape: JobShape, delayMs = 0): Promise<void> => {
    let left = count
    const addSingly = async (): Promise<void> => {
      while ((left -= 1) >= 0) await queue.add(nextJob(shape))
    }
    if (shape.isSingly) await Promise.all(Array.from({ length: concurrency }, addSingly))
    for (; left > 0; left -= jobsPerCall) {
      const length = Math.min(left, jobsPerCall)
      await queue.addAll(Array.from({ length }, () => ({ ...nextJob(shape), delayMs })))
    }
  }
  const perform = async (
    { number, addedMs }: Payload,
    jobMs: number | undefined,
  ): Promise<void> => {
    if (tally.waitsMs.length < 1_000) tally.waitsMs.push(machineMs() - addedMs)
    if (jobMs !== undefined) await sleep(jobMs)
    tally.doneCount += 1
    tally.balance -= number
    tally.lastDoneMs = machineMs()
  }
  answerRequests(async (request: QueueRequest): Promise<unknown> => {
    switch (request.type) {
      case 'connect':
        open = await connect(request.options)
        return 'ready'
      case 'open':
        tally = { addedCount: 0, doneCount: 0, balance: 0, lastDoneMs: 0, waitsMs: [] }
        text = 'x'.repeat((request.jobBytes ?? 200) - fieldBytes)
        queue = open(request.name, { slots: concurrency, ...request })
        return 'open'
      case 'fill':
        await fill(request.count, request, request.delayMs)
        return 'filled'
      case 'add':
        return callFor(request.forMs, request.callerCount, async () => {
          await queue.add(nextJob(request))
          if (request.pauseMs !== undefined) await sleep(request.pauseMs)
        })
      case 'work':
        queue.work((data) => perform(data, request.jobMs))
        return 'working'
      case 'tally':
        return tally
      default:
        await queue[request.type]()
        return 'done'
    }
  })
}
