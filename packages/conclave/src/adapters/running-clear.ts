/** A `clear()` of the Keyv store. It takes many writes, but to the store's other calls it looks as if it had ended when it began. */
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

  /** Clears the key ahead of its turn, so that the new value stays, and the old one goes even if the write fails. */
  beforeWrite(map: SharedMap, key: string): void {
    if (!this.hides(map, key)) return
    const removal = this.#clear.removeNow(key)
    // `run` reports a failure.
    removal.catch(() => undefined)
    this.#removals.set(key, removal)
  }
}
