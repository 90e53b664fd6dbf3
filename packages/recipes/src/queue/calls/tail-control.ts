/** What `clear` and `delete` do about the tail of a queue. */
import type { Call } from '@conclave/core'
import type { JobBatch, QueueJobState } from '../format/job-batch.ts'
import type { Reading } from '../reading/jobs.ts'
import type { Selection } from '../reading/selection.ts'
import { isStateOfTail, readRows } from '../reading/tail-batches.ts'
import { countTail } from '../reading/tail-counts.ts'
import type { QueueLink } from './queue-link.ts'
import { readIn } from './read-in.ts'

export interface TailSelection {
  readonly isSelected: Selection
  /** They only spare the table some rows. */
  readonly state?: QueueJobState | undefined
  readonly group?: string | undefined
}

/**
 * Yields the names of the tail's batches that have a selected job, some at a time. It begins with the newest, so that further adds
 * cannot keep it going. A batch that it misses is in memory afterwards.
 */
export async function* selectInTail(
  link: QueueLink,
  what: string,
  limits: () => Call,
  { isSelected, state, group }: TailSelection,
): AsyncGenerator<string[], void> {
  if (!isStateOfTail(state)) return
  const read = (task: (reading: Reading) => Promise<JobBatch[] | undefined>) =>
    link.state.host.sessions.reading(what, limits(), (signal) => readIn(link, signal, task))
  const selected = (batches: readonly JobBatch[], nowMs = link.state.estimatedMs): string[] =>
    batches
      .filter(({ jobs, createdMs }) => jobs.some((job) => isSelected(job, createdMs, nowMs)))
      .map(({ name }) => name)

  const arrivals = await read(async ({ session, tail, signal }) => {
    const record = await tail.readRecord(session, signal, 'linearizable')
    return record && tail.readArrivals(session, signal)
  })
  if (arrivals === undefined) return
  yield selected(arrivals)
  for (let last: JobBatch | undefined; ;) {
    const from = last && { name: last.name, isPassed: true }
    const rows = await read((reading) =>
      readRows(reading, { order: 'newest', from, group, state, nowMs: reading.nowMs }),
    )
    last = rows?.at(-1)
    if (rows === undefined || last === undefined) return
    yield selected(rows)
  }
}

export async function countJobsInTail({ session, tail, nowMs, signal }: Reading): Promise<number> {
  const { arrivals = [], rows } = (await countTail(session, tail, { nowMs, signal })) ?? {}
  const { waiting = 0, delayed = 0 } = rows?.total ?? {}
  return arrivals.reduce((sum, { jobs }) => sum + jobs.length, waiting + delayed)
}
