/**
 * What any worker does for the whole queue: it frees the jobs of dead workers, and deletes finished jobs whose time
 * is up. Workers do not coordinate that. If two try at once, one meets a conflict, and finds nothing left to do.
 */
import { warn } from '@conclave/runtime'
import { expiryOf, type Job } from '../format/parcel.ts'
import type { JobPlace } from '../format/layout.ts'
import { orphaned } from '../transitions.ts'
import type { Draft } from '../writing/draft.ts'
import type { ParcelIndex } from './parcel-index.ts'
import { idOf } from './run-job.ts'

/** After a warning, further drops are summed up for this long. */
const reportEveryMs = 60_000

/** A job that the upkeep has changed. */
export interface Tended {
  readonly place: JobPlace
  readonly job: Job
}

/** Returns the jobs that have failed by these deaths. */
export function freeOrphans(
  draft: Draft,
  index: ParcelIndex,
  isDead: (worker: string) => boolean,
): Tended[] {
  const failed: Tended[] = []
  index.forEachRunning(({ at, worker = '' }, parcel) => {
    if (!isDead(worker) || !draft.hasRoomFor(0)) return
    const place = { parcel, at }
    const job = draft.job(place)
    if (job?.state !== 'running' || job.worker !== worker) return
    const next = orphaned(job, draft.nowMs)
    draft.put(place, next)
    if (next?.state === 'failed') failed.push({ place, job: next })
  })
  return failed
}

/** Returns the failed jobs among those that it deletes. */
export function dropExpired(draft: Draft, index: ParcelIndex): Tended[] {
  const dropped: Tended[] = []
  const isExpired = (job: Job): boolean => expiryOf(job) <= draft.nowMs
  for (const { name } of index.expired(draft.nowMs)) {
    if (!draft.hasRoomFor(0)) break
    for (const job of draft.parcel(name)?.jobs.filter(isExpired) ?? []) {
      const place = { parcel: name, at: job.at }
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
  #last: Tended | undefined
  #reportedMs = -Infinity

  constructor(what: string) {
    this.#what = what
  }

  /** The local time at which `report` is due. */
  get nextMs(): number {
    return this.#count === 0 ? Infinity : this.#reportedMs + reportEveryMs
  }

  add(dropped: readonly Tended[]): void {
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
