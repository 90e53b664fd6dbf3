/**
 * Queues a transport's events, and delivers them to its listener: in order, at the end of the tick in which they
 * happen, and never inside a call to the transport.
 */
import { Throttle } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import type { LinkRefusal, TransportListener } from '../transport.ts'

/** Runs a task soon, but not inside the call. */
export type Schedule = (task: () => void) => void

export class Notices {
  readonly #listener: TransportListener
  readonly #clock: Clock
  /** A refused peer tries again ten times a second. */
  readonly #refusals = new Throttle<string>(60_000, 256)
  readonly #schedule: Schedule
  #waiting: ((listener: TransportListener) => void)[] = []
  #closed = false

  constructor(listener: TransportListener, clock: Clock, schedule: Schedule) {
    this.#listener = listener
    this.#clock = clock
    this.#schedule = schedule
  }

  add(notice: (listener: TransportListener) => void): void {
    if (this.#closed) return
    this.#waiting.push(notice)
    if (this.#waiting.length === 1) this.#schedule(() => this.#deliver())
  }

  /** Adds a refusal, unless the same one was reported within the last minute. */
  addRefusal(refusal: LinkRefusal): void {
    const key = `${refusal.peer} ${refusal.by} ${refusal.code}`
    if (this.#refusals.admits(this.#clock.nowMs(), key))
      this.add((listener) => listener.onRefused(refusal))
  }

  /** Reports every refusal again from now on. */
  forgetRefusals(): void {
    this.#refusals.reset()
  }

  /** Stops all events. */
  close(): void {
    this.#closed = true
    this.#waiting = []
  }

  #deliver(): void {
    const waiting = this.#waiting
    this.#waiting = []
    let delivered = 0
    try {
      for (const notice of waiting) {
        // The listener may have closed the transport meanwhile.
        if (this.#closed) return
        delivered += 1
        notice(this.#listener)
      }
    } finally {
      // If a listener throws, the later events still follow, in order.
      if (delivered < waiting.length && !this.#closed) {
        this.#waiting = [...waiting.slice(delivered), ...this.#waiting]
        this.#schedule(() => this.#deliver())
      }
    }
  }
}
