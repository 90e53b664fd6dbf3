/**
 * Paces and limits those calls of an app that send their own requests, such as locks, `once`, barriers and `holder`.
 *
 * A call that has requests in flight takes far more memory than one that has not begun, and a burst gains nothing from
 * sending all at once. So only some calls are *starting* at a time, and the rest are *held back*, in their order. A call
 * stops counting as starting once it waits for another owner. So no call is ever held back by somebody's function.
 */
import { CoordinationError } from '@conclave/core'
import type { Abortable } from '../abort-signals.ts'
import { Gate, type Leave } from '../gate.ts'
import { BacklogRoom } from './backlog-room.ts'

const maxStarting = 256
/** A call that waits for a lock takes about 15 KB. */
const maxPending = 10_000
/** A try behind more calls would use up its default timeout. */
const maxAheadOfTry = 3_000
/** A call that is held back can still grow by `growthBytes`. */
const pendingCalls = { minCount: 2_000, stepCount: 250, growthBytes: 12_000 }

/** What an admitted call reports. Both functions are idempotent. */
export interface Ticket {
  /** It waits for another owner or member. */
  readonly onQueued: () => void
  /** Its wait is over, although it has not settled. */
  readonly onServed: () => void
}

/** For the calls of standalone recipes, which are not limited. */
export const noTicket: Ticket = { onQueued: () => undefined, onServed: () => undefined }

/** Runs a wait with a signal that cancels it, as `Deadline.during` does. */
export type Limit = <T>(wait: (signal: Abortable) => Promise<T>) => Promise<T>

export class Admission {
  readonly #calls: string
  readonly #starting = new Gate(maxStarting)
  readonly #room = new BacklogRoom(undefined, pendingCalls)
  #pendingCount = 0
  #heldBackCount = 0

  /** `calls` names them in errors. */
  constructor(calls: string) {
    this.#calls = calls
  }

  /** Refuses or runs a call that needs nothing before its turn but a signal. */
  async admit<T>(
    what: string,
    signal: Abortable,
    task: (ticket: Ticket) => Promise<T>,
  ): Promise<T> {
    this.refuseIfFull(what)
    return this.run((wait) => wait(signal), task)
  }

  /** Throws `BUSY` if too many calls are pending. Call it first, because the refused calls of a burst take memory too. */
  refuseIfFull(what: string, isTry = false): void {
    const count = this.#pendingCount
    if (count >= maxPending) throw this.#busyError(what, String(maxPending))
    if (isTry && this.#heldBackCount >= maxAheadOfTry)
      throw this.#busyError(what, `${String(maxAheadOfTry)} that have not begun, for a try`)
    if (!this.#room.hasRoomAfter(count))
      throw this.#busyError(what, "that many, because the container's memory is low")
  }

  /** Runs the wait of a call when its turn has come. Until then, `limit` cancels it. */
  async run<T>(limit: Limit, wait: (ticket: Ticket) => Promise<T>): Promise<T> {
    // A call that has just got its place has not resumed yet, and must not be overtaken.
    let leave: Leave | undefined =
      this.#heldBackCount === 0 ? this.#starting.tryEnter(1) : undefined
    let isPending = true
    const onServed = (): void => {
      if (isPending) this.#pendingCount -= 1
      isPending = false
      leave?.()
    }
    this.#pendingCount += 1
    try {
      if (leave === undefined) {
        this.#heldBackCount += 1
        try {
          leave = await limit((signal) => this.#starting.enter(1, signal))
        } finally {
          this.#heldBackCount -= 1
        }
      }
      return await wait({ onQueued: leave, onServed })
    } finally {
      onServed()
    }
  }

  #busyError(what: string, limit: string): CoordinationError {
    const message = `${what} was refused: ${String(this.#pendingCount)} ${this.#calls} wait in this process, and the limit is ${limit}; await some of them`
    return new CoordinationError('BUSY', message, { outcome: 'not-applied' })
  }
}
