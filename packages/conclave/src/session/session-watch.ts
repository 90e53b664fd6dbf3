/**
 * One watch of a session, as an async iterator. Its queue is bounded: changes that do not fit are replaced by one
 * `gap`, which tells the consumer that it has missed changes. Queuing resumes once the gap is consumed.
 *
 * Invariant W4: a change is queued here before any read can show it.
 */
import type { Change, CoordinationError, Watch } from '@conclave/core'
import { zeroZxid, type Zxid } from '@conclave/core/internal'
import type { WatchBounds } from '../options/watch-options.ts'

type Result = IteratorResult<Change, undefined>

interface Waiter {
  readonly resolve: (result: Result) => void
  readonly reject: (error: CoordinationError) => void
}

/** A queued change, in the internal format of the local or remote session. */
export interface QueuedChange {
  readonly zxid: Zxid
  readonly data?: Uint8Array | null | undefined
}

/**
 * A reader that does not take all changes must call `return`, or `detach` if they may still be taken. `next` and `detach`
 * throw a `CoordinationError` if an offloaded value cannot be read.
 */
export interface InitialChanges extends Iterator<Change, undefined> {
  detach?(): void
}

type GapReason = (Change & { readonly type: 'gap' })['reason']

/** A gap in the queue. */
class Gap {
  readonly change: Change

  constructor(reason: GapReason) {
    this.change = { type: 'gap', reason }
  }
}

const over: Result = { done: true, value: undefined }
const overflow: Change = { type: 'gap', reason: 'overflow' }

export class SessionWatch<Event extends QueuedChange> implements Watch {
  readonly #bounds: WatchBounds
  readonly #toChange: (event: Event) => Change
  readonly #onEnd: () => void
  /** Changes up to this zxid are skipped: an earlier watch has reported them. */
  readonly #since: Zxid
  /** The initial changes, such as existing znodes. They are delivered first, and do not count towards the bounds. */
  #initial: InitialChanges | undefined
  /** True while more initial changes will follow. `#requestMore` requests them. */
  #awaitsInitial = false
  #requestMore: (() => void) | undefined
  /** Queued changes, from `#head` on. */
  #queue: (Event | Gap)[] = []
  #head = 0
  /** Bytes of data in the queue. */
  #bytes = 0
  /** True if changes after the queue were dropped and no gap has reported that yet. */
  #overflowed = false
  #waiters: Waiter[] = []
  #ended = false
  /** The next `next()` rejects with this, once. */
  #error: CoordinationError | undefined

  /**
   * `toChange` converts a queued change to its public form on delivery. `onEnd` is called once, when the watch ends.
   */
  constructor(
    bounds: WatchBounds,
    toChange: (event: Event) => Change,
    onEnd: () => void,
    since: Zxid = zeroZxid,
  ) {
    this.#bounds = bounds
    this.#toChange = toChange
    this.#since = since
    this.#onEnd = onEnd
  }

  get isAwaited(): boolean {
    return this.#waiters.length > 0
  }

  /** Holds back live changes until `begin()` supplies the initial ones. */
  hold(): void {
    this.#awaitsInitial = true
  }

