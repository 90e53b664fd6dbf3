/**
 * Appends batches to one topic, one at a time, each at most once.
 *
 * A write whose answer is lost may still be on its way, also from a session that has ended. So the writer seals the
 * segment, after which that write can no longer succeed, and then looks for the batch there.
 */
import type { Session } from '@conclave/core'
import { assert } from '@conclave/core/internal'
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import { isEnding, isOutcomeUnknown } from '../support/error-codes.ts'
import type { Gate } from '../support/gate.ts'
import { isConflict, retry, type Dependencies } from '../support/retry.ts'
import { batchIdLength, BatchReader, packBatch } from './batch.ts'
import { maxSegmentBatches, maxSegmentBytes, maxSentBytes, znodeBytes } from './limits.ts'
import {
  batchPath,
  batchPrefix,
  positionOf,
  segmentPath,
  startOf,
  withBatch,
  type Position,
} from './position.ts'
import { measureTopic, trimTopic } from './retention.ts'
import { unlessRepeatable, type Sweeper } from './sweeper.ts'
import { batchCountOf, openTopic, seal, type OpenTopic, type Retention } from './topic-znodes.ts'

/** The weight of a small write: at most 64 are on their way. */
export const minWeight = maxSentBytes / 64
/** A seal refuses the batches that others have on their way. With fewer batches between two, a slow writer could starve. */
const minSegmentBatches = 8

/** What the writers of a process share. */
export interface WriterDependencies {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly writes: Gate
  readonly sweeper: Sweeper
  readonly onError: (error: unknown, work: string) => void
}

export class BatchWriter {
  readonly #path: string
  readonly #shared: WriterDependencies
  #retention: Partial<Retention> | undefined
  /** The topic as this writer has last seen it. Its end is never after the real one. */
  #topic: OpenTopic | undefined
  #isFull = false
  /** The batch that has no answer, and the first place at which it can be. */
  #unanswered: { readonly id: string; readonly from: Position } | undefined
  #trimming: Promise<void> | undefined

  constructor(path: string, shared: WriterDependencies) {
    this.#path = path
    this.#shared = shared
  }

  /** True while it is unknown whether the last batch is in the topic. Then `findUnanswered` comes next. */
  get isInDoubt(): boolean {
    return this.#unanswered !== undefined
  }

  /** Stores this retention with the next batch. */
  retain(retention: Partial<Retention>): void {
    this.#retention = retention
  }

  /** Makes sure that there is a segment with room. */
  async prepare(session: Session): Promise<void> {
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

  /** Appends a batch after `prepare`, and returns its place. Returns `undefined` if the segment was sealed before. */
  async append(session: Session, messages: readonly Uint8Array[]): Promise<Position | undefined> {
    assert(this.#topic !== undefined, 'a writer is prepared before it appends')
    const { header, end } = this.#topic
    const id = this.#shared.entropy.id().slice(-batchIdLength)
    const data = packBatch(id, messages)
    const txn = session
      .txn()
      .check(segmentPath(this.#path, end), 0)
      .create(batchPrefix(this.#path, end), data, { sequential: true })
    this.#unanswered = { id, from: end }
    this.#topic = undefined
    this.#isFull = false
    const committed = await txn.commit().catch((error: unknown) => {
      if (!isOutcomeUnknown(error)) this.#unanswered = undefined
      if (!isConflict(error)) throw error
    })
    if (committed === undefined) return undefined
    this.#unanswered = undefined
    const created = committed.results[1]
    const at = created?.type === 'create' ? positionOf(created.path) : undefined
    assert(at !== undefined, 'a batch has the path that it was created with')
    const count = at.batch + 1
    this.#topic = { header, end: withBatch(at, count) }
    // No writer knows the sizes of the others' batches, so each takes its own for typical.
    const bytes = data.length + znodeBytes
    const isLarge = count * bytes >= Math.min(maxSegmentBytes, header.maxBytes / 8)
    this.#isFull = count >= (isLarge ? minSegmentBatches : maxSegmentBatches)
    this.#shared.sweeper.onWritten(bytes)
    return at
  }

  /**
   * Returns the place of the batch that had no answer, or `undefined` if it is not in the topic and never will be. Returns
   * `deleted` if retention has taken the segment, so that nobody can tell.
   */
  async findUnanswered(session: Session): Promise<Position | 'deleted' | undefined> {
    assert(this.#unanswered !== undefined, 'only a batch without an answer is looked for')
    const { id, from } = this.#unanswered
    const dependencies = this.#with(session)
    await seal(dependencies, this.#path, from)
    await retry(dependencies, () => session.sync())
    const segment = await session.exists(segmentPath(this.#path, from))
    let isComplete = segment !== undefined
    let found: Position | undefined
    const count = segment === undefined ? 0 : batchCountOf(segment)
    for (let batch = from.batch; batch < count && found === undefined; batch += 1) {
      const znode = await session.find(batchPath(this.#path, withBatch(from, batch)))
      if (znode === undefined) isComplete = false
      else if (new BatchReader(znode.data).id === id) found = withBatch(from, batch)
    }
    this.#unanswered = undefined
    return found ?? (isComplete ? undefined : 'deleted')
  }

  async #roll(session: Session, { header, end }: OpenTopic): Promise<void> {
    // A flood does not outrun its retention.
    await this.#trimming
    const dependencies = this.#with(session)
    const hasSealed = await seal(dependencies, this.#path, end)
    this.#isFull = false
    this.#topic = hasSealed ? { header, end: startOf(end, end.segment + 1) } : undefined
    if (hasSealed) this.#trimming = this.#trim(dependencies)
  }

  async #trim(dependencies: Dependencies): Promise<void> {
    try {
      const topic = await measureTopic(dependencies.session, this.#path)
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
