/** The part of a worker's index that sums up the step logs of all jobs. */
import { TransientMap } from '@conclave/core/internal'
import type { JobBatch } from '../format/job-batch.ts'
import { logWeightOf } from '../format/step-log.ts'

export class LogSizes {
  /** As `maxBytes` counts them. */
  bytes = 0
  readonly #ofBatch = new TransientMap<string, number>()

  /** Notes the current state of a batch. */
  set({ name, jobs }: JobBatch): void {
    let bytes = 0
    for (const { log } of jobs) bytes += logWeightOf(log)
    if (bytes + this.bytes === 0) return
    this.bytes += bytes - (this.#ofBatch.get(name) ?? 0)
    if (bytes === 0) this.#ofBatch.delete(name)
    else this.#ofBatch.set(name, bytes)
  }
}
