/** Reads what the address of a queue's page asks for beyond the survey: a page of jobs, the counts of a group, or a workflow. */
import type { Session } from '@conclave/core'
import {
  findJob,
  findWorkflow,
  isGroupPaused,
  openQueue,
  type GroupCounts,
  type JobErrorGroup,
  type JobPage,
  type ListedJob,
  type QueueControl,
  type QueueCounts,
  type QueueJobState,
  type Workflow,
} from '@conclave/recipes'
import type { Clock } from '@conclave/runtime'
import { PacedReading } from 'conclave/internal-host'
import { keysMeantBy } from './search-text.ts'

const pageSize = 25
const call = { timeoutMs: 30_000 }
/** The number of different readings that are kept. */
const maxReadings = 32
/** After this time, a page comes with its last reading or without one. Its script fetches the rest. */
export const waitMs = 1_000

/** The parameters of the address. */
export interface ListQuery {
  readonly group: string | undefined
  readonly state: QueueJobState | undefined
  readonly error: string | undefined
  readonly order: 'oldest' | 'newest'
  readonly after: string | undefined
  /** Asks for the page that precedes the one with this `after`. */
  readonly before: string | undefined
  /** Asks for one job instead of a list. */
  readonly id: string | undefined
}

export interface JobList extends JobPage {
  /** `undefined` on the first page. */
  readonly after: string | undefined
  /** When the reading began, in ms since 1970. */
  readonly readMs?: number
}

/** The jobs of a queue, or of one group. */
export interface CountedJobs extends QueueCounts {
  readonly errors: readonly JobErrorGroup[]
  readonly readMs: number
}

export interface CountedGroup extends CountedJobs, GroupCounts {
  /** `isPaused` is also true if only the queue is. */
  readonly hasOwnPause: boolean
}

export interface FoundWorkflow {
  readonly workflow: Workflow | undefined
  readonly readMs: number
}

export const noJobs: JobList = { jobs: [], after: undefined, next: undefined }

/** Each method returns a fresh reading, or after `waitMs` the last one. */
export class QueueReadings {
  readonly #clock: Clock
  readonly #session: () => Promise<Session>
  readonly #readings = new Map<string, PacedReading<unknown>>()
  /** By their paths. An opened queue has the index of its groups, which is too costly to build for each request. */
  readonly #opened = new WeakMap<Session, Map<string, QueueControl>>()

  constructor(clock: Clock, session: () => Promise<Session>) {
    this.#clock = clock
    this.#session = session
  }

  list(path: string, { id, before, group, ...query }: ListQuery): Promise<JobList | undefined> {
    return this.#paced(['list', path, id, before, group, query], async (session, readMs) => {
      if (id !== undefined)
        return { ...noJobs, jobs: await jobsMeantBy(session, path, id, readMs), readMs }
      const queue = await this.#open(session, path)
      const options = { ...query, ...(group !== undefined && { group }), limit: pageSize, ...call }
      const reverse = query.order === 'newest' ? 'oldest' : 'newest'
      const after =
        before === undefined
          ? query.after
          : (await queue.list({ ...options, order: reverse, after: before })).next
      return { ...(await queue.list({ ...options, after })), after, readMs }
    })
  }

  group(path: string, group: string): Promise<CountedGroup | undefined> {
    return this.#paced(['group', path, group], async (session, readMs) => {
      const queue = await this.#open(session, path)
      const counts = await queue.counts({ ...call, group })
      const hasErrors = counts.failed + counts.retrying > 0
      const errors = hasErrors ? await queue.errors({ ...call, group }) : []
      const hasOwnPause = await isGroupPaused(session, path, group, call)
      return { ...counts, errors, hasOwnPause, readMs }
    })
  }

  workflow(path: string, id: string): Promise<FoundWorkflow | undefined> {
    return this.#paced(['workflow', path, id], async (session, readMs) => ({
      workflow: await findWorkflow(session, { path, id, nowMs: readMs }, call),
      readMs,
    }))
  }

  /** Makes each next reading a new one. */
  expire(): void {
    for (const reading of this.#readings.values()) reading.expire()
  }

  /** Equal `subjects` share one reading. */
  #paced<T>(
    subjects: readonly unknown[],
    read: (session: Session, readMs: number) => Promise<T>,
  ): Promise<T | undefined> {
    const [key, clock] = [JSON.stringify(subjects), this.#clock]
    if (!this.#readings.has(key) && this.#readings.size >= maxReadings) this.#readings.clear()
    const start = (): PacedReading<unknown> =>
      new PacedReading(clock, async () => read(await this.#session(), clock.wallMs()))
    return this.#readings.getOrInsertComputed(key, start).within(waitMs) as Promise<T | undefined>
  }

  async #open(session: Session, path: string): Promise<QueueControl> {
    const opened = this.#opened.getOrInsertComputed(session, () => new Map())
    return opened.get(path) ?? opened.getOrInsert(path, await openQueue(session, path, call))
  }
}

/** Returns the jobs whose id is the text of a search. */
export async function jobsMeantBy(
  session: Session,
  path: string,
  text: string,
  nowMs: number,
): Promise<ListedJob[]> {
  const found = keysMeantBy(text).map((id) =>
    findJob(session, { path, id, nowMs }, { timeoutMs: 5_000 }),
  )
  return (await Promise.all(found)).filter((job) => job !== undefined)
}
