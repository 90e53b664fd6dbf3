/**
 * Timers for periodic checks, which may fire a little early to share another wake-up of their thread. Each still has a timer of
 * its own, so none fires later than a plain one. clock.ts has the instance of the thread.
 */
import { startImmediate, startTimeout } from './real-timers.ts'

/** The interval of the heartbeats that wake the threads of an idle replica, with a margin for their drift. */
const maxEarlyMs = 110

interface SharedTimer {
  readonly fromMs: number
  readonly hasten: () => void
}

export class SharedTimers {
  /** Needs no limit: each belongs to a session, a port or a peer. */
  readonly #timers = new Set<SharedTimer>()
  /** No timer may fire before this. */
  #earliestMs = Infinity

  /** Calls back after `ms`, or at a wake-up shortly before, but not in the first half. The returned function cancels that. */
  start(nowMs: number, ms: number, callback: () => void): () => void {
    const cancel = (): void => {
      this.#timers.delete(timer)
      stop()
    }
    let stop = startTimeout(globalThis, ms, () => {
      cancel()
      callback()
    })
    const timer = {
      fromMs: nowMs + ms - Math.min(maxEarlyMs, ms / 2),
      hasten(): void {
        cancel()
        stop = startImmediate(callback)
      },
    }
    this.#timers.add(timer)
    this.#earliestMs = Math.min(this.#earliestMs, timer.fromMs)
    return cancel
  }

  /** Lets the timers that are nearly due fire before the thread sleeps again. */
  onWakeUp(nowMs: number): void {
    if (nowMs < this.#earliestMs) return
    this.#earliestMs = Infinity
    for (const timer of this.#timers) {
      if (timer.fromMs <= nowMs) timer.hasten()
      else this.#earliestMs = Math.min(this.#earliestMs, timer.fromMs)
    }
  }
}
