/**
 * Batches the writes of one kind of recipe, such as all publishes of an app. Calls for the same path form a *lane*. A
 * lane has one batch in flight at a time, and calls that arrive meanwhile form the next batch, so order is preserved.
 *
 * The recipe supplies how to write a batch, and how to find its outcome after a lost reply. The queue handles
 * backpressure, timeouts, session changes, the `outcome` of errors, and the flush at shutdown.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { orAborted, whenAborted, type Abortable } from '../abort-signals.ts'
import { isEnding, isMemoryFull, isOutcomeUnknown } from '../error-codes.ts'
import {
  CallTimeouts,
  type CallTimeoutOptions,
  type TimedCall,
  type PendingCall,
} from '../calls/call-timeouts.ts'
import type { Admission } from '../calls/admission.ts'
import { BacklogRoom } from '../calls/backlog-room.ts'
import { retry } from './retry.ts'
import { inSession, type Sessions } from '../calls/sessions.ts'
import { isInOutage, outageEnd } from '../calls/storage-outage.ts'
import { beginWrite } from '../calls/binding.ts'

/**
 * How many microtasks to yield after a batch, so that its callers can submit their next calls. Slower callers join a
 * later batch. `process.nextTick` would wait for all microtasks, but fake timers replace it.
 */
const yieldCount = 64

/** A queued call. A call that settles while queued, for example by a timeout, is never sent. */
export interface QueuedWrite<Item, Result> {
  readonly item: Item
  readonly call: PendingCall<Result>
}

/**
 * Resolves the outcome of a batch after a lost reply: either settles its calls because it was applied, or guarantees
 * that it never will be.
 */
export type FindOutcome = (session: Session) => Promise<void>

/** Keeps a call from being written yet. The later calls of its lane wait behind it, except those that go `ahead`. */
export interface Hold {
  /** Explains a timeout of these calls. */
  readonly reason: string
  /** Resolves when the call may be written. A rejection fails it. It must settle when `over` aborts. */
  readonly until: (over: Abortable) => Promise<void>
}

export type WriteOrder = 'ahead' | Hold

/** The recipe's part of the queue: writes one batch of a lane. */
export interface BatchWriter<Item, Result> {
  /**
   * Writes a prefix of `lane.waiting`, and settles those calls. The rest stay for the next batch. A non-transient error
   * fails all calls of the lane, so that none overtakes a failed call.
   */
  write(lane: Lane<Item, Result>, session: Session, signal: AbortSignal): Promise<void>
}

/** Options of a `WriteQueue`. */
export interface WriteQueueOptions<Item, Writer> extends CallTimeoutOptions {
  /** The plural name of the items, for errors, such as `messages`. */
  readonly name: string
  /** Makes the writer of a lane. */
  readonly writerOf: (path: string) => Writer
  /** Called once for each item that `submit` has accepted. */
  readonly onSettled?: (item: Item) => void
  /** Beyond these limits, calls are rejected with `BUSY`. */
  readonly maxCount?: number
  readonly maxBytes?: number
  /** Paces and limits the busy lanes, if each call can have its own. A lane takes far more memory than a call. */
  readonly admission?: Admission
}

/** Idle lanes are only a cache that saves reads. They are dropped each time this many lanes have been added. */
const maxIdleLanes = 4_096

export class WriteQueue<
  Item,
  Result,
  Writer extends BatchWriter<Item, Result> = BatchWriter<Item, Result>,
