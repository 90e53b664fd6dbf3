/** `Semaphore`: at most `size` owners at a time. */
import { TextDecoder } from 'node:util'
import { CoordinationError, type Call, type ReadOptions, type Session } from '@conclave/core'
import { checkOptions, integerOption } from '@conclave/runtime'
import { codeOf, isOutcomeUnknown } from '../support/error-codes.ts'
import type { FindBlocker } from './blocker.ts'
import {
  holderKeys,
  LockSide,
  type HoldCall,
  type HolderOptions,
  type LockRequest,
} from './contend.ts'
import type { HeldLock } from './held-lock.ts'
import { ContenderQueue, type Contender, type QueueOptions } from './queue.ts'

const maxSize = 1_000_000

/**
 * Returns a semaphore's waiting rule. The first waiter watches all owners. Each later waiter watches its predecessor
 * until that acquires or leaves. So any release wakes exactly one waiter.
 */
function upTo(size: number, path: string): FindBlocker {
  return (ahead) => {
    if (ahead.length < size) return undefined
    const last = ahead.at(-1)
    if (ahead.length === size || last === undefined) return { path, until: 'child-deleted' }
    return { path: last.path, until: 'changed' }
  }
}

/**
 * A number of permits at a path. Members (the processes that use it) get them in the order in which they asked.
 *
 * The number is stored in the znode, and all members must give the same. To change it, stop all members that use the
 * old number.
 */
export class Semaphore {
  /** The number of permits. */
  readonly size: number
  readonly #queue: ContenderQueue
  readonly #side: LockSide

  /** `size` is from 1 to 1,000,000. Creates no znode yet. Throws `BAD_ARGUMENT` or `BAD_OPTION`. */
  constructor(session: Session, path: string, size: number, options?: HolderOptions) {
    checkOptions(options, holderKeys, 'Semaphore')
    this.size = checkSize(size)
    const request = permitRequest(session, path, size, options, `semaphore ${path}`)
    this.#queue = request.queue
    this.#side = new LockSide(request, options)
  }

  /** Waits for a permit. Rejects with `BAD_OPTION` if the other members use another size. */
  acquire(call?: Call): Promise<HeldLock> {
    return this.#side.acquire(call)
  }

  /** Takes a permit if one is free. Returns `undefined` otherwise. */
  tryAcquire(call?: Call): Promise<HeldLock | undefined> {
    return this.#side.tryAcquire(call)
  }

  /** Waits for a permit, runs `fn`, and releases the permit after `fn` has settled. */
  run<T>(fn: (held: HeldLock) => T | PromiseLike<T>, call?: HoldCall): Promise<T> {
    return this.#side.run(fn, call)
  }

  /** Returns the members that have a permit. */
  async holders(options?: ReadOptions): Promise<readonly Contender[]> {
    return this.#queue.contenders(0, this.size, options)
  }

  /** Returns the members that wait, in their order. */
  async waiters(options?: ReadOptions): Promise<readonly Contender[]> {
    return this.#queue.contenders(this.size, Infinity, options)
  }
}

/** Returns the number of permits. Throws `BAD_OPTION` if it is invalid. */
export function checkSize(size: number): number {
  return integerOption(size, 'size', { min: 1, max: maxSize, what: 'the number of permits' })
}

/** Returns the request for one of `size` permits. */
export function permitRequest(
  session: Session,
  path: string,
  size: number,
  options: QueueOptions | undefined,
  what: string,
): LockRequest {
  const queue = new ContenderQueue(session, path, options, { parentData: String(size) })
  return {
    queue,
    kind: 'permit',
    findBlocker: upTo(size, path),
    what,
    size,
    onEntering: () => dropOtherSize(queue, size),
    onEntered: () => refuseOtherSize(queue, size),
  }
}

/** Deletes the znode of an unused semaphore with another size, which the ensemble has not cleaned up yet. */
async function dropOtherSize({ path, session }: ContenderQueue, size: number): Promise<void> {
  const znode = await session.find(path)
  if (znode === undefined || znode.stat.numChildren > 0) return
  const stored = new TextDecoder().decode(znode.data)
  if (stored === String(size) || !/^\d+$/.test(stored)) return
  try {
    await session.delete(path, { version: znode.stat.version })
  } catch (error) {
    // Ignore a lost race: `refuseOtherSize` checks again after entering.
    const isRace = ['NO_NODE', 'NOT_EMPTY', 'BAD_VERSION'].includes(codeOf(error) ?? '')
    if (!isRace && !isOutcomeUnknown(error)) throw error
  }
}

/**
 * Rejects if the semaphore has another size. Call it after entering the queue: the semaphore's znode then has a child,
 * so nobody can recreate it with another size after the check.
 */
async function refuseOtherSize({ path, session }: ContenderQueue, size: number): Promise<void> {
  const { data } = await session.get(path)
  const stored = new TextDecoder().decode(data)
  if (stored === String(size)) return
  const message = `semaphore ${path} has the size ${JSON.stringify(stored)}, but this member uses ${String(size)}: give all members the same size`
  throw new CoordinationError('BAD_OPTION', message, { path })
}
