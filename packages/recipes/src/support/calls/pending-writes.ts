/**
 * Tracks the writes that have begun and not settled, so that an ownership can end after them. A write may wait in a
 * queue of its recipe, where the order of its session does not protect it from a release.
 *
 * Each callback has a list, and so has each app, or session without an app. binding.ts enters a write into them.
 * A list needs no limit: its entries are pending calls, which have their own.
 */
import type { Session } from '@conclave/core'

/** Waits for the writes that began after the first `count`. */
interface Waiter {
  readonly count: number
  readonly resolve: () => void
}

export class PendingWrites {
  /** The number of writes that have begun. */
  count = 0
  /** The end of a doubly linked list, in the order of the calls. */
  latest: PendingWrite | undefined

  /** Adds a write. `twin` is the same write in another list, and ends with it. */
  add(twin?: PendingWrite): PendingWrite {
    return (this.latest = new PendingWrite(this, (this.count += 1), twin))
  }

  /**
   * Resolves when the writes have settled that are pending now, and began after the first `count`. Returns `undefined`
   * if there are none.
   */
  settled(count = 0): Promise<void> | undefined {
    const { latest } = this
    if (latest === undefined || latest.number <= count) return undefined
    return new Promise((resolve) => latest.addWaiter({ count, resolve }))
  }
}

export class PendingWrite {
  readonly number: number
  readonly #twin: PendingWrite | undefined
  /** `undefined` once it has ended. */
  #list: PendingWrites | undefined
  #earlier: PendingWrite | undefined
  #later: PendingWrite | undefined
  /** Each waiter is on the latest write that it needs. */
  #waiters: Waiter[] | undefined

  constructor(list: PendingWrites, number: number, twin: PendingWrite | undefined) {
    this.number = number
    this.#twin = twin
    this.#list = list
    this.#earlier = list.latest
    if (this.#earlier !== undefined) this.#earlier.#later = this
  }

  addWaiter(waiter: Waiter): void {
    ;(this.#waiters ??= []).push(waiter)
  }

  /** Ends the waits for this write. Idempotent. */
  end(): void {
    if (this.#list === undefined) return
    const earlier = this.#earlier
    if (earlier !== undefined) earlier.#later = this.#later
    if (this.#later === undefined) this.#list.latest = earlier
    else this.#later.#earlier = earlier
    this.#list = this.#earlier = this.#later = undefined
    this.#twin?.end()
    if (this.#waiters === undefined) return
    for (const waiter of this.#waiters) {
      if (earlier !== undefined && earlier.number > waiter.count) earlier.addWaiter(waiter)
      else waiter.resolve()
    }
  }
}

const lists = new WeakMap<Session, PendingWrites>()

/** Returns the list of the session's app, or else the session's own. */
export function pendingWritesOf(session: Session): PendingWrites {
  return lists.getOrInsertComputed(session, newList)
}

/** Makes a session one of an app that has this list. */
export function sharePendingWrites(session: Session, list: PendingWrites): void {
  lists.set(session, list)
}

function newList(): PendingWrites {
  return new PendingWrites()
}