> {
  readonly timeouts: CallTimeouts
  readonly #sessions: Sessions
  readonly #options: WriteQueueOptions<Item, Writer>
  readonly #lanes = new Map<string, Lane<Item, Result, Writer>>()
  readonly #room = new BacklogRoom()
  #pruneAt = maxIdleLanes
  #count = 0
  #bytes = 0

  constructor(sessions: Sessions, options: WriteQueueOptions<Item, Writer>) {
    this.#sessions = sessions
    this.#options = options
    this.timeouts = new CallTimeouts(sessions, options)
    sessions.inBackground(options.name, (flushed) => this.#flush(flushed))
  }

  /** Returns the lane of a path. Do not keep it: an idle one can be dropped. */
  lane(path: string): Lane<Item, Result, Writer> {
    return this.#lanes.get(path) ?? this.#addLane(path)
  }

  /**
   * Adds a call to the lane of `path`. `what` prefixes its error messages, and `size` is the memory that it needs.
   * Throws `BUSY`. A `'free'` call changes nothing, and uses up no room, so the caller must bound such calls.
   */
  submit(
    path: string,
    what: string,
    item: Item,
    size: number | 'free',
    options?: TimedCall,
    order?: WriteOrder,
  ): Promise<Result> {
    const count = size === 'free' ? 0 : 1
    const bytes = size === 'free' ? 0 : size
    const { name, maxCount = Infinity, maxBytes = Infinity } = this.#options
    if (this.#count >= maxCount || this.#bytes + bytes > maxBytes) {
      const limit = this.#count >= maxCount ? `${maxCount} ${name}` : `${maxBytes} bytes`
      throw this.#busyError(path, what, limit)
    }
    if (count > 0 && !this.#room.hasRoomAfter(this.#count))
      throw this.#busyError(path, what, "that many, because the container's memory is low")
    if (this.#lanes.get(path)?.isBusy !== true) this.#options.admission?.refuseIfFull(what)
    const lane = this.lane(path)
    this.#count += count
    this.#bytes += bytes
    const pending = size === 'free' ? undefined : beginWrite(this.#sessions.pendingWrites)
    const call = this.timeouts.begin<Result>(what, 'commit', options, path, () => {
      pending?.end()
      this.#count -= count
      this.#bytes -= bytes
      this.#options.onSettled?.(item)
      lane.onSettled()
    })
    this.#sessions.bindings?.ofWrite(path)?.cancelAtLoss(call.over, (error) => call.fail(error))
    if (!call.isSettled) lane.add({ item, call }, order)
    return call.promise
  }

  /**
   * Throws `BUSY` if the container has no memory for a longer queue. Call this before a value is encoded, because the
   * copies of refused values would fill it too.
   */
  checkMemory(path: string, what: string): void {
    const roomBytes = this.#room.measure(this.#bytes)
    if (this.#bytes > roomBytes)
      throw this.#busyError(path, what, `${roomBytes} bytes, because the container's memory is low`)
  }

  #busyError(path: string, what: string, limit: string): CoordinationError {
    const message = `${what} was refused: ${this.#count} ${this.#options.name} with ${this.#bytes} bytes wait for the ensemble, and the limit is ${limit}; await some of them`
    return new CoordinationError('BUSY', message, { path })
  }

  /** At shutdown, waits for the calls that are already queued. Fails the remaining calls when `over` aborts. */
  async #flush(over: AbortSignal): Promise<void> {
    await whenAborted(this.#sessions.closing)
    const calls = [...this.#lanes.values()].flatMap(({ waiting, held }) =>
      [...waiting, ...(held ?? [])].map(({ call }) => call),
    )
    await orAborted(Promise.allSettled(calls.map(({ promise }) => promise)), over).catch(
      (error: unknown) => {
        for (const call of calls) call.fail(error)
        throw error
      },
    )
  }

  #addLane(path: string): Lane<Item, Result, Writer> {
    if (this.#lanes.size >= this.#pruneAt) {
      for (const [other, { isBusy, held }] of this.#lanes)
        if (!isBusy && held === undefined) this.#lanes.delete(other)
      this.#pruneAt = this.#lanes.size + maxIdleLanes
    }
    const writer = this.#options.writerOf(path)
    const lane = new Lane<Item, Result, Writer>(
      path,
      writer,
      this.#sessions,
      this.timeouts,
      this.#room,
      this.#options.admission,
    )
    this.#lanes.set(path, lane)
    return lane
  }
}

/** The calls for one path. */
export class Lane<
  Item,
  Result,
  Writer extends BatchWriter<Item, Result> = BatchWriter<Item, Result>,
> {
  readonly path: string
  readonly writer: Writer
  /** True while calls wait, or the outcome of a batch is unknown. */
  isBusy = false
  /** The calls that are held, or wait behind one that is; `undefined` if there are none. */
  held: Set<QueuedWrite<Item, Result>> | undefined
  readonly #sessions: Sessions
  readonly #timeouts: CallTimeouts
  readonly #room: BacklogRoom
  readonly #admission: Admission | undefined
  #writes: QueuedWrite<Item, Result>[] = []
  /** Resolves when the last of `held` has been released. */
  #released: Promise<void> | undefined
  /** How many of `#writes` are settled. */
  #settledCount = 0
  /** How many calls the current batch has settled. */
  #wokenCount = 0
  /** The batch that is in flight, or whose outcome is unknown. */
  #sent: { readonly calls: readonly PendingCall<Result>[]; readonly find: FindOutcome } | undefined
  /** Set from `wake` until the pass that it has asked for begins. */
  #wakeup: PromiseWithResolvers<void> | undefined

  constructor(
    path: string,
    writer: Writer,
    sessions: Sessions,
    timeouts: CallTimeouts,
    room: BacklogRoom,
    admission: Admission | undefined,
  ) {
    this.path = path
    this.writer = writer
    this.#sessions = sessions
    this.#timeouts = timeouts
    this.#room = room
    this.#admission = admission
  }

  /** The calls that are not settled, oldest first. Read it again after each wait. */
  get waiting(): readonly QueuedWrite<Item, Result>[] {
    if (this.#settledCount > 0) this.#dropSettled()
    return this.#writes
  }

  /**
   * Marks calls as in flight. A writer calls this right before it commits. If the reply is lost, `find` runs before the
   * next batch, possibly in a new session.
   */
  onSending(calls: readonly PendingCall<Result>[], find: FindOutcome): void {
    for (const call of calls) call.isSent = true
    this.#sent = { calls, find }
  }

  /** Marks the last batch as no longer in flight. A writer needs to call this only if it retries on its own. */
  onAnswered(): void {
    for (const call of this.#sent?.calls ?? []) call.isSent = false
    this.#sent = undefined
  }

  /** Records a refusal for lack of memory. A writer needs to call this only if it handles that error on its own. */
  onMemoryFull(): void {
    this.#room.wasMemoryFull = true
  }

  add(write: QueuedWrite<Item, Result>, order?: WriteOrder): void {
    if (order !== 'ahead' && (order ?? this.held) !== undefined) {
      this.#hold(write, order)
      return
    }
    this.#writes.push(write)
    if (!this.isBusy) void this.#writeAll()
  }

  /**
   * Runs the writer even if no call waits, for one that has work of its own. Resolves after a pass that begins after this
   * call, and rejects if that pass fails. The pass may only have learned the outcome of an earlier batch.
   */
  wake(): Promise<void> {
    const { promise } = (this.#wakeup ??= Promise.withResolvers())
    if (!this.isBusy) void this.#writeAll()
    return promise
  }

  /**
   * Counts a settled call, and compacts the queue now and then. During an outage, nothing else frees timed-out calls.
   */
  onSettled(): void {
    this.#settledCount += 1
    this.#wokenCount += 1
    if (this.#settledCount > this.#writes.length / 2) this.#dropSettled()
  }

  #hold(write: QueuedWrite<Item, Result>, hold: Hold | undefined): void {
    const { call } = write
    const held = (this.held ??= new Set()).add(write)
    const own = hold?.until(call.over).catch((error: unknown) => call.fail(error))
    call.obstacle = hold?.reason ?? held.values().next().value?.call.obstacle
    this.#released = Promise.all([this.#released, own]).then(() => {
      call.obstacle = undefined
      held.delete(write)
      if (held.size === 0) this.held = this.#released = undefined
      if (!call.isSettled) this.add(write, 'ahead')
    })
  }

  get #hasWork(): boolean {
    return this.waiting.length > 0 || this.#sent !== undefined || this.#wakeup !== undefined
  }

  async #writeAll(): Promise<void> {
    const sessions = this.#sessions
    const { clock, entropy, drained } = sessions
    let wakeup: PromiseWithResolvers<void> | undefined
    const step = (session: Session): Promise<void> =>
      retry({ session, clock, entropy }, () =>
        this.#step(session, drained.signal, wakeup !== undefined),
      )
    const write = (): Promise<void> =>
      isInOutage(sessions)
        ? outageEnd(sessions, clock, drained).then(write)
        : inSession(sessions, drained, step)
    this.isBusy = true
    do {
      this.#wokenCount = 0
      wakeup = this.#wakeup
      this.#wakeup = undefined
      try {
        await (this.#admission?.run((wait) => wait(drained), write) ?? write())
        wakeup?.resolve()
      } catch (error) {
        wakeup?.reject(error)
        for (const { call } of this.waiting) call.fail(error)
        this.#sent = undefined
        sessions.interruptions?.onFailure()
      }
      // Yield, so that the callers of this batch can submit their next calls, and share a batch again.
      if (this.#wokenCount > 1)
        for (let count = 0; count < yieldCount; count += 1) await Promise.resolve()
    } while (this.#hasWork)
    this.isBusy = false
  }

  /** Learns the outcome of the last batch if that is unknown, and otherwise writes the next one. */
  async #step(session: Session, signal: AbortSignal, isWoken: boolean): Promise<void> {
    const lost = this.#sent
    try {
      if (lost !== undefined) await lost.find(session)
      else if (isWoken || this.waiting.length > 0) await this.writer.write(this, session, signal)
      if (this.#sent !== undefined) this.#timeouts.onAnswer()
    } catch (error) {
      if (lost === undefined) {
        if (isMemoryFull(error)) this.onMemoryFull()
        if (!isOutcomeUnknown(error)) this.onAnswered()
        throw error
      }
      // The outcome is still unknown. If the session has ended, ask again in the next one; otherwise give up.
      if (isEnding(error) || session.alive.aborted) throw error
      for (const call of lost.calls) call.fail(error)
    }
    this.onAnswered()
  }

  #dropSettled(): void {
    this.#writes = this.#writes.filter(({ call }) => !call.isSettled)
    this.#settledCount = 0
  }
}
