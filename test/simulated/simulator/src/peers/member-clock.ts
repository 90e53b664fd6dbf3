/**
 * Simulates a peer's monotonic and wall clocks, with drift and offsets. Also tracks the last heartbeat of the
 * application that embeds the peer, so that a fault can stall the application.
 */
import type { Event } from '@conclave/core/internal'
import type { Scheduler } from '@conclave/sim'
import { ActiveFaults } from '../kernel/active-faults.ts'

/** The errors of a peer's clocks, compared with virtual time. */
export interface ClockProfile {
  readonly rate: number
  readonly offsetMs: number
  readonly wallOffsetMs: number
}

/** The correct wall time at the beginning of a run. */
const epochWallMs = 1_700_000_000_000

export class MemberClock {
  readonly #profile: ClockProfile
  readonly #scheduler: Scheduler
  readonly #appStalls = new ActiveFaults<{ readonly sinceMs: number }>()
  #wallJumpedMs = 0

  constructor(profile: ClockProfile, scheduler: Scheduler) {
    this.#profile = profile
    this.#scheduler = scheduler
  }

  /** The monotonic clock. */
  get nowMs(): number {
    const { rate, offsetMs } = this.#profile
    return Math.round(offsetMs * 1_000 + this.#scheduler.now * rate) / 1_000
  }

  /** The wall clock. */
  get wallMs(): number {
    const offsetMs = this.#profile.wallOffsetMs + this.#wallJumpedMs
    return epochWallMs + offsetMs + Math.floor(this.#scheduler.now / 1_000)
  }

  /** Stops the application's heartbeats. Returns a function that ends the stall. */
  stallApp(): () => void {
    // If the application is already stalled, the time of its last heartbeat stays the same.
    return this.#appStalls.begin({ sinceMs: this.#appAliveMs })
  }

  /** Ends all stalls of the application. */
  resumeApp(): void {
    this.#appStalls.clear()
  }

  /** Sets the wall clock forwards or back. The monotonic clock does not change. */
  jumpWall(byMs: number): void {
    this.#wallJumpedMs += byMs
  }

  /** Returns the clock reading with which each batch of the peer's input events begins. */
  tick(): Event & { readonly type: 'tick' } {
    const { nowMs, wallMs } = this
    return { type: 'tick', nowMs, wallMs, appAliveMs: this.#appAliveMs }
  }

  get #appAliveMs(): number {
    return this.#appStalls.active[0]?.sinceMs ?? this.nowMs
  }
}
