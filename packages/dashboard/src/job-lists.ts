/** Reads the jobs that the address of a queue's page asks for: a page of a list, or the job with an id. */
import type { Session } from '@conclave/core'
import {
  findJob,
  openQueue,
  type JobPage,
  type ListedJob,
  type QueueJobState,
} from '@conclave/recipes'
import type { Clock } from '@conclave/runtime'
import { PacedReading } from 'conclave/internal-host'
import { keysMeantBy } from './search-text.ts'

const pageSize = 25
const timeoutMs = 30_000
/** The number of different lists whose readings are kept. */
const maxReadings = 16

/** The parameters of the address. */
export interface ListQuery {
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

export const noJobs: JobList = { jobs: [], after: undefined, next: undefined }

export class JobLists {
  readonly #clock: Clock
  readonly #session: () => Promise<Session>
  readonly #readings = new Map<string, PacedReading<JobList>>()

  constructor(clock: Clock, session: () => Promise<Session>) {
    this.#clock = clock
    this.#session = session
  }

  /** Returns a fresh list, or after `waitMs` the last one. */
  within(path: string, query: ListQuery, waitMs: number): Promise<JobList | undefined> {
    const key = JSON.stringify([path, query])
    if (!this.#readings.has(key) && this.#readings.size >= maxReadings) this.#readings.clear()
    const start = (): PacedReading<JobList> =>
      new PacedReading(this.#clock, () => this.#read(path, query))
    return this.#readings.getOrInsertComputed(key, start).within(waitMs)
  }

  /** Makes the next reading of each list a new one. */
  expire(): void {
    for (const reading of this.#readings.values()) reading.expire()
  }

  async #read(path: string, { id, before, ...query }: ListQuery): Promise<JobList> {
    const session = await this.#session()
    const readMs = this.#clock.wallMs()
    if (id !== undefined)
      return { ...noJobs, jobs: await jobsMeantBy(session, path, id, readMs), readMs }
    const queue = await openQueue(session, path, { timeoutMs })
    const options = { ...query, limit: pageSize, timeoutMs }
    const reverse = query.order === 'newest' ? 'oldest' : 'newest'
    const after =
      before === undefined
        ? query.after
        : (await queue.list({ ...options, order: reverse, after: before })).next
    return { ...(await queue.list({ ...options, after })), after, readMs }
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
