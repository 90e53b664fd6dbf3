/** The driver's one timer. It rings at the core's next deadline, so that a peer with nothing to do sleeps. */
import type { Timing } from '@conclave/core/internal'
import type { CancelTimer, Clock } from '@conclave/runtime'

/** Number of steps per heartbeat of a peer that does not rest. */
const ticksPerHeartbeat = 4
/** It rings at least this often, because its lateness is the measure of the event loop's delay. */
const maxSilenceMs = 1_000

export class Alarm {
  readonly #clock: Clock
  readonly #tickMs: number
  readonly #onRing: (dueMs: number) => void
  #dueMs = -Infinity
  #rungMs: number
  #cancel: CancelTimer | undefined

  constructor(clock: Clock, { heartbeatMs }: Timing, onRing: (dueMs: number) => void) {
    this.#clock = clock
    this.#tickMs = heartbeatMs / ticksPerHeartbeat
    this.#onRing = onRing
    this.#rungMs = clock.nowMs()
  }

  /** When it was set to ring. */
  get dueMs(): number {
    return this.#dueMs
  }

  /** Sets it to `restsUntilMs`, but at least a tick from now. Returns false if the running timer is close enough. */
  set(nowMs: number, restsUntilMs: number): boolean {
    // A timer that is overdue still rings, and so tells how late it is.
    if (this.#cancel !== undefined && this.#dueMs <= nowMs) return false
    const latestMs = this.#rungMs + maxSilenceMs
    const dueMs = Math.max(Math.min(restsUntilMs, latestMs), nowMs + this.#tickMs)
    const isSet = this.#cancel !== undefined && dueMs >= this.#dueMs
    if (isSet && (dueMs < this.#dueMs + this.#tickMs || latestMs <= this.#dueMs)) return false
    this.stop()
    this.#dueMs = dueMs
    this.#cancel = this.#clock.after(Math.max(0, dueMs - this.#clock.nowMs()), () => {
      this.#cancel = undefined
      this.#rungMs = this.#clock.nowMs()
      this.#onRing(dueMs)
    })
    return true
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }
}
