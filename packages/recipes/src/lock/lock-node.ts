/**
 * One contender's place in a queue: from the creation of its znode to the deletion.
 *
 * - Only the deletion of one znode before it wakes it, so a release wakes one contender, not all of them.
 * - Its own znode is compared by czxid and session, never by name alone.
 * - A node whose request is cancelled never stays in the queue: the deletion is repeated until it
 *   is done or the session ends.
 */
import { CoordinationError, type CreatedZnode, type Stat } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { orAborted } from '../abort-signals.ts'
import { codeOf, isOutcomeUnknown } from '../error-codes.ts'
import { Backoff } from '../backoff.ts'
import { certainty, endWatch, Ownership } from '../ownership.ts'
import { BlockerWatch, type FindBlocker } from './blocker.ts'
import type { ContenderKind } from './layout.ts'
import type { ContenderQueue, QueuedName } from './queue.ts'

/**
 * How long a caller that has cancelled waits for the deletion of its znode. After that it goes on
 * without waiting.
 */
const leavingMs = 1_000
const leavingBackoff = { fromMs: 50, upToMs: 5_000 }

/** How a contender behaves in its queue. */
export interface Turn {
  readonly findBlocker: FindBlocker
  /** Whether others watch for the moment in which it becomes an owner. */
  readonly isMarked: boolean
  /** Whether it waits, or returns `busy`. */
  readonly waits: boolean
}

/** One look at the queue. */
interface Look {
  readonly certain: AbortSignal
  /** The contenders before this one, and its own znode. */
  readonly reads: Promise<readonly [readonly QueuedName[] | undefined, Stat | undefined]>
}

export class LockNode {
  readonly #queue: ContenderQueue
  readonly #created: Promise<CreatedZnode>
  #leaving: Promise<void> | undefined

  /** Enters the queue. The methods wait until the znode exists. */
  constructor(queue: ContenderQueue, kind: ContenderKind, data?: string) {
    this.#queue = queue
    this.#created = queue.create(kind, data)
    this.#created.catch(() => undefined)
  }

  /** Waits until the znode exists. */
  async entered(signal: AbortSignal): Promise<void> {
    await orAborted(this.#created, signal)
  }

  /**
   * Waits for the turn of this contender, then begins its ownership. Returns `gone` if its znode no longer exists,
   * because somebody deleted it: then enter the queue again. Rejects with the reason of the signal if that aborts.
   *
   * Everything that a new owner must know is read at once, so a hand-over takes one read after the watch event.
   */
  async own(
    { findBlocker, isMarked, waits }: Turn,
    signal: AbortSignal,
  ): Promise<Ownership | 'busy' | 'gone'> {
    const { session } = this.#queue
    const { path, stat: created } = await orAborted(this.#created, signal)
    // Before the reads, so that no deletion slips between them and the ownership.
    const ownWatch = session.watch(path)
    const blocked = new BlockerWatch(session, signal)
    const look = (): Look => this.#look(path)
    let latest = look()
    let ownership: Ownership | undefined
    try {
      for (;;) {
        const { certain, reads } = latest
        if (certain.aborted) {
          await certainty(session, signal)
          latest = look()
          continue
        }
        const [ahead, stat] = await orAborted(reads, signal)
        const isOwn = stat?.czxid === created.czxid && stat.ephemeralOwner === session.id
        if (ahead === undefined || !isOwn) return 'gone'
        const blocker = findBlocker(ahead)
        if (blocker !== undefined) {
          if (!waits) return 'busy'
          latest = await blocked.wait(blocker, look)
        } else if (isMarked && stat.version === 0) {
          await this.#mark(path)
          latest = look()
        } else if (!latest.certain.aborted) {
          ownership = new Ownership(certain, path, stat)
          void ownership.endWhenDeleted(session, ownWatch, this.#queue.path)
          return ownership
        }
      }
    } finally {
      blocked.end()
      if (ownership === undefined) endWatch(ownWatch)
    }
  }

  /** Reads what decides about the turn of the contender at `path`. */
  #look(path: string): Look {
    const { session } = this.#queue
    // Before the reads, so that a suspension between them and the ownership is noticed.
    const certain = session.certain()
    const reads = Promise.all([this.#queue.ahead(path), session.exists(path)])
    reads.catch(() => undefined)
    return { certain, reads }
  }

  /** Deletes the znode. Resolves when it is deleted, or when the session has ended. */
  leave(): Promise<void> {
    this.#leaving ??= this.#leave()
    return this.#leaving
  }

  /**
   * Leaves after an error, and returns the error for the caller. Its outcome is `unknown` if the znode could not be
   * deleted soon; then the deletion continues in the background.
   */
  async cancel(error: unknown): Promise<unknown> {
    const { clock } = this.#queue
    const timer = new AbortController()
    const late = clock.sleep(leavingMs, timer.signal).then(
      () => true,
      () => false,
    )
    const left = this.leave().then(
      () => false,
      () => true,
    )
    const isLate = await Promise.race([left, late])
    timer.abort()
    const code = codeOf(error)
    if (!isLate || code === undefined) return error
    const message = `${messageOf(error)}; its znode could not be deleted yet, so it may still block others until the session ends`
    return new CoordinationError(code, message, { outcome: 'unknown', cause: error })
  }

  async #leave(): Promise<void> {
    const { session, clock, entropy } = this.#queue
    const own = await this.#created.catch(() => undefined)
    if (own === undefined) return
    const backoff = new Backoff(leavingBackoff, clock, entropy)
    for (;;) {
      try {
        await session.delete(own.path)
        return
      } catch (error) {
        if (session.alive.aborted || codeOf(error) === 'NO_NODE') return
        if (!isOutcomeUnknown(error) && codeOf(error) !== 'BUSY') throw error
        await backoff.wait(session.alive).catch(() => undefined)
      }
    }
  }

  /** Sets the data of the znode again, which wakes the contender after it. */
  async #mark(path: string): Promise<void> {
    try {
      await this.#queue.session.set(path, this.#queue.id)
    } catch (error) {
      // The next read shows whether it is there, and marked.
      const isLost = isOutcomeUnknown(error) && !this.#queue.session.alive.aborted
      if (codeOf(error) !== 'NO_NODE' && !isLost) throw error
    }
  }
}
