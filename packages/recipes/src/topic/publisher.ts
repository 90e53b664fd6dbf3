/**
 * Appends batches of messages to the newest segment of one topic, one at a time, each at most once.
 *
 * A write whose reply was lost may still be in flight, even from a session that has ended. To resolve it, the publisher
 * *seals* the segment (bumps its version, so that no append can succeed any more), and then searches it for the batch.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { assert, maxSmallValueBytes } from '@conclave/core/internal'
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import { isEnding, isMemoryFull } from '../support/error-codes.ts'
import type { Gate } from '../support/gate.ts'
import type { PendingCall } from '../support/calls/call-timeouts.ts'
import { isConflict, retry, type Dependencies } from '../support/writes/retry.ts'
import type { BatchWriter, Lane, QueuedWrite } from '../support/writes/write-queue.ts'
import { batchIdLength, BatchReader, packBatch, packedBytes } from './batch.ts'
import {
  maxBatchBytes,
  maxSegmentBatches,
  maxSegmentBytes,
  maxSentBytes,
  znodeBytes,
} from './limits.ts'
import {
  batchPath,
  batchPrefix,
  offsetsIn,
  positionOf,
  segmentPath,
  withBatch,
  type Position,
} from './position.ts'
import { measureTopic, trimTopic } from './retention.ts'
import { unlessRepeatable, type Sweeper } from './sweeper.ts'
import { batchCountOf, openTopic, seal, type OpenTopic, type Retention } from './topic-znodes.ts'

/** Each write counts as at least this many bytes against `maxSentBytes`, so at most 64 writes are in flight. */
export const minWeight = maxSentBytes / 64
/**
 * Sealing a segment fails other publishers' batches in flight. So a segment takes at least this many batches, however
 * large; with more frequent seals, a slow publisher could starve.
 */
const minSegmentBatches = 8
/** Messages of this size, with the header of their batch, are a value that can have room in full memory. */
const smallBatchBytes = maxSmallValueBytes - 64

/** What the writers of a process share. */
export interface WriterDependencies {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly writes: Gate
  readonly sweeper: Sweeper
  readonly onError: (error: unknown, work: string) => void
}

/** Writes the queued messages of one topic. Each call resolves with its message's offset. */
export class Publisher implements BatchWriter<Uint8Array, string> {
  readonly #path: string
  readonly #shared: WriterDependencies
  #retention: Partial<Retention> | undefined
  /** The cached state of the topic. Its end can lag behind the real end, but is never ahead. */
  #topic: OpenTopic | undefined
  /** The session that the cache is valid for. A recovery between two sessions may have lost writes. */
  #session: Session | undefined
  #isFull = false
  /** Lowered after a refusal for lack of memory, until the backlog is written. */
  #batchBytes = maxBatchBytes
  #trimming: Promise<void> | undefined

  constructor(path: string, shared: WriterDependencies) {
    this.#path = path
    this.#shared = shared
  }

  /** Stores this retention with the next batch. */
  retain(retention: Partial<Retention>): void {
    this.#retention = retention
  }

