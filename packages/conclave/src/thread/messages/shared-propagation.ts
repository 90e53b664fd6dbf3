/**
 * What the peer's thread publishes for `Propagation`, so that the application's thread rarely needs to ask it. Paths
 * are hashed to slots, so a write of one znode can make another one look pending.
 */
import type { Zxid } from '@conclave/core/internal'
import { slotCount, slotOf } from './path-slots.ts'

const word = { isSpread: 0, tracking: 1 } as const
const wordBytes = 8
/** This costs the peer time for every write, so it begins only when the application asks. */
const tracking = { off: 0, wanted: 1, on: 2 } as const

export const sharedPropagationBytes = wordBytes + 8 * slotCount

export class SharedPropagation {
  readonly #words: Int32Array
  /** The end of the last received page that changes a path of each slot. */
  readonly #received: BigInt64Array

  constructor(memory: SharedArrayBuffer, offset: number) {
    this.#words = new Int32Array(memory, offset, 2)
    this.#received = new BigInt64Array(memory, offset + wordBytes, slotCount)
  }

  /** The peer sets it before the replies of a step, so it covers every write that has been answered. */
  get isSpread(): boolean {
    return Atomics.load(this.#words, word.isSpread) === 1
  }

  set isSpread(isSpread: boolean) {
    Atomics.store(this.#words, word.isSpread, Number(isSpread))
  }

  /** Returns an upper bound of the last received write of a path. It is infinite until the peer tracks the writes. */
  lastReceivedOf(path: string): number {
    const { off, wanted, on } = tracking
    if (Atomics.compareExchange(this.#words, word.tracking, off, wanted) !== on) return Infinity
    return Number(Atomics.load(this.#received, slotOf(path)))
  }

  get isTrackingWanted(): boolean {
    return Atomics.load(this.#words, word.tracking) !== tracking.off
  }

  noteReceived(paths: Iterable<string>, zxid: Zxid): void {
    const value = BigInt(zxid)
    for (const path of paths) Atomics.store(this.#received, slotOf(path), value)
  }

  /** Declares that every unapplied page has been noted. */
  noteTracking(): void {
    Atomics.store(this.#words, word.tracking, tracking.on)
  }
}
