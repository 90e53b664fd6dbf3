/**
 * Acquires a lock, a semaphore permit or a leadership within one session: enters the queue as a *contender*, waits for
 * its turn, and leaves the queue on failure.
 */
import type { Call } from '@conclave/core'
import { assert } from '@conclave/core/internal'
import { callKeys, checkCallOptions } from '@conclave/runtime'
import { orAborted, type LinkedSignal } from '../support/abort-signals.ts'
import { safely, warnOfError } from '../support/application-callbacks.ts'
import {
  attempt,
  checkTimeLimits,
  resultOf,
  timeLimitKeys,
  type TimeLimits,
} from '../support/ownership/attempt.ts'
import { Deadline } from '../support/calls/deadline.ts'
import { codeOf } from '../support/error-codes.ts'
import { checkFunction } from '../support/option-checks.ts'
import { lostError } from '../support/ownership/lost-error.ts'
import { ownerSignalOf } from '../support/ownership/owner.ts'
import { resumed } from '../support/ownership/ownership.ts'
import { Supervisor } from '../support/ownership/supervisor.ts'
import { silenceError } from '../support/calls/wait-timeout.ts'
import { retry } from '../support/writes/retry.ts'
import { mustAwaitStorage, outageEnd } from '../support/calls/storage-outage.ts'
import type { FindBlocker } from './blocker.ts'
import { Holding, type HeldLock } from './held-lock.ts'
import { handleId, type ContenderKind } from './layout.ts'
import { LocalQueue } from './local-queue.ts'
import { LockNode } from './lock-node.ts'
import { publishAcquired, publishTimedOut } from './lock-waits.ts'
import { queueKeys, type ContenderQueue, type QueueOptions } from './queue.ts'
import { cancel, type Acquisition, type QueueEntry } from './queue-entry.ts'
import type { TableClient } from './table/table-client.ts'
import { TableEntrance } from './table-entrance.ts'
import { tryInRounds } from './tries.ts'

type Turn = Omit<Acquisition, 'what' | 'findBlocker' | 'isMarked'>

/** One kind of contender in one queue. */
export interface LockRequest {
  readonly queue: ContenderQueue
  readonly kind: ContenderKind
  readonly findBlocker: FindBlocker
  /** What the contenders want, for errors: `lock /a`. */
  readonly what: string
  /** The number of permits, if this is a semaphore. */
  readonly size?: number
  /** True if the caller gets the lock itself, and so can forget to release it. */
  readonly isHandle?: boolean
  /** True for the lock of an app, whose folder may switch to the lock table. */
  readonly isOfApp?: boolean
  /** Runs before the contender enters the queue. A rejection fails the acquisition. */
  readonly onEntering?: () => Promise<void>
  /**
   * Like `onEntering`, but runs after entering, before the wait. Skipped for the contender that has created the queue.
   */
  readonly onEntered?: () => Promise<void>
}

/**
 * Options of a call that waits for a lock, and then holds it. `signal` and `timeoutMs` limit the wait. You can pass an
 * `Owner`, such as the argument of a job's callback, as the options. The lock's signal then also aborts when the
 * owner's signal does.
 */
export interface HoldCall extends Call, TimeLimits {}

/** The options that `HoldCall` has. */
export const holdKeys = [...callKeys, ...timeLimitKeys]

/** A validated `HoldCall`. */
export interface CheckedHoldCall extends HoldCall {
  /** The `signal`, if the options are an owner. */
  readonly ownerSignal?: AbortSignal | undefined
}

/** Checks the options of a call. Throws `BAD_OPTION`. */
export function checkHoldCall(given: HoldCall | undefined, known = holdKeys): CheckedHoldCall {
  if (given === undefined) return {}
  checkCallOptions(given, known)
  const { signal, timeoutMs } = given
  return { signal, timeoutMs, ownerSignal: ownerSignalOf(given), ...checkTimeLimits(given) }
}

/**
 * Enters the queue, and returns the lock once it is acquired. If `waits` is false, returns `undefined` instead of
 * waiting. When `signal`, which comes from the call's `Deadline`, aborts, leaves the queue and rejects.
 */
export function contend(
  request: LockRequest,
  signal: LinkedSignal,
  turn: Turn,
): Promise<Holding | undefined> {
  const { queue, kind } = request
  const table = kind === 'lock' || kind === 'read' ? queue.table : undefined
  return table === undefined
    ? withZnode(request, signal, turn)
    : withTable(table, request, signal, turn)
}