  /** Supplies a batch of initial changes. If `more` is given, it is called when the consumer needs the next batch. */
  begin(initial: InitialChanges, more?: () => void): void {
    if (this.#ended) return
    this.#initial = initial
    this.#awaitsInitial = more !== undefined
    this.#requestMore = more
    while (this.#waiters.length > 0) {
      const change = this.#take()
      if (change === undefined) return
      this.#waiters.shift()?.resolve({ done: false, value: change })
    }
  }

  /** Adds a change, or gives it to a waiting `next()`. */
  push(event: Event): void {
    // A lagging peer may apply changes that an earlier watch has reported.
    if (event.zxid > this.#since) this.#push(event)
  }

  /** Adds a gap, because the peer or the connection has lost changes that may belong to this watch. */
  pushGap(reason: GapReason): void {
    this.#push(new Gap(reason))
  }

  #push(event: Event | Gap): void {
    if (this.#ended) return
    const waiter = this.#awaitsInitial ? undefined : this.#waiters.shift()
    if (waiter !== undefined) {
      waiter.resolve({ done: false, value: this.#changeOf(event) })
    } else if (this.#overflowed || !this.#fits(event)) {
      this.#overflowed = true
    } else {
      this.#queue.push(event)
      this.#bytes += bytesOf(event)
    }
  }

  /** Returns true if the queue has capacity. An empty queue accepts any change. */
  #fits(event: Event | Gap): boolean {
    const waiting = this.#queue.length - this.#head
    if (waiting === 0) return true
    const { changes, bytes } = this.#bounds
    return waiting < changes && this.#bytes + bytesOf(event) <= bytes
  }

  /** Ends the watch after the queued changes. Then `next()` rejects once if `error` is given. */
  end(error?: CoordinationError): void {
    if (this.#ended) return
    // Drop the queued changes, which would be misleading without the initial ones.
    if (this.#awaitsInitial) this.#clear()
    try {
      this.#initial?.detach?.()
    } catch (unreadable) {
      return this.fail(error ?? (unreadable as CoordinationError))
    }
    this.#ended = true
    this.#error = error
    this.#onEnd()
    const waiters = this.#waiters
    this.#waiters = []
    for (const waiter of waiters) this.#settleEnded(waiter)
  }

  next(): Promise<Result> {
    const change = this.#take()
    if (change !== undefined) return Promise.resolve({ done: false, value: change })
    return new Promise((resolve, reject) => {
      const waiter = { resolve, reject }
      if (this.#ended) this.#settleEnded(waiter)
      else this.#waiters.push(waiter)
    })
  }

  /** Ends the watch and drops the queued changes. */
  return(): Promise<Result> {
    this.#clear()
    this.end()
    this.#error = undefined
    return Promise.resolve(over)
  }

  /** Drops the queued changes, and ends the watch with an error unless it has already ended. */
  fail(error: CoordinationError): void {
    this.#clear()
    this.end(error)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  #clear(): void {
    this.#initial?.return?.()
    this.#initial = undefined
    this.#awaitsInitial = false
    this.#requestMore = undefined
    this.#queue = []
    this.#head = 0
    this.#bytes = 0
    this.#overflowed = false
  }

  /** Returns the next change, if any: first the initial ones, then the queued ones, then the gap of an overflow. */
  #take(): Change | undefined {
    try {
      const first = this.#initial?.next()
      if (first?.done === false) return first.value
    } catch (unreadable) {
      this.fail(unreadable as CoordinationError)
    }
    this.#initial = undefined
    if (this.#awaitsInitial) {
      const more = this.#requestMore
      this.#requestMore = undefined
      more?.()
      return undefined
    }
    const event = this.#queue[this.#head]
    if (event === undefined) {
      if (!this.#overflowed) return undefined
      this.#overflowed = false
      return overflow
    }
    this.#head += 1
    this.#bytes -= bytesOf(event)
    // Remove taken changes in large pieces: `shift()` would move the whole queue each time.
    if (this.#head === this.#queue.length) {
      this.#queue = []
      this.#head = 0
    } else if (this.#head >= 1_024) {
      this.#queue = this.#queue.slice(this.#head)
      this.#head = 0
    }
    return this.#changeOf(event)
  }

  #changeOf(event: Event | Gap): Change {
    return event instanceof Gap ? event.change : this.#toChange(event)
  }

  #settleEnded(waiter: Waiter): void {
    const error = this.#error
    this.#error = undefined
    if (error === undefined) waiter.resolve(over)
    else waiter.reject(error)
  }
}

/** Returns a watch that has ended. Its first `next()` rejects with `error`, if given. */
export function endedWatch(error?: CoordinationError): Watch {
  const watch = new SessionWatch<never>(
    { changes: 0, bytes: 0 },
    (event) => event,
    () => undefined,
  )
  watch.end(error)
  return watch
}

function bytesOf(event: QueuedChange | Gap): number {
  return event instanceof Gap ? 0 : (event.data?.byteLength ?? 0)
}
