/**
 * Hand-over within a session. If the next contender of a lock is of the same session, its znode and token are committed,
 * and this process knows when the function before it has ended. So it starts while that deletion is on its way.
 *
 * - Both want to be alone, and their numbers are consecutive: nobody is between them.
 * - The successor watches its own znode and has read it, as an owner does, and the session has been certain since.
 * - It starts after the deletion was sent. So its calls in this session come after that, as they would otherwise.
 *
 * held-lock.ts decides whether an owner hands over. If not, the successor reads the queue as usual.
 */
import type { Session } from '@conclave/core'
import { nameOf } from '@conclave/core/internal'
import { orAborted, type Abortable } from '../support/abort-signals.ts'
import { Ownership } from '../support/ownership.ts'
import type { Entered } from './contender-writes.ts'
import { isUnordered, parseName, type Layout } from './layout.ts'
import type { ContenderQueue } from './queue.ts'

/** Of the successors in a row, only so many watch their znodes: a session has a limited number of watches. */
const maxPrepared = 128

/** An exclusive contender, as its successors see it. */
export class Predecessor {
  readonly path: string
  /** Whether it has handed over; `undefined` while it waits or owns. */
  #hasHandedOver: boolean | undefined
  #ended: Promise<boolean> | undefined
  #resolve: ((hasHandedOver: boolean) => void) | undefined

  constructor(path: string) {
    this.path = path
  }

  get hasEnded(): boolean {
    return this.#hasHandedOver !== undefined
  }

  /** Resolves when it no longer waits or owns: with true if it has handed over. */
  ended(): Promise<boolean> {
    if (this.#hasHandedOver !== undefined) return Promise.resolve(this.#hasHandedOver)
    return (this.#ended ??= new Promise((resolve) => (this.#resolve = resolve)))
  }

  /** Only the first call counts. */
  end(hasHandedOver: boolean): void {
    this.#hasHandedOver ??= hasHandedOver
    this.#resolve?.(this.#hasHandedOver)
  }
}

/** The contenders directly before one. */
export interface Ahead {
  readonly last: Predecessor
  /** The one `maxPrepared` places before it, if the row is that long. */
  readonly distant: Predecessor | undefined
}

/** The latest row of consecutive exclusive contenders that a session has in a queue. */
export class Succession {
  #row: Predecessor[] = []

  /** Adds the contender that has entered last. Returns `undefined` if it begins a row. */
  add(layout: Layout, contender: Predecessor): Ahead | undefined {
    const last = this.#row.at(-1)
    // After the last one has left, the queue's znode can be a new one, whose numbers begin again.
    if (last === undefined || last.hasEnded || !areConsecutive(layout, last.path, contender.path)) {
      this.#row = [contender]
      return undefined
    }
    this.#row.push(contender)
    return { last, distant: this.#row.length > maxPrepared ? this.#row.shift() : undefined }
  }
}

function areConsecutive(layout: Layout, ...paths: readonly [string, string]): boolean {
  const [first, second] = paths.map((path) => parseName(layout, nameOf(path)))
  if (!first || !second || isUnordered(first) || isUnordered(second)) return false
  return second.sequence === first.sequence + 1
}

/** Waits until the contender before this one has ended. Returns the ownership if that one has handed it over. */
export async function inherit(
  { session, path: of }: ContenderQueue,
  entered: Entered,
  { last, distant }: Ahead,
  signal: Abortable,
): Promise<Ownership | undefined> {
  if (distant !== undefined) await orAborted(distant.ended(), signal)
  const ownership = new Ownership(session.certain(), entered.path, entered.stat)
  if (ownership.hasEnded) return undefined
  void ownership.endWhenDeleted(session, of)
  let isOwner = false
  try {
    const both = Promise.all([exists(session, entered), last.ended()])
    const [isThere, hasHandedOver] = await orAborted(both, signal)
    isOwner = isThere && hasHandedOver && !ownership.ending.aborted
    return isOwner ? ownership : undefined
  } finally {
    if (!isOwner) ownership.finish('the lock was not handed over')
  }
}

function exists(session: Session, { path, stat }: Entered): Promise<boolean> {
  return session.exists(path).then(
    (found) => found?.czxid === stat.czxid,
    () => false,
  )
}
