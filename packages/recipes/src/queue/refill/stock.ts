/** The part of a worker's index that has the batches which have come from the tail: what each line has in memory. */
import { TransientMap } from '@conclave/core/internal'
import { jobOverheadBytes, weightOf, type Job, type JobBatch } from '../format/job-batch.ts'
import { lineOf } from '../format/lines.ts'
import { isHistory } from '../life/phase.ts'
import { idExpiryOf } from '../life/retention.ts'

export interface LineStock {
  /** The size of the jobs that may start. */
  readyBytes: number
  /** The size of all jobs but the history. */
  heldBytes: number
}

interface Entry extends LineStock {
  readonly line: string
  readonly reserveBytes: number
}

const noStock: Readonly<LineStock> = { readyBytes: 0, heldBytes: 0 }

export class Stock {
  /** What the jobs take of the reserve. Their errors and steps do not count, or the failures of one line would use it up. */
  reserveBytes = 0
  /** That of all lines. */
  readyBytes = 0
  readonly #entries = new TransientMap<string, Entry>()
  readonly #lines = new TransientMap<string, LineStock>()

  of(line: string): Readonly<LineStock> {
    return this.#lines.get(line) ?? noStock
  }

  /** Notes the current state of a batch, and those of its jobs that may start. */
  set(batch: JobBatch, ready: readonly Job[]): void {
    const { name, priority, jobs, moved } = batch
    const old = this.#entries.get(name)
    if (old !== undefined) this.#count(old, -1)
    if (jobs[0] === undefined) {
      this.#entries.delete(name)
      return
    }
    const entry = {
      line: old?.line ?? lineOf(priority, jobs[0]),
      reserveBytes: moved?.isInReserve
        ? jobs.reduce((sum, job) => sum + reserveBytesOf(job), 0)
        : 0,
      readyBytes: bytesOf(ready),
      heldBytes: bytesOf(jobs.filter((job) => !isHistory(job))),
    }
    this.#entries.set(name, entry)
    this.#count(entry, 1)
  }

  #count({ line, reserveBytes, readyBytes, heldBytes }: Entry, sign: 1 | -1): void {
    const stock = this.#lines.get(line) ?? { ...noStock }
    this.reserveBytes += sign * reserveBytes
    this.readyBytes += sign * readyBytes
    stock.readyBytes += sign * readyBytes
    stock.heldBytes += sign * heldBytes
    if (stock.readyBytes === 0 && stock.heldBytes === 0) this.#lines.delete(line)
    else this.#lines.set(line, stock)
  }
}

/** History gives way, except for the ids that it keeps. */
function reserveBytesOf(job: Job): number {
  if (!isHistory(job)) return jobOverheadBytes + job.size
  return idExpiryOf(job) === -Infinity ? 0 : jobOverheadBytes
}

function bytesOf(jobs: readonly Job[]): number {
  return jobs.reduce((sum, job) => sum + weightOf(job) + job.size, 0)
}