/** Takes a lock if it is in the table, and free. The calls of one tick reach the leader together. */
export async function tryInTable(
  request: LockRequest,
  signal: LinkedSignal,
): Promise<Holding | undefined> {
  const { table } = request.queue
  const entrance = table && new TableEntrance(table, request, false)
  if (entrance?.isWorthTrying !== true) return undefined
  return enterAndOwn(request, signal, { waits: false, timeoutMs: undefined }, entrance)
}

/** Takes a lock that may be in the table. A folder that has switched to the table refuses znodes, and only such a one has entries. */
async function withTable(
  table: TableClient,
  request: LockRequest,
  signal: LinkedSignal,
  turn: Turn,
): Promise<Holding | undefined> {
  const entrance = new TableEntrance(table, request, turn.waits)
  if (entrance.isWorthTrying) {
    const held = await enterAndOwn(request, signal, turn, entrance)
    if (!entrance.isClosed) return held
  }
  try {
    return await withZnode(request, signal, turn)
  } catch (error) {
    if (codeOf(error) !== 'NO_AUTH') throw error
    // Answers of the table from before the switch may still be on their way.
    await retry(request.queue, () => request.queue.session.sync({ signal: signal.signal }))
    const again = new TableEntrance(table, request, turn.waits)
    const held = await enterAndOwn(request, signal, turn, again)
    if (again.isClosed) throw error
    return held
  }
}

function withZnode(
  request: LockRequest,
  signal: LinkedSignal,
  turn: Turn,
): Promise<Holding | undefined> {
  const { queue, kind, size = 1, what } = request
  const attempt = (): Promise<Holding | undefined> => enterAndOwn(request, signal, turn)
  if (turn.waits || kind === 'read') return attempt()
  const { session, layout, path, clock } = queue
  const contested = { session, key: `${layout} ${String(size)} ${path}`, size }
  return tryInRounds(contested, signal, attempt).catch((error: unknown) => {
    if (error !== signal.reason || codeOf(error) !== 'TIMEOUT') throw error
    publishTimedOut(path)
    throw silenceError({ ...turn, what, path, clock }, { outcome: 'not-applied' }, session)
  })
}

/** Enters through `entrance`, or else with a znode. Also returns `undefined` if the entrance turns out to be closed. */
async function enterAndOwn(
  request: LockRequest,
  signal: LinkedSignal,
  { waits, timeoutMs, onQueued }: Turn,
  entrance?: TableEntrance,
): Promise<Holding | undefined> {
  const { queue, kind, what, findBlocker, size, onEntering, onEntered } = request
  const acquisition: Acquisition = {
    what,
    findBlocker,
    // A semaphore's new holder rewrites (marks) its znode, to wake the next waiter.
    isMarked: size !== undefined,
    waits,
    timeoutMs,
    onQueued,
  }
  const sinceMs = queue.clock.now()
  let node: QueueEntry | undefined
  try {
    signal.throwIfAborted()
    if (queue.session.state === 'suspended') await resumed(queue.session, signal)
    if (!waits && entrance === undefined && (await isTaken(request, signal))) return undefined
    if (mustAwaitStorage(queue.session)) await outageEnd(queue.session, queue.clock, signal)
    for (;;) {
      signal.throwIfAborted()
      const prepared = entrance?.preparation ?? onEntering?.()
      if (prepared !== undefined) await orAborted(prepared, signal)
      node = entrance?.enter() ?? newNode(request)
      const ownership = await node.own(acquisition, signal, onEntered)
      entrance?.onTurn()
      if (typeof ownership !== 'string') {
        // Keep elections out of the wait metrics: a standby can wait for days.
        if (kind !== 'leader') publishAcquired(queue.path, sinceMs, queue.clock.now())
        return new Holding(acquisition, node, ownership)
      }
      if (ownership === 'busy') await orAborted(node.leave(), signal)
      if (ownership === 'busy' || entrance?.isClosed === true) return undefined
      // Somebody has removed it. Enter the queue again, at its end.
    }
  } catch (error) {
    const isTimeout = signal.aborted && codeOf(signal.reason) === 'TIMEOUT'
    if (isTimeout && kind !== 'leader') publishTimedOut(queue.path)
    if (node !== undefined) throw await cancel(node, acquisition, error)
    throw isTimeout
      ? silenceError(
          { ...acquisition, path: queue.path, clock: queue.clock },
          { outcome: 'not-applied' },
          queue.session,
        )
      : error
  }
}

