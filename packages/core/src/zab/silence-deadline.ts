/**
 * The adaptive timeout of the failure detector: how long a peer may be silent before it counts as down. It starts at
 * `silentPeerMs`, and doubles when an attempt to lead or follow times out, or this process stalls repeatedly. Otherwise
 * an overloaded machine would repeat elections forever.
 *
 * The timeout only affects liveness. Leases and linearizable reads rely on quorum rounds (rounds.ts).
 */

/** The limit of the backoff, unless `silentPeerMs` is set. A failover still fits into a default session's lease. */
export const defaultMaxSilentPeerMs = 4_000
/** The timeout is halved once no silence has exceeded a third of it for this long. */
const calmMs = 10_000

export class SilenceDeadline {
  #ms: number
  readonly #minMs: number
  readonly #maxMs: number
  /** When the timeout last changed, or a silence last exceeded a third of it. */
  #neededMs = -Infinity
  /** When the last stall of this peer has ended. */
  #resumedMs = -Infinity

  constructor(minMs: number, maxMs = minMs) {
    this.#ms = minMs
    this.#minMs = minMs
    this.#maxMs = Math.max(minMs, maxMs)
  }

  get ms(): number {
    return this.#ms
  }

  /**
   * Returns true if the timeout has elapsed since `heardMs`. A silence above a third of the timeout postpones its
   * halving.
   */
  hasPassed(heardMs: number, nowMs: number): boolean {
    if (nowMs - heardMs > this.#ms / 3) this.#neededMs = nowMs
    return nowMs - heardMs > this.#ms
  }

  /**
   * Backs off after an attempt to lead or follow has timed out. Ignores quick failures, which are refusals or crashes.
   */
  onFailedAttempt(begunMs: number, nowMs: number): void {
    if (nowMs - begunMs >= this.#minMs) this.#backOff(nowMs)
  }

  /**
   * Adapts the timeout on each step. `lateMs` is how long this process was stalled. Only back-to-back stalls cause a
   * backoff.
   */
  tick(nowMs: number, lateMs: number): void {
    if (lateMs > this.#ms / 3) {
      if (nowMs - lateMs - this.#resumedMs < this.#minMs / 2) this.#backOff(nowMs)
      this.#resumedMs = nowMs
    }
    if (nowMs - this.#neededMs < calmMs) return
    this.#ms = Math.max(this.#ms / 2, this.#minMs)
    this.#neededMs = nowMs
  }

  #backOff(nowMs: number): void {
    this.#ms = Math.min(2 * this.#ms, this.#maxMs)
    this.#neededMs = nowMs
  }
}
