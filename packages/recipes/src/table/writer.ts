/** Groups the queued mutations of one map or limiter into batches, and runs them. */
import type { Call, Session } from '@conclave/core'
import type { Mutation } from '@conclave/core/internal'
import { orAborted } from '../support/abort-signals.ts'
import type { Clock } from '../support/clock.ts'
import { Delegation } from '../support/writes/delegation.ts'
import { isEnding } from '../support/error-codes.ts'
import { isTransient } from '../support/writes/retry.ts'
import type { BatchWriter, Lane } from '../support/writes/write-queue.ts'
import { Batch } from './batch.ts'
import { minChunkSize } from './cursor.ts'
import { DelegatedBatches } from './delegated-batches.ts'
import { nextBatchOf, oldSizesOf } from './next-batch.ts'
import type { TableReader } from './table-reader.ts'
import type { UnsettledWrite } from './unsettled-writes.ts'

/**
 * Yield to the event loop after this many calls without I/O. Otherwise a caller that keeps retrying a refused
 * `Limiter.take` would starve it.
 */
const maxAnswersPerTurn = 500

/** A change of the entry at `path`. */
export interface QueuedMutation {
  readonly reader: TableReader
  readonly path: string
  readonly change: Mutation<unknown>
  /** Set if later reads of the key wait for it. */
  readonly unsettled: UnsettledWrite | undefined
}

/**
 * Queues a mutation of the entry at `path`, behind all earlier mutations of its table. Throws `BUSY` if the queue is
 * full.
 */
export function submit<T>(
  reader: TableReader,
  what: string,
  path: string,
  change: Mutation<T>,
  options?: Call,
  unsettled?: UnsettledWrite,
): Promise<T> {
  const { adds } = change
  const bytes = change.isRead
    ? 'free'
    : path.length + (adds ? adds.bytes + adds.storedKey.length : 0)
  const queued = { reader, path, change, unsettled }
  return reader.context.queue.submit(reader.layout.root, what, queued, bytes, options) as Promise<T>
}

export class Writer implements BatchWriter<QueuedMutation, unknown> {
  readonly #delegated: DelegatedBatches
  #answerCount = 0

  constructor(clock: Clock) {
    this.#delegated = new DelegatedBatches(new Delegation(clock))
  }

  async write(
    lane: Lane<QueuedMutation, unknown>,
    session: Session,
    signal: AbortSignal,
  ): Promise<void> {
    const reader = lane.waiting[0]?.item.reader
    if (reader === undefined) return
    if (this.#answerCount >= maxAnswersPerTurn) {
      this.#answerCount = 0
      return reader.context.clock.sleep(1, signal)
    }
    if (await this.#delegated.write(reader, lane, session, signal)) return
    if (reader.hasStaleSize && lane.waiting.length > minChunkSize)
      await orAborted(reader.measure(session), signal)
    const { chunkSize } = reader
    const measuring = oldSizesOf(session, lane.waiting, chunkSize)
    const oldSizes = measuring && (await orAborted(measuring, signal))
    const pending = nextBatchOf(lane.waiting, chunkSize, oldSizes)
    for (const ofKey of pending.values()) this.#answerCount += ofKey.size
    const batch = new Batch(reader, pending, lane)
    try {
      await batch.run(session, signal)
    } catch (error) {
      if (isTransient(error) || isEnding(error) || signal.aborted || session.alive.aborted)
        throw error
      // Fail only this batch, not the whole queue: a quota or an ACL can reject these keys and allow others.
      lane.onAnswered()
      const cause = reader.layout.redact(error)
      for (const ofKey of batch.pending.values()) for (const { call } of ofKey) call?.fail(cause)
    }
    this.#delegated.wasIdle = !batch.hasWritten
    if (batch.hasWaited) this.#answerCount = 0
  }
}
