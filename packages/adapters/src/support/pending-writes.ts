/**
 * Orders the reads of a store after its writes in flight, as one connection to Redis does. A map does that itself for the
 * calls that it has been given. So this is only for a write that takes several calls in a row, and for reads that bypass
 * the map.
 */
import type { CoordinationError } from '@conclave/core'

export class PendingWrites {
  /** The latest in-flight write of each key. The app's write queue bounds the size of this map. */
  readonly #last = new Map<string, Promise<unknown>>()

  async track<T>(key: string, write: Promise<T>): Promise<T> {
    this.#last.set(key, write)
    try {
      return await write
    } finally {
      if (this.isLast(key, write)) this.#last.delete(key)
    }
  }

  isLast(key: string, write: Promise<unknown>): boolean {
    return this.#last.get(key) === write
  }

  lastOf(key: string): Promise<unknown> | undefined {
    return this.#last.get(key)
  }

  /** Reads after the writes of the key. If they time out, so does the read, without a second wait. */
  after<T>(key: string, read: () => Promise<T>): Promise<T> {
    const write = this.#last.get(key)
    if (write === undefined) return read()
    return write.then(read, (error: unknown) => {
      if ((error as Partial<CoordinationError> | undefined)?.code === 'TIMEOUT') throw error
      return read()
    })
  }

  /** Resolves when all writes that are in flight now have ended. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#last.values())
  }
}
