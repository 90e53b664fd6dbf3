/**
 * Holds back the reads of a burst before they begin. A read that has begun waits first for the index and then for its fetch, and
 * takes several times the memory. Both have their own limits and timeouts, so any trouble is left to them.
 *
 * Invariant: a read begins before any later write of its key.
 */
import { Fifo } from '@conclave/core/internal'
import { after, link } from '../../support/abort-signals.ts'
import type { Clock } from '../../support/clock.ts'

const maxOpenCount = 512
/** Beyond this, all begin, and meet the limit of pending reads. */
const maxHeldCount = 200_000
/** All begin if no read has ended for so many ticks. One tick could be due only because the event loop was blocked. */
const stall = { tickMs: 250, tickCount: 2 }

interface HeldRead {
  readonly key: string
  /** The last read of the same key that was held back before it. */
  earlier: HeldRead | undefined
  /** Unset once it has begun. */
  begin: (() => void) | undefined
}

export class ReadBacklog {
  readonly #clock: Clock
  readonly #held = new Fifo<HeldRead>()
  readonly #lastByKey = new Map<string, HeldRead>()
  #openCount = 0
  #silentTickCount = 0
  #isWatching = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** True if a new read should be held back. */
  get isBusy(): boolean {
    return this.#openCount >= maxOpenCount
  }

  /** Calls `begin` when it is this read's turn. */
  hold(key: string, begin: () => void): void {
    const read = { key, earlier: this.#lastByKey.get(key), begin }
    this.#held.push(read)
    this.#lastByKey.set(key, read)
    if (this.#held.size > maxHeldCount) this.beginAll()
    else if (!this.#isWatching) this.#watch()
  }

  /** Counts a read until `onEnded`. */
  onBegun(): void {
    this.#openCount += 1
  }

  readonly onEnded = (): void => {
    this.#openCount -= 1
    this.#silentTickCount = 0
    for (let read; !this.isBusy && (read = this.#held.shift());) this.#begin(read)
  }

  /** Begins the reads of a key, in any map. Call this before a write. */
  beginReadsOf(key: string): void {
    const reads: HeldRead[] = []
    for (let read = this.#lastByKey.get(key); read?.begin; read = read.earlier) reads.push(read)
    for (const read of reads.reverse()) this.#begin(read)
  }

  beginAll(): void {
    for (let read; (read = this.#held.shift());) this.#begin(read)
  }

  #begin(read: HeldRead): void {
    const { key, begin } = read
    read.begin = read.earlier = undefined
    if (this.#lastByKey.get(key) === read) this.#lastByKey.delete(key)
    begin?.()
  }

  #watch(): void {
    this.#isWatching = true
    after(this.#clock, stall.tickMs, link(), () => {
      if ((this.#silentTickCount += 1) > stall.tickCount) this.beginAll()
      this.#isWatching = false
      if (this.#held.size > 0) this.#watch()
      else this.#silentTickCount = 0
    })
  }
}