  async write(lane: Lane<Uint8Array, string>, session: Session): Promise<void> {
    await this.#prepare(session)
    const taken: QueuedWrite<Uint8Array, string>[] = []
    let bytes = 0
    for (const write of lane.waiting) {
      const more = packedBytes(write.item)
      if (taken.length > 0 && bytes + more > this.#batchBytes) break
      taken.push(write)
      bytes += more
    }
    if (taken.length === lane.waiting.length) this.#batchBytes = maxBatchBytes
    await this.#shared.writes.pass(Math.max(bytes, minWeight), async () => {
      // Some calls may have timed out while the batch waited at the gate.
      const writes = taken.filter(({ call }) => !call.isSettled)
      if (writes.length > 0) await this.#append(lane, session, writes)
    })
  }

  /** Makes sure that there is a segment with room. */
  async #prepare(session: Session): Promise<void> {
    if (session !== this.#session) this.#topic = undefined
    this.#session = session
    if (this.#topic !== undefined && this.#isFull) await this.#roll(session, this.#topic)
    const retention = this.#retention
    const header = this.#topic?.header
    const isCurrent =
      header !== undefined &&
      header.maxAgeMs === (retention?.maxAgeMs ?? header.maxAgeMs) &&
      header.maxBytes === (retention?.maxBytes ?? header.maxBytes)
    if (isCurrent) return
    this.#topic = await this.#shared.writes.pass(minWeight, () =>
      openTopic(this.#with(session), this.#path, { retention }),
    )
    this.#shared.sweeper.onOpened(this.#topic.header.maxAgeMs)
  }

  /** Appends one batch, and settles its calls. If the segment was already sealed, or smaller batches may fit, the calls stay queued. */
  async #append(
    lane: Lane<Uint8Array, string>,
    session: Session,
    writes: readonly QueuedWrite<Uint8Array, string>[],
  ): Promise<void> {
    assert(this.#topic !== undefined, 'a writer is prepared before it appends')
    const { header, end } = this.#topic
    const id = this.#shared.entropy.id().slice(-batchIdLength)
    const data = packBatch(
      id,
      writes.map(({ item }) => item),
    )
    const txn = session
      .txn()
      .check(segmentPath(this.#path, end), 0)
      .create(batchPrefix(this.#path, end), data, { sequential: true })
    const calls = writes.map(({ call }) => call)
    // If the reply is lost, the queue calls this callback, possibly in a later session.
    lane.onSending(calls, async (later) => {
      const found = await this.#find(later, id, end)
      if (found !== undefined) resolveAll(calls, found)
    })
    this.#topic = undefined
    this.#isFull = false
    const committed = await txn.commit().catch((error: unknown) => {
      if (isConflict(error)) return
      if (!isMemoryFull(error) || writes.length === 1 || data.length <= maxSmallValueBytes)
        throw error
      lane.onMemoryFull()
      this.#batchBytes = smallBatchBytes
    })
    if (committed === undefined) return
    const created = committed.results[1]
    const at = created?.type === 'create' ? positionOf(created.path) : undefined
    assert(at !== undefined, 'a batch has the path that it was created with')
    const count = at.batch + 1
    this.#topic = { header, end: withBatch(at, count) }
    // Estimate the segment's size from this batch, since the sizes of other publishers' batches are unknown.
    const bytes = data.length + znodeBytes
    const isLarge = count * bytes >= Math.min(maxSegmentBytes, header.maxBytes / 8)
    this.#isFull = count >= (isLarge ? minSegmentBatches : maxSegmentBatches)
    this.#shared.sweeper.onWritten(bytes)
    resolveAll(calls, at)
  }

  /** Resolves a lost reply. Returns the batch's position, or `undefined` if it was not written and never will be. */
  async #find(session: Session, id: string, from: Position): Promise<Position | undefined> {
    const dependencies = this.#with(session)
    await seal(dependencies, this.#path, from)
    await retry(dependencies, () => session.sync())
    const segment = await retry(dependencies, () => session.exists(segmentPath(this.#path, from)))
    let isComplete = segment !== undefined
    const count = segment === undefined ? 0 : batchCountOf(segment)
    for (let batch = from.batch; batch < count; batch += 1) {
      const at = withBatch(from, batch)
      const znode = await retry(dependencies, () => session.find(batchPath(this.#path, at)))
      if (znode === undefined) isComplete = false
      else if (new BatchReader(znode.data).id === id) return at
    }
    if (isComplete) return undefined
    const message =
      'its answer was lost, and the topic no longer has that part, so the message may be published; raise maxBytes or maxAgeMs'
    throw new CoordinationError('RESULT_LOST', message)
  }

  /** Seals the full segment, moves to the next, and applies retention in the background. */
  async #roll(session: Session, { header, end }: OpenTopic): Promise<void> {
    // Wait for the last trim, so that publishing cannot outrun retention.
    await this.#trimming
    const dependencies = this.#with(session)
    const next = await seal(dependencies, this.#path, end)
    this.#isFull = false
    this.#topic = next && { header, end: next }
    if (next !== undefined) this.#trimming = this.#trim(dependencies)
  }

  async #trim(dependencies: Dependencies): Promise<void> {
    try {
      const topic = await measureTopic(dependencies.session, this.#path)
      // The newest segment was just created, so its ctime is the current time on the ensemble's clock.
      const nowMs = topic?.segments.at(-1)?.stat.ctime
      if (topic === undefined || nowMs === undefined) return
      await trimTopic(dependencies, topic, nowMs).catch(unlessRepeatable)
    } catch (error) {
      if (!isEnding(error)) this.#shared.onError(error, `topic ${this.#path}`)
    }
  }

  #with(session: Session): Dependencies {
    return { session, clock: this.#shared.clock, entropy: this.#shared.entropy }
  }
}

function resolveAll(calls: readonly PendingCall<string>[], at: Position): void {
  const offsetAfter = offsetsIn(at)
  let count = 0
  for (const call of calls) call.resolve(offsetAfter((count += 1), count === calls.length))
}
