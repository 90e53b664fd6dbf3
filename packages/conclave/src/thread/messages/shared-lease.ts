/**
 * The peer's read lease and its pending writes, in shared memory. With them the application's thread tells whether a
 * read is current without asking the peer's thread. Paths are hashed to slots, so a write of one znode can make another one look pending.
 *
 * Invariant C12: the peer marks a page before it tells anybody of it, and before it publishes a lease. A reader checks the
 * lease, then the slot, and only then reads. So it sees all that was committed when it checked the lease.
 */
import { isTracked, type LeaseEnd, type Zxid } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import { slotCount, slotOf } from './path-slots.ts'

/** Indexes of the values before the slots. Times are whole milliseconds, and 0 without a lease. */
const long = { wasRead: 0, endMs: 1, endWallMs: 2, lastReceived: 3 } as const
const firstSlot = 4

export const sharedLeaseBytes = 8 * (firstSlot + slotCount)

export class SharedLease {
  /** A slot has the end of the last received page that changes one of its paths. */
  readonly #longs: BigInt64Array
  #published: LeaseEnd | undefined

  constructor(memory: SharedArrayBuffer, offset: number) {
    this.#longs = new BigInt64Array(memory, offset, firstSlot + slotCount)
  }

  /**
   * Returns a zxid up to which the peer must have applied the log for a read of `path` to be current, or of the whole
   * tree without one. It is infinite without a lease. Also makes the peer want a lease.
   */
  neededFor(path: string | undefined, clock: Clock): number {
    const longs = this.#longs
    Atomics.store(longs, long.wasRead, 1n)
    if (Number(Atomics.load(longs, long.endMs)) <= clock.nowMs()) return Infinity
    if (Number(Atomics.load(longs, long.endWallMs)) <= clock.wallMs()) return Infinity
    const at = isTracked(path) ? firstSlot + slotOf(path) : long.lastReceived
    return Number(Atomics.load(longs, at))
  }

  /** Returns true if `neededFor` was called since the last call of this. */
  takeWasRead(): boolean {
    return Atomics.exchange(this.#longs, long.wasRead, 0n) === 1n
  }

  markReceived(paths: readonly string[], zxid: Zxid): void {
    const value = BigInt(zxid)
    for (const path of paths) Atomics.store(this.#longs, firstSlot + slotOf(path), value)
    Atomics.store(this.#longs, long.lastReceived, value)
  }

  publish(end: LeaseEnd): void {
    if (end === this.#published) return
    this.#published = end
    Atomics.store(this.#longs, long.endMs, BigInt(Math.max(0, Math.floor(end.nowMs))))
    Atomics.store(this.#longs, long.endWallMs, BigInt(Math.max(0, Math.floor(end.wallMs))))
  }
}
