/** Wraps a watch of a test. Lets virtual time pass while `next()` waits, and records the changes. */
import type { Change, Watch } from '@conclave/core'
import type { VirtualTime } from './virtual-time.ts'

type Result = IteratorResult<Change, undefined>

export class RecordedWatch implements Watch {
  readonly #watch: Watch
  readonly #time: VirtualTime
  readonly #onChange: (change: Change) => void

  constructor(watch: Watch, time: VirtualTime, onChange: (change: Change) => void) {
    this.#watch = watch
    this.#time = time
    this.#onChange = onChange
  }

  get isAwaited(): boolean | undefined {
    return this.#watch.isAwaited
  }

  async next(): Promise<Result> {
    // `null` suppresses the warning of a stuck call: a watch may legitimately wait for ever.
    const result = await this.#time.whileAwaited(null, this.#watch.next())
    if (result.done !== true) this.#onChange(result.value)
    return result
  }

  return(): Promise<Result> {
    return this.#watch.return()
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }
}
