/** Makes batches of the changes that wait for one table. */
import type { Call, Session } from '@conclave/core'
import { isEnding } from '../support/error-codes.ts'
import { isTransient } from '../support/retry.ts'
import type { BatchWriter, Lane } from '../support/write-queue.ts'
import { Batch, type Jobs } from './batch.ts'
import type { Change, Job } from './plan.ts'
import type { Store } from './store.ts'

const maxBatchKeys = 256
/** Refusals need no I/O, so a loop of them would keep the event loop from turning. It turns after so many. */
const maxAnswersPerTurn = 500

/** A change of the entry at `path`. */
export interface QueuedChange {
  readonly store: Store
  readonly path: string
  readonly change: Change<unknown>
}

/** Makes a change of the entry at `path`, after all earlier ones of its table. Throws `BUSY`. */
export function submit<T>(
  store: Store,
  what: string,
  path: string,
  change: Change<T>,
  options?: Call,
): Promise<T> {
  const bytes = path.length + (change.adds?.bytes ?? 0)
  const queued = { store, path, change }
  return store.host.queue.submit(store.layout.root, what, queued, bytes, options) as Promise<T>
}

export class Writer implements BatchWriter<QueuedChange, unknown> {
  #answerCount = 0

  async write(
    lane: Lane<QueuedChange, unknown>,
    session: Session,
    signal: AbortSignal,
  ): Promise<void> {
    const store = lane.waiting[0]?.item.store
    if (store === undefined) return
    if (this.#answerCount >= maxAnswersPerTurn) {
      this.#answerCount = 0
      return store.host.clock.sleep(1, signal)
    }
    const jobs: Jobs = new Map()
    for (const { item, call } of lane.waiting) {
      const ofKey = jobs.get(item.path)
      if (ofKey === undefined && jobs.size === maxBatchKeys) break
      jobs.set(item.path, (ofKey ?? new Set<Job>()).add({ change: item.change, call }))
      this.#answerCount += 1
    }
    const batch = new Batch(store, jobs, lane)
    try {
      await batch.run(session, signal)
    } catch (error) {
      if (isTransient(error) || isEnding(error) || signal.aborted || session.alive.aborted)
        throw error
      // A quota or an ACL can refuse these keys and allow others.
      lane.onAnswered()
      for (const ofKey of batch.jobs.values()) for (const { call } of ofKey) call?.fail(error)
    }
    if (batch.hasWaited) this.#answerCount = 0
  }
}
