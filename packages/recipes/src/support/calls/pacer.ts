/**
 * Starts the calls of a burst a few at a time, in their order. A call that has requests in flight takes several times the
 * memory of one that is *held back* here. Unlike admission.ts, this needs no promise and no signal for a call.
 */
import { Fifo } from '@conclave/core/internal'

const minPruneAt = 1_024

export class Pacer<Item extends { readonly isSettled: boolean }> {
  readonly #start: (item: Item) => void
  readonly #heldBack = new Fifo<Item>()
  #freeCount: number
  /** At this size, the settled calls are dropped from `#heldBack`. In an outage, nothing else would. */
  #pruneAt = minPruneAt
  #isStarting = false

  /** Each call of `start` takes a place, which `leave` frees. */
  constructor(placeCount: number, start: (item: Item) => void) {
    this.#freeCount = placeCount
    this.#start = start
  }

  /** True if `add` would hold a call back. */
  get isFull(): boolean {
    return this.#freeCount === 0 || this.#heldBack.size > 0
  }

  add(item: Item): void {
    if (this.#heldBack.size >= this.#pruneAt) {
      this.#heldBack.keep(({ isSettled }) => !isSettled)
      this.#pruneAt = Math.max(minPruneAt, 2 * this.#heldBack.size)
    }
    this.#heldBack.push(item)
    this.#startNext()
  }

  leave(): void {
    this.#freeCount += 1
    this.#startNext()
  }

  #startNext(): void {
    // A call can end as it starts, which must not grow the stack.
    if (this.#isStarting) return
    this.#isStarting = true
    try {
      while (this.#freeCount > 0 && this.#heldBack.size > 0) {
        const item = this.#heldBack.shift() as Item
        if (item.isSettled) continue
        this.#freeCount -= 1
        this.#start(item)
      }
    } finally {
      this.#isStarting = false
    }
  }
}
