/** Divides the timeout of a call between its requests: each one gets the time that is left. */
import { CoordinationError, type Call } from '@conclave/core'
import type { Clock } from '@conclave/runtime'

export class RemainingTime {
  readonly #clock: Clock
  readonly #call: Call | undefined
  readonly #endMs: number

  constructor(call: Call | undefined, clock: Clock) {
    this.#clock = clock
    this.#call = call
    this.#endMs = clock.nowMs() + (call?.timeoutMs ?? Infinity)
  }

  /** Returns the options of the next request. Throws `TIMEOUT` if no time is left. */
  callFor(what: string): Call {
    const signal = this.#call?.signal
    const leftMs = this.#endMs - this.#clock.nowMs()
    if (leftMs > 0) return { signal, timeoutMs: Math.ceil(leftMs) }
    const message = `${what} took longer than its timeoutMs of ${String(this.#call?.timeoutMs)}: nothing came of it`
    throw new CoordinationError('TIMEOUT', message)
  }
}
