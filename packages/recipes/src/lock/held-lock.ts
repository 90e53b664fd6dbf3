/** What a contender holds after its turn has come, and how it gets there. All recipes with a queue use this. */
import type { Call } from '@conclave/core'
import { assert } from '@conclave/core/internal'
import { checkCallOptions, onAbort } from '@conclave/runtime'
import { limitCall, orAborted } from '../support/abort-signals.ts'
import { checkFunction } from '../support/option-checks.ts'
import type { Owner, OwnershipProof } from '../support/owner.ts'
import type { Ownership } from '../support/ownership.ts'
import type { FindBlocker } from './blocker.ts'
import type { ContenderKind } from './layout.ts'
import { LockNode, type Turn } from './lock-node.ts'
import { publishAcquired } from './lock-waits.ts'
import type { ContenderQueue } from './queue.ts'

/** A lock that this process holds. Release it, or leave the block of `await using`. */
export interface HeldLock extends Owner, AsyncDisposable {
  /**
   * Aborts the signal, then lets the next contender in. Resolves when that is done, or when the session has ended.
   * Calling it again has no effect.
   */
  readonly release: () => Promise<void>
  /** The same as `release()`. */
  [Symbol.asyncDispose](): Promise<void>
}

/** One kind of contender in one queue. */
export interface LockRequest {
  readonly queue: ContenderQueue
  readonly kind: ContenderKind
  readonly findBlocker: FindBlocker
  /** What the contenders want, for errors: `lock /a`. */
  readonly what: string
  /** Whether others watch for the moment in which this contender becomes an owner. */
  readonly isMarked?: boolean
  /** Runs before it enters the queue. Rejects if this contender does not belong there. */
  readonly onEntering?: () => Promise<void>
  /** The same in the queue, before the wait, unless it has created the queue. */
  readonly onEntered?: () => Promise<void>
}

type HoldingTurn = Turn & Pick<LockRequest, 'what'>

export class Holding implements HeldLock {
  readonly #turn: HoldingTurn
  readonly #node: LockNode
  readonly #ownership: Ownership
  #released: Promise<void> | undefined

  constructor(turn: HoldingTurn, node: LockNode, ownership: Ownership) {
    this.#turn = turn
    this.#node = node
    this.#ownership = ownership
  }

  get signal(): AbortSignal {
    return this.#ownership.signal
  }

  get token(): bigint {
    return this.#ownership.token
  }

  get proof(): OwnershipProof {
    return this.#ownership.proof
  }

  /** Aborts the signal, but keeps the lock until `release`. */
  interrupt(reason: unknown): void {
    this.#ownership.end(reason)
  }

  /**
   * Begins another ownership with the same znode, after the session was suspended. Waits until it is connected. Returns
   * `undefined` if the lock was released, or somebody deleted the znode. Before it rejects, it deletes the znode.
   *
   * From then on, `release` has no effect here: the znode proves the new ownership.
   */
  async renew(signal: AbortSignal): Promise<Holding | undefined> {
    if (this.#isReleased()) return undefined
    const ownership = await this.#node.own(this.#turn, signal).catch(async (error: unknown) => {
      this.#released ??= this.#node.leave()
      throw await this.#node.cancel(error)
    })
    if (typeof ownership === 'string') return undefined
    const renewed = new Holding(this.#turn, this.#node, ownership)
    if (this.#isReleased()) {
      await renewed.release()
      return undefined
    }
    this.#released = Promise.resolve()
    return renewed
  }

  /** A field, so that a function can take it out of its argument: `({ release }) => …`. */
  readonly release = (): Promise<void> => {
    this.#released ??= this.#release()
    return this.#released
  };

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }

  #isReleased(): boolean {
    return this.#released !== undefined
  }

  #release(): Promise<void> {
    // First the signal: the next owner must not begin before this one was told to stop.
    this.#ownership.finish(`${this.#turn.what} was released`)
    return this.#node.leave()
  }
}

/** Enters the queue and waits. Before it rejects, it deletes its znode. */
export async function acquire(request: LockRequest, call: Call | undefined): Promise<Holding> {
  const held = await contend(request, call, true)
  assert(held !== undefined, 'a contender that waits is never sent away')
  return held
}

/** Enters the queue, and leaves it again if others are before it. Returns `undefined` then. */
export async function tryAcquire(
  request: LockRequest,
  call: Call | undefined,
): Promise<Holding | undefined> {
  checkCallOptions(call)
  const { queue, findBlocker } = request
  // Most attempts at a lock that is held end here, without a write.
  const limits = { signal: call?.signal, timeoutMs: call?.timeoutMs }
  const { numChildren = 0 } = (await queue.session.exists(queue.path, limits)) ?? {}
  const isHeld = numChildren > 0 && findBlocker(await queue.names(limits)) !== undefined
  if (isHeld && findBlocker(await queue.names({ ...limits, read: 'linearizable' })) !== undefined) {
    return undefined
  }
  return contend(request, call, false)
}

/**
 * Runs `fn` with what `acquired` resolves with, and releases it after `fn` has settled. Returns `undefined` if `acquired`
 * does. `stopping` aborts the signal of `fn`.
 */
export async function runHolding<T, H extends HeldLock | undefined>(
  acquired: () => Promise<H>,
  fn: (held: NonNullable<H>) => T | PromiseLike<T>,
  what: string,
  stopping?: AbortSignal,
): Promise<T | Extract<H, undefined>> {
  checkFunction(fn, what)
  const held = await acquired()
  if (held === undefined) return held as Extract<H, undefined>
  const stopListening = stopping && interruptWith(stopping, held)
  try {
    return await fn(held)
  } finally {
    stopListening?.()
    await held.release()
  }
}

/** Aborts the signal of the owner when `stopping` aborts. The ownership itself lasts until it is released. */
export function interruptWith(
  stopping: AbortSignal,
  held: HeldLock & Partial<Pick<Holding, 'interrupt'>>,
): () => void {
  const interrupt = (): void => held.interrupt?.(stopping.reason)
  if (!stopping.aborted) return onAbort(stopping, interrupt)
  interrupt()
  return () => undefined
}

async function contend(
  request: LockRequest,
  call: Call | undefined,
  waits: boolean,
): Promise<Holding | undefined> {
  checkCallOptions(call)
  const { queue, kind, what, findBlocker, isMarked = false, onEntering, onEntered } = request
  const turn = { what, findBlocker, isMarked, waits }
  const limits = limitCall(call, queue.clock, what)
  const sinceMs = queue.clock.now()
  try {
    for (;;) {
      limits.throwIfAborted()
      if (onEntering !== undefined) await orAborted(onEntering(), limits)
      const node = new LockNode(queue, kind)
      try {
        const ownership = await node.own(turn, limits, onEntered)
        if (typeof ownership !== 'string') {
          publishAcquired(queue.path, sinceMs, queue.clock.now())
          return new Holding(turn, node, ownership)
        }
        if (ownership === 'busy') {
          await node.leave()
          return undefined
        }
        // Somebody deleted the znode. Enter the queue again, at its end.
      } catch (error) {
        throw await node.cancel(error)
      }
    }
  } finally {
    limits.release()
  }
}
