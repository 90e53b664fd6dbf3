/** A clock that only the test advances. */
import type { Clock } from '@conclave/runtime'

interface Timer {
  readonly dueMs: number
  readonly callback: () => void
}

export class ManualClock implements Clock {
  #nowMs = Date.UTC(2026, 0, 2, 3, 4, 5)
  #timers: Timer[] = []

  wallMs(): number {
    return this.#nowMs
  }

  nowMs(): number {
    return this.#nowMs
  }

  soon(callback: () => void): void {
    this.after(0, callback)
  }

  after(ms: number, callback: () => void): () => void {
    const timer = { dueMs: this.#nowMs + ms, callback }
    this.#timers.push(timer)
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer)
    }
  }

  get timerCount(): number {
    return this.#timers.length
  }

  /** Advances the clock, and runs the timers that are due. */
  pass(ms: number): void {
    this.#nowMs += ms
    const due = this.#timers.filter((timer) => timer.dueMs <= this.#nowMs)
    this.#timers = this.#timers.filter((timer) => timer.dueMs > this.#nowMs)
    for (const timer of due) timer.callback()
  }
}

/** Resolves when all work is done that needs neither the disk nor the clock. */
export function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
