/**
 * The life cycle of one *contender*, an ephemeral sequential znode in a lock's queue: enter, wait, own, leave.
 *
 * - A waiter watches one predecessor, so a release wakes one contender (no thundering herd).
 * - A contender identifies its own znode by czxid and session, never by name alone.
 * - Ownership starts only after the session has seen the previous owner's release, and so all earlier writes.
 * - A cancelled contender never stays in the queue: its deletion is retried until it succeeds or the session ends.
 *
 * The waiters of one session also line up in memory (`LocalQueue`), and only the first of them reads the queue.
 * `certain` is always a signal from `session.certain()`, which aborts when the session's lease lapses.
 */
import type { Stat } from '@conclave/core'
import { orAborted, type Abortable } from '../support/abort-signals.ts'
import { caughtUp } from '../support/ownership/copies.ts'
import { codeOf, isOutcomeUnknown } from '../support/error-codes.ts'
import { certainty, endWatch, Ownership } from '../support/ownership/ownership.ts'
import { BlockerWatch, type FindBlocker } from './blocker.ts'
import { enter, leave, type Entered } from './contender-writes.ts'
import type { ContenderKind } from './layout.ts'
import type { Listing } from './listing.ts'
import { LocalQueue } from './local-queue.ts'
import type { Contender, ContenderQueue, QueuedName } from './queue.ts'
import type { Acquisition, QueueEntry } from './queue-entry.ts'

/** One check of the queue. */
interface QueueCheck {
  readonly certain: AbortSignal
  /** The contenders before this one, and its own znode. */
  readonly reads: Promise<readonly [readonly QueuedName[] | undefined, Stat | undefined]>
}

export class LockNode implements QueueEntry {
  readonly queue: ContenderQueue
  /** True once `leave` has found that somebody else had deleted the znode. */
  wasDeleted = false
  readonly #local: LocalQueue
  readonly #entered: Promise<Entered>
  /** `certain()` from before the create. If it has not aborted, the queue's creator owns the lock without any read. */
  #certainSinceEntry: AbortSignal | undefined
  /** The list of contenders that the last check used. */
  #listing: Listing | undefined
  #leaving: Promise<void> | undefined
  /** Set once `own` has seen its znode. */
  #znode: Entered | undefined
  /** True once the contender has missed the uncontended fast path. */
  #hasWaited = false

  /** Enters the queue. The methods wait until the znode exists. End with `leave`. */
  constructor(queue: ContenderQueue, kind: ContenderKind, id: string) {
    this.queue = queue
    this.#local = LocalQueue.of(queue)
    this.#local.hold()
    this.#certainSinceEntry = queue.session.certain()
    this.#entered = enter(queue, this.#local, kind, id)
  }

  get hasEntered(): boolean {
    return this.#znode !== undefined
  }

