/**
 * The queue of calls that are not sent yet. Calls that are cancelled are skipped, and removed in
 * bulk.
 */
import { Fifo } from '@conclave/core/internal'
import type { ClientCall } from './client-call.ts'

export class UnsentCalls {
  readonly #calls = new Fifo<ClientCall>()
  /** Number of queued calls that are cancelled. They are removed once they are more than half. */
  #cancelledCount = 0
  #bytes = 0

  get size(): number {
    return this.#calls.size - this.#cancelledCount
  }

  get bytes(): number {
    return this.#bytes
  }

  push(call: ClientCall): void {
    call.isWaiting = true
    this.#calls.push(call)
    this.#bytes += call.frame.length
  }

  /** The next call; calls that are cancelled are skipped. */
  get first(): ClientCall | undefined {
    while (this.#calls.first?.isSettled === true) {
      this.#calls.shift()
      this.#cancelledCount -= 1
    }
    return this.#calls.first
  }

  /** Removes and returns the next call. */
  shift(): ClientCall | undefined {
    const call = this.first
    if (call === undefined) return undefined
    this.#calls.shift()
    call.isWaiting = false
    this.#bytes -= call.frame.length
    return call
  }

  /** Queues calls before all others. */
  putFirst(calls: readonly ClientCall[]): void {
    const later = this.takeAll()
    for (const call of [...calls, ...later]) this.push(call)
  }

  /** Ignores the outcome of a queued call, and does not send it. */
  cancel(call: ClientCall): void {
    call.cancel()
    call.isWaiting = false
    this.#bytes -= call.frame.length
    this.#cancelledCount += 1
    if (this.#cancelledCount * 2 <= this.#calls.size) return
    this.#calls.keep((one) => !one.isSettled)
    this.#cancelledCount = 0
  }

  takeAll(): ClientCall[] {
    const calls = [...this.#calls].filter((call) => !call.isSettled)
    for (const call of calls) call.isWaiting = false
    this.#calls.clear()
    this.#cancelledCount = 0
    this.#bytes = 0
    return calls
  }
}
