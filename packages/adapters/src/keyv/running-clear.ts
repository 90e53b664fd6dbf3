/**
 * A `clear()` of the Keyv store that is in progress. It needs many writes, and the store's later writes queue behind
 * it. Reads need not wait, because the result is known: the map has nothing but what those writes store.
 */
export class RunningClear {
  /** Resolves when this clear and the earlier ones have ended, even if they have failed. */
  readonly ended: Promise<unknown>
  /** The values of the writes that wait for the clear, by key. */
  readonly values = new Map<string, unknown>()

  constructor(clearing: Promise<void>, earlier: RunningClear | undefined) {
    this.ended = Promise.allSettled([clearing, earlier?.ended])
  }

  /** Begins a write after the clear. `value` is what it leaves under the key: `undefined` for a delete. */
  enqueue<T>(key: string, value: unknown, write: () => Promise<T>): Promise<T> {
    if (value === undefined) this.values.delete(key)
    else this.values.set(key, value)
    return this.ended.then(write)
  }
}
