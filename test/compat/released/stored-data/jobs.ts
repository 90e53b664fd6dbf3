/** Reads and compares the jobs of a queue. */
import assert from 'node:assert/strict'
import type { Queue, QueueJobState, StoredJob } from 'conclave/recipes'
import { eventually } from './sample.ts'

export function inState(queue: Queue, id: string, state: QueueJobState): Promise<StoredJob> {
  return eventually(async () => {
    const job = await queue.get(id)
    return job?.state === state ? job : undefined
  })
}

/** Returns all jobs with their data, by their ids. */
export async function jobsOf(queue: Queue): Promise<Record<string, unknown>> {
  const { jobs } = await queue.list()
  const read = jobs.map(async ({ id }) => [id, await queue.get(id)] as const)
  return Object.fromEntries(await Promise.all(read))
}

/** Compares with the result of a release, which may lack later fields. */
export function assertSameJobs(found: object, stored: object): void {
  assert.deepEqual(Object.keys(found).toSorted(), Object.keys(stored).toSorted())
  assert.partialDeepStrictEqual(found, stored)
}
