/** A clock that only a test advances. */
import type { Clock } from '@conclave/runtime'

export class ManualClock implements Clock {
  #nowMs = 1_000
  #nextTimer = 0
  /** How far the wall clock is ahead of the monotonic clock. */
  wallAheadMs = 0
  readonly #timers = new Map<number, { readonly atMs: number; readonly callback: () => void }>()
  #soon: (() => void)[] = []

  nowMs(): number {
    return this.#nowMs
  }

  wallMs(): number {
    return 1_700_000_000_000 + this.#nowMs + this.wallAheadMs
  }

  after(ms: number, callback: () => void): () => void {
    this.#nextTimer += 1
    const timer = this.#nextTimer
    this.#timers.set(timer, { atMs: this.#nowMs + ms, callback })
    return () => this.#timers.delete(timer)
  }

  soon(callback: () => void): void {
    this.#soon.push(callback)
  }

  /** Number of waiting timers. A settled call must not leave any. */
  get timerCount(): number {
    return this.#timers.size
  }

  /** Lets time pass and runs the timers that are due. */
  advance(ms: number): void {
    this.#nowMs += ms
    for (const [timer, { atMs, callback }] of [...this.#timers]) {
      if (atMs > this.#nowMs) continue
      this.#timers.delete(timer)
      callback()
    }
  }

  /** Runs one turn of the event loop. */
  turn(): void {
    const callbacks = this.#soon
    this.#soon = []
    for (const callback of callbacks) callback()
  }
}
