/**
 * Notices when cached reads keep the application's event loop from turning. Such a read resolves in a microtask, so
 * `while (!(await map.get('done')));` would run no timer and no I/O, and its session would expire.
 */
import type { Clock } from '@conclave/runtime'

/** Only one in so many reads looks at the clock, which costs a good part of a cached read. */
const readsPerCheck = 64
/** A round trip to the peer's thread takes about a hundredth of this. */
const maxTurnMs = 10

export class LongTurns {
  readonly #clock: Clock
  #readCount = 0
  /** The time of the first check in this turn. */
  #sinceMs: number | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Counts a read, and returns true if it must wait for a later turn. That holds only for one in `readsPerCheck`:
   * enough to stop every loop, while a burst of concurrent reads still comes from the cache.
   */
  mustYield(): boolean {
    this.#readCount = (this.#readCount + 1) % readsPerCheck
    if (this.#readCount !== 0) return false
    const nowMs = this.#clock.nowMs()
    if (this.#sinceMs !== undefined) return nowMs - this.#sinceMs >= maxTurnMs
    this.#sinceMs = nowMs
    this.#clock.soon(() => (this.#sinceMs = undefined))
    return false
  }
}
