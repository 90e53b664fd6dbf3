/** An acquired lock: its signal, its fencing token and its release. contend.ts acquires it. */
import { CoordinationError, type Session } from '@conclave/core'
import { withCaller } from '@conclave/runtime'
import { listen, wasAborted, type Abortable, type LinkedSignal } from '../support/abort-signals.ts'
import { Deadline } from '../support/calls/deadline.ts'
import { codeOf, isRevoked } from '../support/error-codes.ts'
import { lostHandleError } from '../support/ownership/lost-error.ts'
import { enumerableGetter, type Owner, type OwnershipProof } from '../support/ownership/owner.ts'
import { cancel, type Acquisition, type Loss, type Owned, type QueueEntry } from './queue-entry.ts'
import { pendingWritesOf } from '../support/calls/pending-writes.ts'

/** A lock that this process holds. Release it, or leave the block of `await using`. */
export interface HeldLock extends Owner, AsyncDisposable {
  /**
   * Aborts the signal, waits for the app's writes that have begun since the grant, and releases the lock. Resolves when
   * that is done. Without a quorum, resolves when the session's lease lapses or another `timeoutMs` has passed, and the
   * release continues in the background. Calling it again has no effect.
   */
  readonly release: () => Promise<void>
  /** Like `release()`, but rejects with `LOCK_LOST` if another owner may have run before the end of the block. */
  [Symbol.asyncDispose](): Promise<void>
}

/** How long a call waits for a suspended session to show that it still had the lock. */
const confirmationMs = 1_000

export class Holding implements HeldLock {
  static readonly #signal = enumerableGetter(this.prototype, 'signal')
  readonly token: bigint
  readonly proof: OwnershipProof
  readonly #acquisition: Acquisition
  readonly #node: QueueEntry
  readonly #ownership: Owned
  /** How many writes had begun before the grant. */
  #writeCount: number
  /** The writes that the release waits for. */
  #writes: Promise<void> | undefined
  #released: Promise<void> | undefined
  #onRelease: (() => void) | undefined
  #onOwnRelease: (() => void) | undefined
  /** What spoke for a loss when the release began. */
  #doubt: Loss | undefined
  #expiry: Loss | undefined

