/** Exponential backoff with jitter, so that processes do not retry in lockstep. */
import type { Clock } from './clock.ts'
import type { Entropy } from './entropy.ts'

/** The bounds of the delays. */
export interface BackoffBounds {
  /** The first delay, in ms. */
  readonly fromMs: number
  /** The longest delay, in ms. */
  readonly upToMs: number
}

/** Waits longer after each failure. */
export class Backoff {
  readonly #bounds: BackoffBounds
  readonly #clock: Clock
  readonly #entropy: Entropy
  #nextMs: number

  constructor(bounds: BackoffBounds, clock: Clock, entropy: Entropy) {
    this.#bounds = bounds
    this.#clock = clock
    this.#entropy = entropy
    this.#nextMs = bounds.fromMs
  }

  /** Sleeps for 50 to 100 % of the current delay, and doubles the delay. Rejects if the signal aborts. */
  async wait(signal: AbortSignal): Promise<void> {
    const ms = (this.#nextMs * (1 + this.#entropy.fraction())) / 2
    this.#nextMs = Math.min(this.#nextMs * 2, this.#bounds.upToMs)
    await this.#clock.sleep(ms, signal)
  }

  /** Makes the next delay the shortest one again. */
  reset(): void {
    this.#nextMs = this.#bounds.fromMs
  }
}
