/**
 * What any worker does for the whole queue: it frees the jobs of dead workers, and deletes finished jobs whose time
 * is up. Workers do not coordinate that. If two try at once, one meets a conflict, and finds nothing left to do.
 */
import { warn } from '@conclave/runtime'
import { expiryOf, type Job } from '../format/job-batch.ts'
import type { JobPlace } from '../format/layout.ts'
import { orphaned } from '../transitions.ts'
import type { Draft } from '../writing/draft.ts'
import type { JobIndex } from './job-index.ts'
import { idOf } from './run-job.ts'

/** After a warning, further drops are summed up for this long. */
const reportEveryMs = 60_000

/** A job that the upkeep has changed. */
export interface JobRecord {
  readonly place: JobPlace
  readonly job: Job
}

/** Returns the jobs that have failed by these crashes. */
export function freeOrphans(
  draft: Draft,
  index: JobIndex,
  isDead: (worker: string) => boolean,
): JobRecord[] {
  const failed: JobRecord[] = []
  index.forEachRunning(({ at, worker = '' }, batch) => {
    if (!isDead(worker) || !draft.hasRoomFor(0)) return
    const place = { batch, at }
    const job = draft.job(place)
    if (job?.state !== 'running' || job.worker !== worker) return
    const next = orphaned(job, draft.nowMs)
    draft.put(place, next)
    if (next?.state === 'failed') failed.push({ place, job: next })
  })
  return failed
}

/** Returns the failed jobs among those that it deletes. */
export function dropExpired(draft: Draft, index: JobIndex): JobRecord[] {
  const dropped: JobRecord[] = []
  const isExpired = (job: Job): boolean => expiryOf(job) <= draft.nowMs
  for (const { name } of index.expired(draft.nowMs)) {
    if (!draft.hasRoomFor(0)) break
    for (const job of draft.batch(name)?.jobs.filter(isExpired) ?? []) {
      const place = { batch: name, at: job.at }
      draft.put(place, undefined)
      if (job.state === 'failed') dropped.push({ place, job })
    }
  }
  return dropped
}

/** Warns of dropped failed jobs: at once, and then at most once a minute. */
export class DropReports {
  readonly #what: string
  #count = 0
  #last: JobRecord | undefined
  #reportedMs = -Infinity

  constructor(what: string) {
    this.#what = what
  }

  /** The local time at which `report` is due. */
  get nextMs(): number {
    return this.#count === 0 ? Infinity : this.#reportedMs + reportEveryMs
  }

  add(dropped: readonly JobRecord[]): void {
    this.#count += dropped.length
    this.#last = dropped.at(-1) ?? this.#last
  }

  report(localMs: number): void {
    if (this.#last === undefined) return
    const jobs = this.#count === 1 ? '1 failed job' : `${this.#count} failed jobs`
    const last = `The last was ${idOf(this.#last)}, with the error: ${this.#last.job.error?.message ?? 'none'}`
    warn(
      'CONCLAVE_JOB_DROPPED',
      `The ${this.#what} has dropped ${jobs}. Failed jobs stay for 14 days: retry or remove them sooner. ${last}`,
    )
    this.#count = 0
    this.#last = undefined
    this.#reportedMs = localMs
  }
}
