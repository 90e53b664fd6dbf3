/** Exponential backoff per name, such as for each partition whose callback has ended early. */
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import type { BackoffBounds } from '../support/backoff.ts'

/** Doubles a name's delay with each backoff. Needs no size limit: the names are the configured partitions. */
export class Backoffs {
  readonly #bounds: BackoffBounds
  readonly #clock: Clock
  readonly #entropy: Entropy
  readonly #entries = new Map<string, { readonly untilMs: number; readonly nextMs: number }>()

  constructor(bounds: BackoffBounds, clock: Clock, entropy: Entropy) {
    this.#bounds = bounds
    this.#clock = clock
    this.#entropy = entropy
  }

  /** Starts a backoff after a run that began at `beganMs`. A long run resets the delay. */
  start(name: string, beganMs: number): void {
    const { fromMs, upToMs } = this.#bounds
    const nowMs = this.#clock.now()
    const isNew = nowMs - beganMs >= upToMs
    const ms = isNew ? fromMs : (this.#entries.get(name)?.nextMs ?? fromMs)
    const untilMs = nowMs + (ms * (1 + this.#entropy.fraction())) / 2
    this.#entries.set(name, { untilMs, nextMs: Math.min(ms * 2, upToMs) })
  }

  /** Ends all backoffs, and forgets how long they were. */
  clear(): void {
    this.#entries.clear()
  }

  /** Returns the names that back off now. */
  current(): ReadonlySet<string> {
    return new Set(
      [...this.#entries].filter(([, one]) => this.#isActive(one)).map(([name]) => name),
    )
  }

  /** Returns when the next backoff ends; `Infinity` if there is none. */
  nextEndMs(): number {
    const ends = [...this.#entries.values()].filter((one) => this.#isActive(one))
    return ends.reduce((next, { untilMs }) => Math.min(next, untilMs), Infinity)
  }

  #isActive({ untilMs }: { readonly untilMs: number }): boolean {
    const leftMs = untilMs - this.#clock.now()
    // The upper bound ends the backoff if the clock was set back.
    return leftMs > 0 && leftMs <= this.#bounds.upToMs
  }
}
