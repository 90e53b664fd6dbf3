/**
 * The time without a message after which a peer gives up on another. It begins at `silentPeerMs`, and backs off while
 * elections time out or this peer keeps stalling. On a starved machine, elections would otherwise repeat without end.
 *
 * Only liveness depends on it. Leases and linearizable reads rely on quorum rounds (rounds.ts).
 */

/** The limit of the backoff, unless `silentPeerMs` is set. A failover then still fits into the default session's lease. */
export const defaultMaxSilentPeerMs = 4_000
/** The deadline is halved when a third of it has been enough for this long. */
const calmMs = 10_000

export class SilenceDeadline {
  #ms: number
  readonly #minMs: number
  readonly #maxMs: number
  /** When the deadline has last changed, or more than a third of it was needed. */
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

  /** Returns true if the deadline has passed since `heardMs`. A silence that comes close keeps it from shrinking. */
  hasPassed(heardMs: number, nowMs: number): boolean {
    if (nowMs - heardMs > this.#ms / 3) this.#neededMs = nowMs
    return nowMs - heardMs > this.#ms
  }

  /** Notes that leading or following has ended before broadcast. A quick failure was a refusal or a crash, not a timeout. */
  onFailedAttempt(begunMs: number, nowMs: number): void {
    if (nowMs - begunMs >= this.#minMs) this.#backOff(nowMs)
  }

  /** `lateMs` is how long this peer has been stalled before the step. One stall is a pause; two in a row are starvation. */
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
