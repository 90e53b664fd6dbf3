/**
 * The only timer of a peer's main loop. It fires at the next deadline of the protocol, so that an idle peer sleeps
 * instead of polling.
 */
import type { Timing } from '@conclave/core/internal'
import type { CancelTimer, Clock } from '@conclave/runtime'

/** A *tick*, the shortest timer delay, is the heartbeat interval divided by this. */
const ticksPerHeartbeat = 4
/** The timer fires at least this often, because its lateness measures the event loop delay. */
const maxIntervalMs = 1_000

export class Alarm {
  readonly #clock: Clock
  readonly #tickMs: number
  readonly #onFire: (dueMs: number) => void
  #dueMs = -Infinity
  #firedMs: number
  #cancel: CancelTimer | undefined

  constructor(clock: Clock, { heartbeatMs }: Timing, onFire: (dueMs: number) => void) {
    this.#clock = clock
    this.#tickMs = heartbeatMs / ticksPerHeartbeat
    this.#onFire = onFire
    this.#firedMs = clock.nowMs()
  }

  /** When the timer is due. */
  get dueMs(): number {
    return this.#dueMs
  }

  /**
   * Sets the timer to the next deadline, `restsUntilMs`: at most `maxIntervalMs` after it last fired, but at least one
   * tick from now. Returns false if it keeps the pending timer.
   */
  set(nowMs: number, restsUntilMs: number): boolean {
    // Let an overdue timer fire, so that its delay is measured.
    if (this.#cancel !== undefined && this.#dueMs <= nowMs) return false
    const latestMs = this.#firedMs + maxIntervalMs
    const dueMs = Math.max(Math.min(restsUntilMs, latestMs), nowMs + this.#tickMs)
    const firesInTime = this.#cancel !== undefined && dueMs >= this.#dueMs
    const gainsUnderOneTick = dueMs < this.#dueMs + this.#tickMs
    const cannotBePostponed = latestMs <= this.#dueMs
    if (firesInTime && (gainsUnderOneTick || cannotBePostponed)) return false
    this.stop()
    this.#dueMs = dueMs
    this.#cancel = this.#clock.after(Math.max(0, dueMs - this.#clock.nowMs()), () => {
      this.#cancel = undefined
      this.#firedMs = this.#clock.nowMs()
      this.#onFire(dueMs)
    })
    return true
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }
}
