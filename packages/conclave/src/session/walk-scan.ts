/** Wraps an async generator of znodes as the public `Scan`. */
import type { Scan, ScannedZnode } from '@conclave/core'

type Result = IteratorResult<ScannedZnode, undefined>

export class WalkScan<Found> implements Scan {
  readonly #walk: AsyncGenerator<Found, undefined>
  readonly #toZnode: (found: Found) => ScannedZnode

  /** `toZnode` converts each yielded value to its public form. */
  constructor(walk: AsyncGenerator<Found, undefined>, toZnode: (found: Found) => ScannedZnode) {
    this.#walk = walk
    this.#toZnode = toZnode
  }

  async next(): Promise<Result> {
    const result = await this.#walk.next()
    return result.done === true ? result : { done: false, value: this.#toZnode(result.value) }
  }

  async return(): Promise<Result> {
    await this.#walk.return(undefined)
    return { done: true, value: undefined }
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }
}
