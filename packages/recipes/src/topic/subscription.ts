/**
 * One subscriber's iterator over a topic. It holds only its position and the current batch, not a queue. A slow
 * consumer reads its backlog from the ensemble, and delays nobody.
 *
 * Messages are stored in *batches*, one znode each. All subscribers of a topic in this process share a `Tail`, which
 * watches the topic's end and caches new batches.
 */
import type { Session } from '@conclave/core'
import { listen, orAborted, type LinkedSignal } from '../support/abort-signals.ts'
import { isEnding } from '../support/error-codes.ts'
import type { Gate } from '../support/gate.ts'
import { retry } from '../support/writes/retry.ts'
import { BatchReader } from './batch.ts'
import { maxBatchBytes } from './limits.ts'
import {
  batchPath,
  isBefore,
  offsetOf,
  offsetsIn,
  withBatch,
  type Cursor,
  type Position,
} from './position.ts'
import { readOn, type GapReason, type Step } from './read-on.ts'
import type { Tail, TailDependencies } from './tail.ts'

/** The maximum number of batch reads in flight, over all subscribers of a process. */
export const maxReadCount = 16

/** What a subscriber gets. */
export type TopicEvent<T> =
  | {
      /** A message was published. */
      readonly type: 'message'
      /** The message. Each subscriber has its own copy. */
      readonly message: T
      /** What `publish` has returned for it. Pass it as `since` to resume after this message. */
      readonly offset: string
    }
  | {
      /**
       * Messages may be missing here. Reload any state derived from them. Delivery continues with the oldest retained
       * message.
       */
      readonly type: 'gap'
      /** Why they are missing. */
      readonly reason: GapReason
      /** Pass it as `since` to resume after this gap. */
      readonly offset: string
    }

/** The events of a topic, in order. Loop over it: leaving the loop ends the subscription. */
export interface Subscription<T> extends AsyncIterableIterator<TopicEvent<T>>, AsyncDisposable {
  /** The offset of the last event delivered; before the first event, the starting offset. */
  readonly offset: string
  /** Waits for the next event. */
  next(): Promise<IteratorResult<TopicEvent<T>, undefined>>
  /** Ends the subscription. */
  return(): Promise<IteratorResult<TopicEvent<T>, undefined>>
  /** Returns the subscription itself. */
  [Symbol.asyncIterator](): Subscription<T>
  /** The same as `return()`. */
  [Symbol.asyncDispose](): Promise<void>
}

/** What the subscribers of a process share. */
export interface SubscriberDependencies extends TailDependencies {
  /** Limits the batch reads in flight to `maxReadCount`. */
  readonly reads: Gate
}

type Result<T> = IteratorResult<TopicEvent<T>, undefined>

export class Subscriber<T> implements Subscription<T> {
  offset: string
  readonly #tail: Tail
  readonly #shared: SubscriberDependencies
  readonly #over: LinkedSignal
  #isOver = false
  /** The position of the next batch. */
  #at: Position
  /** How many messages of that batch to skip, because they precede `since`. */
  #skipCount: number
  #batch: { reader: BatchReader; offsetAfter: ReturnType<typeof offsetsIn> } | undefined
  #gap: TopicEvent<T> | undefined
  #prefetchCount = 1
  /** The last seen `Tail.lossCount`. If it changes, a recovery has truncated the topic, and `#at` is invalid. */
  #lossCount: number
  #filling: Promise<void> | undefined
  #hasChanged = false
  #wake: (() => void) | undefined

