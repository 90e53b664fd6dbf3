/**
 * An app's last sample of the leader's clock, from its joining or from a write to any table. A table without a fresh sample of its own
 * falls back on it, so that a read of a key with an expiry needs no write.
 */
import { localMsOf, type Clock } from '../support/clock.ts'

/** The bounds of the leader's time minus the local monotonic time, as of `sampledMs`. */
export interface ClockSample {
  readonly lowMs: number
  readonly highMs: number
  readonly sampledMs: number
}

/** A write that takes longer says less than an old sample does. */
const maxWriteMs = 1_000

export class LastSample {
  readonly #clock: Clock
  #last: (ClockSample & { readonly wallMs: number }) | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The time of this process, for durations only. */
  get localMs(): number {
    return localMsOf(this.#clock)
  }

  get(): ClockSample | undefined {
    const last = this.#last
    if (last === undefined) return undefined
    // The monotonic clock stops while a machine is suspended.
    const sleptMs = this.#clock.now() - last.wallMs - (this.localMs - last.sampledMs)
    return { ...last, highMs: last.highMs + Math.max(0, sleptMs) }
  }

  /** Notes the time of a write that was sent at `sentMs` of `localMs`, and has just been answered. */
  note(mtime: number, sentMs: number): void {
    const { localMs } = this
    if (this.#last !== undefined && localMs - sentMs > maxWriteMs) return
    const wallMs = this.#clock.now()
    this.#last = { lowMs: mtime - localMs, highMs: mtime + 1 - sentMs, sampledMs: localMs, wallMs }
  }
}
