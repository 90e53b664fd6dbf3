/**
 * A `clear()` of the Keyv store that is in progress. It needs many writes, but appears instantaneous to the store's
 * other calls.
 */
import type { Call } from '@conclave/core'
import type { SharedMap } from '@conclave/recipes'

export class RunningClear {
  readonly #map: SharedMap
  readonly #clear: ReturnType<SharedMap['beginClear']>
  /** For each key that the store has written since the clear began: the removal of its old value. */
  readonly #removals = new Map<string, Promise<unknown>>()

  constructor(map: SharedMap, call: Call) {
    this.#map = map
    this.#clear = map.beginClear(call)
  }

  async run(): Promise<void> {
    await this.#clear.run()
    await Promise.all(this.#removals.values())
  }

  /** Returns true if a read of the key is a miss. */
  hides(map: SharedMap, key: string): boolean {
    return map === this.#map && !this.#removals.has(key)
  }

  /**
   * Removes the key right away, so that the clear spares the new value, and the old value is gone even if the write
   * fails.
   */
  beforeWrite(map: SharedMap, key: string): void {
    if (!this.hides(map, key)) return
    const removal = this.#clear.removeNow(key)
    // `run` reports a failure.
    removal.catch(() => undefined)
    this.#removals.set(key, removal)
  }
}
