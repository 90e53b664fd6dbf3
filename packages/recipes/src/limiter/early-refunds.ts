/**
 * The refunds that the relay brings while a new process still reads the topic. Their takes may be in the part that it has
 * not read yet.
 */
import type { Delta } from './counting/messages.ts'

export class EarlyRefunds {
  readonly #resetNames = new Set<string>()
  readonly #deferred: [Delta, sentMs: number][] = []

  /** Returns what applies of a delta at once. */
  defer(delta: Delta, sentMs: number): Delta {
    const [name, , , returned] = delta
    if (returned === Infinity) this.#resetNames.add(name)
    if (returned === 0 || returned === Infinity) return delta
    this.#deferred.push([delta.with(4, []) as Delta, sentMs])
    return delta.with(3, 0) as Delta
  }

  /** Returns true for a delta of the topic whose key has been reset since. */
  isOutdated([name]: Delta): boolean {
    return this.#resetNames.has(name)
  }

  /** The refunds to apply once the topic is read. */
  get deferred(): readonly [Delta, sentMs: number][] {
    return this.#deferred
  }
}
