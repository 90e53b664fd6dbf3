/** Wraps a scan of a test. Lets virtual time pass while `next()` waits. */
import type { Call, Scan, ScannedZnode } from '@conclave/core'
import type { VirtualTime } from './virtual-time.ts'

type Result = IteratorResult<ScannedZnode, undefined>

export class TimedScan implements Scan {
  readonly #scan: Scan
  readonly #time: VirtualTime
  readonly #what: string
  readonly #options: Call

  constructor(scan: Scan, time: VirtualTime, what: string, options: Call) {
    this.#scan = scan
    this.#time = time
    this.#what = what
    this.#options = options
  }

  next(): Promise<Result> {
    return this.#time.whileAwaited(this.#what, this.#scan.next(), this.#options)
  }

  return(): Promise<Result> {
    return this.#scan.return()
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }
}
