/**
 * What a call needs of its place in a lock's queue, which is a znode (lock-node.ts) or an entry of the lock table
 * (table-entry.ts). Time limits, errors and reports are the same for both.
 */
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import type { Abortable } from '../support/abort-signals.ts'
import { Deadline } from '../support/calls/deadline.ts'
import { heldError, silenceError } from '../support/calls/wait-timeout.ts'
import { codeOf } from '../support/error-codes.ts'
import type { Ownership } from '../support/ownership/ownership.ts'
import type { FindBlocker } from './blocker.ts'
import type { Contender, ContenderQueue } from './queue.ts'

/** How long a cancelled call waits until it has left the queue. After that, it leaves in the background. */
const leavingMs = 1_000
/** Replaces `leavingMs` if the entry is still unanswered, or if the cause of the timeout is already known. */
const briefLeavingMs = 100

/** How a contender behaves in its queue. */
export interface Acquisition {
  /** The resource, for errors: `lock /a`. */
  readonly what: string
  /** The call's timeout. It applies to the wait, and separately to the release. */
  readonly timeoutMs: number | undefined
  readonly findBlocker: FindBlocker
  /** True for semaphores: a new owner rewrites its znode, to wake the next waiter. */
  readonly isMarked: boolean
  /** If false, `own` returns `busy` instead of waiting. */
  readonly waits: boolean
  /** Called when the contender has entered a queue in which it may have to wait. */
  readonly onQueued?: (() => void) | undefined
}

/** Why an owner may not have been the only one. */
export interface Loss {
  readonly cause: unknown
}

export type Owned = Pick<Ownership, 'signal' | 'token' | 'proof' | 'ending' | 'finish'>

/** `gone`: it is no longer in the queue, so enter again. */
export type Turn = Owned | 'busy' | 'gone'

export interface QueueEntry {
  readonly queue: ContenderQueue
  /** True once the ensemble has answered its entry. */
  readonly hasEntered: boolean
  /** True once `leave` has found that somebody else had removed it. */
  readonly wasDeleted: boolean
  /** Set if it was uncertain at some time, although its session may not have been. */
  readonly lapse?: Loss | undefined
  /** Why it gets no answer, if it knows. */
  readonly silenceReason?: string | undefined
  /** Waits for its turn, and begins the ownership. Rejects with the reason of the signal if that aborts. */
  own(acquisition: Acquisition, signal: Abortable, onEntered?: () => Promise<void>): Promise<Turn>
  /** Resolves when it has left the queue, or the session has ended. */
  leave(): Promise<void>
  /** Like `leave`, but also resolves when the session's lease lapses. */
  leaveWhileCertain?(): Promise<void>
  /** Reads the holder, if the entry has had to wait. Never rejects. */
  findHolder(): Promise<Contender | undefined> | undefined
}

/**
 * Leaves after an error, and returns the error for the caller. Its outcome is `unknown` if the entry could not leave soon;
 * it then leaves in the background. A `TIMEOUT` names the holder.
 */
export async function cancel(
  entry: QueueEntry,
  acquisition: Acquisition,
  error: unknown,
): Promise<unknown> {
  const { session, clock, path } = entry.queue
  const code = codeOf(error)
  let holder: Contender | undefined
  const leave = async (): Promise<true> => {
    // The holder is read first, because a read after the deletion would have to wait for its commit.
    const finding = code === 'TIMEOUT' ? entry.findHolder() : undefined
    if (finding !== undefined) holder = await finding
    await entry.leave()
    return true
  }
  const left = leave().catch(() => undefined)
  const within = (timeoutMs: number): Promise<true | undefined> =>
    new Deadline({ timeoutMs }, clock, acquisition.what).awaitAtMost(left)
  // A non-blocking call times out only if the ensemble is unresponsive, so do not wait for the deletion.
  const isTimedOutTry = code === 'TIMEOUT' && !acquisition.waits
  let hasLeft = isTimedOutTry ? undefined : await within(briefLeavingMs)
  const isWorthWaiting = entry.hasEntered && holder === undefined && !session.certain().aborted
  if (!isTimedOutTry && isWorthWaiting) hasLeft ??= await within(leavingMs - briefLeavingMs)
  if (code === 'TIMEOUT') {
    const wait = { ...acquisition, path, clock }
    const outcome = hasLeft === undefined ? 'unknown' : 'not-applied'
    const isAnswering = hasLeft !== undefined || !session.certain().aborted
    if (holder !== undefined && isAnswering)
      return heldError(wait, holder.id, outcome, entry.queue.id)
    return silenceError(wait, { outcome }, session, entry.silenceReason)
  }
  if (hasLeft !== undefined || code === undefined) return error
  const message = `${messageOf(error)}; it could not leave the queue yet, so it may still block others until the session ends`
  return new CoordinationError(code, message, { outcome: 'unknown', cause: error })
}