  /** Aborting `over` ends the subscription, and ending the subscription aborts `over`. */
  constructor(tail: Tail, from: Cursor, over: LinkedSignal, shared: SubscriberDependencies) {
    this.#tail = tail
    this.#at = from
    this.#lossCount = tail.lossCount
    this.#skipCount = from.index
    this.offset = offsetsIn(from)(from.index, false)
    this.#over = over
    this.#shared = shared
    tail.listeners.add(this.#onChange)
    listen(over, () => {
      this.#isOver = true
      this.#batch = undefined
      tail.listeners.delete(this.#onChange)
      this.#onChange()
    })
  }

  /** A view of the encoded message that `next` has just returned. It is empty once the subscription has ended. */
  get lastBytes(): Uint8Array {
    return this.#batch?.reader.lastBytes ?? new Uint8Array()
  }

  async next(): Promise<Result<T>> {
    while (!this.#isOver) {
      const value = this.#take()
      if (value !== undefined) {
        this.offset = value.offset
        return { done: false, value }
      }
      await (this.#filling ??= this.#fill().finally(() => (this.#filling = undefined)))
    }
    this.#shared.sessions.interruptions?.onEndRead(this.#over.reason)
    return { done: true, value: undefined }
  }

  return(): Promise<Result<T>> {
    this.#over.abort(undefined)
    return Promise.resolve({ done: true, value: undefined })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  #take(): TopicEvent<T> | undefined {
    const gap = this.#gap
    this.#gap = undefined
    if (gap !== undefined || this.#batch === undefined) return gap
    const { reader, offsetAfter } = this.#batch
    if (reader.isAtEnd) {
      this.#batch = undefined
      return undefined
    }
    try {
      const message = reader.read() as T
      return { type: 'message', message, offset: offsetAfter(reader.count, reader.isAtEnd) }
    } catch {
      return {
        type: 'gap',
        reason: 'unreadable',
        offset: offsetAfter(reader.count, reader.isAtEnd),
      }
    }
  }

  /** Advances by one step: loads the next batch, moves the position, or waits for a change. */
  async #fill(): Promise<void> {
    this.#hasChanged = false
    const step = await this.#nextStep()
    if (step.type === 'batch') this.#open(step.data)
    else if (step.type === 'move') {
      this.#at = step.to
      this.#skipCount = 0
      if (step.gap) this.#gap = { type: 'gap', reason: step.gap, offset: offsetOf(step.to) }
    } else await this.#waitForChange()
  }

  /** Finds the next batch in the cache, or else in the ensemble. After a truncation, jumps to the end with a gap. */
  async #nextStep(): Promise<Step> {
    const { path, session, end, lossCount } = this.#tail
    if (lossCount !== this.#lossCount && end !== undefined) {
      this.#lossCount = lossCount
      return { type: 'move', to: end, gap: 'unknown-offset' }
    }
    const at = this.#at
    const data = this.#shared.recent.get(batchPath(path, at))
    if (data !== undefined) return { type: 'batch', data }
    const isAtEnd = end?.incarnation === at.incarnation && !isBefore(at, end) && !isBefore(end, at)
    if (session === undefined || isAtEnd) return { type: 'wait' }
    try {
      return await orAborted(this.#read(session), this.#over)
    } catch (error) {
      if (this.#isOver || session.alive.aborted || isEnding(error)) return { type: 'wait' }
      this.#over.abort(error)
      throw error
    }
  }

  #read(session: Session): Promise<Step> {
    const { reads, recent } = this.#shared
    const { path, end } = this.#tail
    const count = this.#prefetchCount
    const at = { ...this.#at, index: this.#skipCount }
    return retry({ ...this.#shared, session }, () =>
      reads.pass(count, () => readOn(session, { path, end }, at, count, recent)),
    )
  }

  #open(data: Uint8Array): void {
    const reader = new BatchReader(data)
    while (reader.count < this.#skipCount && !reader.isAtEnd) reader.skip()
    this.#batch = { reader, offsetAfter: offsetsIn(this.#at) }
    this.#at = withBatch(this.#at, this.#at.batch + 1)
    this.#skipCount = 0
    this.#prefetchCount = Math.min(maxReadCount, Math.ceil((4 * maxBatchBytes) / (data.length + 1)))
  }

  async #waitForChange(): Promise<void> {
    if (!this.#hasChanged) await new Promise<void>((resolve) => (this.#wake = resolve))
  }

  readonly #onChange = (): void => {
    this.#hasChanged = true
    this.#wake?.()
    this.#wake = undefined
  }
}