function newNode({ queue, kind, isHandle }: LockRequest): LockNode {
  const id = queue.entropy.id()
  return new LockNode(queue, kind, isHandle === true ? handleId(id) : id)
}

/** Returns true if the lock is held. This read-only check lets most failing `tryLock` calls avoid a write. */
async function isTaken(
  { queue, findBlocker }: LockRequest,
  signal: LinkedSignal,
): Promise<boolean> {
  const { session, path } = queue
  // Otherwise each of many readers would list all others. If the list is outdated, the queue itself turns the call away.
  const known = LocalQueue.listingOf(queue)?.names
  if (known !== undefined && findBlocker(known) === undefined) return false
  const { numChildren = 0 } = (await orAborted(session.exists(path), signal)) ?? {}
  // Local reads are enough to go ahead. Only the answer "taken" needs a linearizable read.
  if (numChildren === 0 || findBlocker(await orAborted(queue.names(), signal)) === undefined)
    return false
  return (
    findBlocker(await queue.names({ signal: signal.signal, read: 'linearizable' })) !== undefined
  )
}

/** Waits for the lock. Used by the standalone classes, which have a single session. */
export async function acquire(request: LockRequest, deadline: Deadline): Promise<Holding> {
  const { timeoutMs } = deadline
  const held = await deadline.during((signal) =>
    contend(request, signal, { waits: true, timeoutMs }),
  )
  assert(held !== undefined, 'a contender that waits is never sent away')
  return held
}

/** Options of the classes whose `run` calls a function. */
export interface HolderOptions extends QueueOptions {
  /** Called if a callback of `run` exceeds a time limit, or ignores its signal. Default: a warning of the process. */
  readonly onError?: ((error: unknown, work: string) => void) | undefined
}

/** The options that `HolderOptions` has. */
export const holderKeys = [...queueKeys, 'onError']

/** A lock, one side of a `ReadWriteLock`, or the permits of a semaphore. */
export class LockSide {
  readonly #request: LockRequest
  readonly #onError: HolderOptions['onError']

  /** @internal Create a `ReadWriteLock`. */
  constructor(request: LockRequest, options: HolderOptions | undefined) {
    this.#request = request
    this.#onError = options?.onError
  }

  /** Waits for the lock, as `Lock.acquire` does. */
  async acquire(call?: Call): Promise<HeldLock> {
    const request = { ...this.#request, isHandle: true }
    const held = await acquire(request, this.#deadline(checkCallOptions(call)))
    return held.endingWith(ownerSignalOf(call))
  }

  /** Takes the lock if it is available. Returns `undefined` otherwise. */
  async tryAcquire(call?: Call): Promise<HeldLock | undefined> {
    const deadline = this.#deadline(checkCallOptions(call))
    const acquisition = { waits: false, timeoutMs: deadline.timeoutMs }
    const request = { ...this.#request, isHandle: true }
    const held = await deadline.during((signal) => contend(request, signal, acquisition))
    return held?.endingWith(ownerSignalOf(call))
  }

  /** Waits for the lock, runs `fn`, and releases the lock after `fn` has settled. */
  async run<T>(fn: (held: HeldLock) => T | PromiseLike<T>, call?: HoldCall): Promise<T> {
    const { what: name, queue } = this.#request
    checkFunction(fn, name)
    const limits = checkHoldCall(call)
    const held = await acquire(this.#request, this.#deadline(limits))
    const supervisor = new Supervisor(queue.clock, safely('onError', this.#onError ?? warnOfError))
    const invocation = {
      name,
      kind: 'call',
      session: queue.session,
      signal: held.ending,
      stopping: limits.ownerSignal,
      limits,
    } as const
    const ending = await attempt(supervisor, invocation, () => fn(held))
    await held.releaseAfter(ending.writes)
    const result = resultOf(ending)
    const loss = await held.findLoss()
    if (loss !== undefined) throw lostError(name, loss.cause, result)
    return result
  }

  #deadline(call: Call): Deadline {
    return new Deadline(call, this.#request.queue.clock, this.#request.what)
  }
}