  constructor(acquisition: Acquisition, node: QueueEntry, ownership: Owned) {
    this.#acquisition = acquisition
    this.#node = node
    this.#ownership = ownership
    this.#writeCount = pendingWritesOf(this.session).count
    Object.defineProperty(this, 'signal', Holding.#signal)
    this.token = ownership.token
    this.proof = ownership.proof
  }

  get signal(): AbortSignal {
    return this.#ownership.signal
  }

  /** The source of `signal`, which recipes can abort. Aborting it does not release the lock. */
  get ending(): LinkedSignal {
    return this.#ownership.ending
  }

  /** The session that has the lock. */
  get session(): Session {
    return this.#node.queue.session
  }

  /** False if `findLoss` would find nothing. It saves most calls a promise. */
  get mayBeLost(): boolean {
    return (
      (this.#isReleased() ? this.#doubt : this.#findDoubt()) !== undefined || this.#node.wasDeleted
    )
  }

  /**
   * Finds out whether the lock was lost before its release, or up to now if it is not released. An aborted signal proves
   * no loss: a session that was only suspended has kept its znode.
   */
  async findLoss(): Promise<Loss | undefined> {
    if (!this.#isReleased()) return this.#findDoubt()
    const doubt = this.#doubt
    if (doubt === undefined) return this.#findDeletion()
    return codeOf(doubt.cause) === 'NO_NODE' ? doubt : this.#confirm(doubt)
  }

  /** Links the signal to an enclosing owner's signal, if there is one. The lock is still held until `release`. */
  endingWith(owner: AbortSignal | undefined): this {
    const end = (): void => this.ending.abort(owner?.reason)
    if (owner?.aborted === true) end()
    else if (owner !== undefined) this.ending.onRelease(listen(owner, end))
    return this
  }

  /** Calls back when the release begins, also after `expire`. */
  onRelease(callback: () => void): void {
    this.#onRelease = callback
  }

  /** Calls back when the owner itself calls `release`. */
  onOwnRelease(callback: () => void): void {
    this.#onOwnRelease = callback
  }

  /**
   * Begins another ownership with the same znode, after the session was suspended. Waits until it is connected. Returns
   * `undefined` if the lock was released, or somebody deleted the znode. Before it rejects, it deletes the znode.
   *
   * After a renewal, `release` on this object has no effect, because the new `Holding` owns the znode.
   */
  async renew(signal: Abortable): Promise<Holding | undefined> {
    if (this.#isReleased()) return undefined
    const ownership = await this.#node
      .own(this.#acquisition, signal)
      .catch(async (error: unknown) => {
        this.#writes ??= this.#writesSinceGrant()
        this.#released ??= this.#leave()
        if (this.#writes === undefined) throw await cancel(this.#node, this.#acquisition, error)
        // The znode is deleted in the background, after the writes.
        this.#released.catch(() => undefined)
        throw error
      })
    if (typeof ownership === 'string') return undefined
    const renewed = new Holding(this.#acquisition, this.#node, ownership)
    renewed.#writeCount = this.#writeCount
    if (this.#isReleased()) {
      await renewed.release()
      return undefined
    }
    this.#released = Promise.resolve()
    return renewed
  }

  /** An arrow function, so that callers can destructure it: `({ release }) => …`. */
  readonly release = (): Promise<void> => {
    this.#onOwnRelease?.()
    return (this.#released ??= this.#release(this.#writesSinceGrant()))
  }

  /** Like `release`, at the end of a callback, whose own pending `writes` are known. */
  releaseAfter(writes: Promise<void> | undefined): Promise<void> {
    return (this.#released ??= this.#release(writes))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const wasReleased = this.#isReleased()
    await this.release()
    const loss = wasReleased ? this.#expiry : await this.findLoss()
    if (loss !== undefined) throw lostHandleError(this.#acquisition.what, loss.cause)
  }

  /** Releases the lock in place of its owner, who may still work. */
  expire(cause: unknown): Promise<void> {
    if (!this.#isReleased()) this.#expiry = { cause }
    return (this.#released ??= this.#release(this.#writesSinceGrant()))
  }

  #isReleased(): boolean {
    return this.#released !== undefined
  }

  /** The async context does not always show which code has the lock, so all writes of the app count. */
  #writesSinceGrant(): Promise<void> | undefined {
    return pendingWritesOf(this.session).settled(this.#writeCount)
  }

  #findDoubt(): Loss | undefined {
    const { ending } = this
    if (isRevoked(ending)) return { cause: ending.reason }
    // A valid lease proves that the session has lived all the time.
    const certain = this.session.certain()
    return wasAborted(certain) ? { cause: certain.reason } : this.#node.lapse
  }

  #findDeletion(): Loss | undefined {
    if (!this.#node.wasDeleted) return undefined
    const { path } = this.#ownership.proof
    const cause = new CoordinationError('NO_NODE', 'somebody has revoked it', { path })
    return this.#node.lapse ?? { cause }
  }

  /** The lock was held throughout if its session lives to release it. */
  async #confirm(doubt: Loss): Promise<Loss | undefined> {
    const { session, clock } = this.#node.queue
    const { what, timeoutMs = Infinity } = this.#acquisition
    const limits = { timeoutMs: Math.min(timeoutMs, confirmationMs) }
    const left = this.#leave().then(
      () => true,
      () => false,
    )
    const hasLeft = await new Deadline(limits, clock, what).awaitAtMost(left)
    if (session.alive.aborted) return { cause: session.alive.reason }
    return hasLeft === true ? this.#findDeletion() : doubt
  }

  #release(writes: Promise<void> | undefined): Promise<void> {
    this.#writes = writes
    this.#doubt = this.#findDoubt()
    // Abort the signal first: the next owner must not start before this one has been told to stop.
    this.#ownership.finish(`${this.#acquisition.what} was released`)
    this.#onRelease?.()
    const { session, clock } = this.#node.queue
    const { what, timeoutMs } = this.#acquisition
    const isPlain = timeoutMs === undefined && writes === undefined
    const left = isPlain ? this.#node.leaveWhileCertain?.() : undefined
    if (left !== undefined) return withCaller(left)
    const deadline = new Deadline({ timeoutMs }, clock, what, session.certain())
    return deadline.awaitAtMost(this.#leave())
  }

  #leave(): Promise<void> {
    return this.#writes?.then(() => this.#node.leave()) ?? this.#node.leave()
  }
}
