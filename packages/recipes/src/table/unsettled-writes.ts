/** The queued writes of a map, by key. A session orders reads only after the writes that it has been given. */
import { TransientMap } from '@conclave/core/internal'

export class UnsettledWrites {
  /** Resolves when all writes of that entry so far have settled. The write queue bounds the size of this map. */
  readonly #byPath = new TransientMap<string, Promise<void>>()

  add(path: string, write: Promise<unknown>): void {
    const earlier = this.#byPath.get(path)
    const forget = (): void => {
      if (this.#byPath.get(path) === settled) this.#byPath.delete(path)
    }
    // A write that is cancelled settles before earlier ones.
    const onSettled = earlier === undefined ? forget : () => earlier.then(forget)
    const settled: Promise<void> = write.then(onSettled, onSettled)
    this.#byPath.set(path, settled)
  }

  /** Resolves when the current writes of an entry have settled; `undefined` if there are none. */
  of(path: string): Promise<unknown> | undefined {
    return this.#byPath.get(path)
  }

  /** The same for all entries. */
  ofAll(): Promise<unknown> | undefined {
    return this.#byPath.size === 0 ? undefined : Promise.all(this.#byPath.values())
  }
}