  /**
   * Waits for the turn of this contender, then begins its ownership. Returns `gone` if its znode no longer exists,
   * because somebody deleted it: then enter the queue again. Rejects with the reason of the signal if that aborts.
   * `onEntered` runs before the wait, unless this contender has created the queue.
   */
  async own(
    acquisition: Acquisition,
    signal: Abortable,
    onEntered?: () => Promise<void>,
  ): Promise<Ownership | 'busy' | 'gone'> {
    const entered = await orAborted(this.#entered, signal)
    this.#znode = entered
    const certain = this.#certainSinceEntry
    this.#certainSinceEntry = undefined
    if (entered.isFirst && certain !== undefined) await this.#catchUp(certain, signal)
    if (entered.isFirst && certain?.aborted === false) {
      const ownership = new Ownership(certain, entered.path, entered.stat)
      void ownership.endWhenDeleted(this.queue.session, this.queue.path)
      return ownership
    }
    this.#hasWaited = true
    acquisition.onQueued?.()
    // Join the local queue before `onEntered`, whose reads can finish out of order. An out-of-order waiter must list
    // the queue itself.
    const place = acquisition.waits ? this.#local.lineUp(entered.stat.czxid) : undefined
    try {
      if (onEntered !== undefined && !entered.isFirst) await orAborted(onEntered(), signal)
      if (place !== undefined) await orAborted(place.reached, signal)
      // If another contender of this session is listing the queue, wait and reuse its result.
      while (this.#local.listed !== undefined) await orAborted(this.#local.listed, signal)
      return await this.#waitUntilUnblocked(entered, acquisition, signal, () => place?.pass())
    } finally {
      place?.pass()
    }
  }

  /**
   * Rechecks the queue until nothing blocks this contender. Each check ends in one of these ways: the lease has lapsed
   * (wait, and recheck), the own znode is `gone`, a predecessor blocks (wait, or return `busy`), a semaphore's new
   * owner must first mark its znode, or the ownership begins.
   *
   * `pass` lets the session's next waiter start checking. The reads of a check run in parallel, so a hand-over takes
   * one round trip after the watch event.
   */
  async #waitUntilUnblocked(
    { path, stat: created }: Entered,
    { findBlocker, isMarked, waits }: Acquisition,
    signal: Abortable,
    pass: () => void,
  ): Promise<Ownership | 'busy' | 'gone'> {
    const { session } = this.queue
    // Watch before reading, so that no deletion of the own znode is missed.
    const ownWatch = session.watch(path)
    const blocked = new BlockerWatch(session, signal, (gone) => this.#listing?.remove(gone))
    const checkQueue = (): QueueCheck => this.#checkQueue(path, findBlocker, pass)
    let latest = checkQueue()
    let ownership: Ownership | undefined
    try {
      for (;;) {
        const { certain, reads } = latest
        if (certain.aborted) {
          await certainty(session, signal)
          latest = checkQueue()
          continue
        }
        const [ahead, stat] = await orAborted(reads, signal)
        const isOwn = stat?.czxid === created.czxid && stat.ephemeralOwner === session.id
        if (ahead === undefined || !isOwn) {
          if (this.#leaving === undefined) this.#local.release()
          this.#leaving ??= Promise.resolve()
          return 'gone'
        }
        const blocker = findBlocker(ahead)
        if (blocker !== undefined) {
          if (!waits) return 'busy'
          latest = await blocked.wait(blocker, checkQueue)
        } else if (isMarked && stat.version === 0) {
          pass()
          await orAborted(this.#mark(path), signal)
          latest = checkQueue()
        } else {
          await this.#catchUp(certain, signal)
          if (latest.certain.aborted) continue
          ownership = new Ownership(certain, path, stat)
          void ownership.endWhenDeleted(session, this.queue.path, ownWatch)
          return ownership
        }
      }
    } finally {
      blocked.end()
      if (ownership === undefined) endWatch(ownWatch)
    }
  }

  /** Waits until the session's values and caches have the previous owner's writes. */
  #catchUp(certain: AbortSignal, signal: Abortable): Promise<void> | undefined {
    return caughtUp(this.queue.session, certain, signal)?.then(() => signal.throwIfAborted())
  }

  /** Starts the reads that decide whether the contender at `path` may own the lock. */
  #checkQueue(path: string, findBlocker: FindBlocker, pass: () => void): QueueCheck {
    const { session } = this.queue
    // Get the lease signal before reading, so that a suspension during the reads is noticed.
    const certain = session.certain()
    this.#listing = this.#local.listing
    const known = this.#listing?.before(path)
    // A stale list is safe: nobody can enter ahead, so it can only have too many predecessors.
    const isFree = known !== undefined && findBlocker(known) === undefined
    if (isFree) pass()
    const reads = Promise.all([
      isFree ? known : this.#readPredecessors(path, known),
      session.exists(path),
    ])
    reads.catch(() => undefined)
    return { certain, reads }
  }

  /**
   * Reads the predecessors of the contender at `path`; `undefined` if that contender is gone. `known` is the cached
   * list of them.
   */
  async #readPredecessors(
    path: string,
    known: readonly QueuedName[] | undefined,
  ): Promise<readonly QueuedName[] | undefined> {
    const listing = this.#listing
    if (known !== undefined && listing?.isWorthChecking(known) === true) {
      await listing.check(this.queue.session, known)
      return listing.before(path)
    }
    this.#listing = await this.#local.list(this.queue)
    return this.#listing.before(path)
  }

  /** Deletes the znode. Resolves when it is deleted, or when the session has ended. */
  leave(): Promise<void> {
    this.#leaving ??= this.#leave()
    return this.#leaving
  }

  findHolder(): Promise<Contender | undefined> | undefined {
    return this.#hasWaited ? this.#local.holder(this.queue) : undefined
  }

  async #leave(): Promise<void> {
    try {
      const entered = this.#znode ?? (await this.#entered.catch(() => undefined))
      if (entered === undefined) return
      this.wasDeleted = (await leave(this.queue, this.#local, entered)) === 'gone'
    } finally {
      this.#local.release()
    }
  }

  /** Sets the data of the znode again, which wakes the contender after it. */
  async #mark(path: string): Promise<void> {
    try {
      await this.queue.session.set(path, this.queue.id)
    } catch (error) {
      // The next check shows whether the znode exists and was marked.
      const isLost = isOutcomeUnknown(error) && !this.queue.session.alive.aborted
      if (codeOf(error) !== 'NO_NODE' && !isLost) throw error
    }
  }
}
