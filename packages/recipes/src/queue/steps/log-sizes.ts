/**
 * The part of a worker's index that has the step logs of all jobs, and decides which jobs may add to theirs. Only a job that ends
 * makes room, so some must go on however full the queue is.
 */
import { TransientMap } from '@conclave/core/internal'
import type { JobBatch, JobRecord } from '../format/job-batch.ts'
import { logWeightOf, savedCountOf } from '../format/step-log.ts'
import { isFinished } from '../life/phase.ts'

/** So many of the oldest workflows always go on. Children are counted apart at each depth, because their parents wait for them. */
const oldestCount = 8

interface Size {
  readonly batch: JobBatch
  readonly bytes: number
  readonly count: number
}

export class LogSizes {
  /** As `maxBytes` counts them. */
  bytes = 0
  #count = 0
  readonly #ofBatch = new TransientMap<string, Size>()

  /** Notes the current state of a batch. */
  set(batch: JobBatch): void {
    let [bytes, count] = [0, 0]
    for (const { log } of batch.jobs) {
      bytes += logWeightOf(log)
      count += Number(log !== undefined)
    }
    if (count + this.#count === 0) return
    const old = this.#ofBatch.get(batch.name)
    this.bytes += bytes - (old?.bytes ?? 0)
    this.#count += count - (old?.count ?? 0)
    if (count === 0) this.#ofBatch.delete(batch.name)
    else this.#ofBatch.set(batch.name, { batch, bytes, count })
  }

  /** Beyond `maxBytes`, no workflow begins. Up to twice that, children go on, and the jobs whose end would free the most. */
  admits(record: JobRecord, maxBytes: number): boolean {
    if (this.bytes <= maxBytes) return true
    const { log, parent } = record.job
    if (parent === undefined && savedCountOf(log) === 0) return false
    const isLarge = logWeightOf(log) * this.#count >= this.bytes
    return (
      (this.bytes <= 2 * maxBytes && (isLarge || parent !== undefined)) || this.isOldest(record)
    )
  }

  /** Returns true for one of the oldest workflows. A job that has saved nothing comes after all that have. */
  isOldest({ job: own, place }: JobRecord): boolean {
    const isNew = savedCountOf(own.log) === 0
    let olderCount = 0
    for (const { batch } of this.#ofBatch.values()) {
      for (const job of batch.jobs) {
        const isOlder =
          isNew || (batch.name === place.batch ? job.at < place.at : batch.name < place.batch)
        if (!isOlder || job.parent?.depth !== own.parent?.depth) continue
        if (savedCountOf(job.log) > 0 && !isFinished(job) && (olderCount += 1) === oldestCount)
          return false
      }
    }
    return true
  }
}
