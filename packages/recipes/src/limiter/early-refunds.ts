/**
 * The refunds that the relay brings while a new process still reads the topic. Their takes may be in the part that it has
 * not read yet.
 *
 * An outage can make that reading last. So beyond `maxCount`, refunds and resets apply only to the takes that are known
 * already. That can refuse too much for one window, but never allows too much.
 */
import type { Delta } from './counting/messages.ts'

export class EarlyRefunds {
  readonly #resetNames = new Set<string>()
  readonly #deferred: [Delta, sentMs: number][] = []
  readonly #maxCount: number

  constructor(maxCount: number) {
    this.#maxCount = maxCount
  }

  /** Returns what applies of a delta at once. */
  defer(delta: Delta, sentMs: number): Delta {
    if (this.#resetNames.size + this.#deferred.length >= this.#maxCount) return delta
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
