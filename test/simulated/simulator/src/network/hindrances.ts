/**
 * Temporary faults of a peer's connections: little bandwidth, and dials that are slow or refused.
 */
import type { PeerId } from '@conclave/core/internal'
import type { Microseconds } from '@conclave/sim'
import { ActiveFaults } from '../kernel/active-faults.ts'

export class Hindrances {
  readonly #narrow = new ActiveFaults<{ readonly peer: PeerId; readonly bytesPerSecond: number }>()
  readonly #dials = new ActiveFaults<{
    readonly peer: PeerId
    readonly byUs: Microseconds | null
  }>()

  /** Limits the bandwidth of everything that the peer sends. Returns a function that ends the fault. */
  narrow(peer: PeerId, bytesPerSecond: number): () => void {
    return this.#narrow.begin({ peer, bytesPerSecond })
  }

  /**
   * Makes connections with the peer slower by `byUs`, or refuses them (`null`). Returns the function
   * that ends this.
   */
  hinderDials(peer: PeerId, byUs: Microseconds | null): () => void {
    return this.#dials.begin({ peer, byUs })
  }

  /** Ends all of these faults. */
  clear(): void {
    this.#narrow.clear()
    this.#dials.clear()
  }

  /** Returns the bandwidth of what the peer sends; `usual` is its bandwidth without faults. */
  bandwidthOf(peer: PeerId, usual: number): number {
    let bandwidth = usual
    for (const one of this.#narrow.active) {
      if (one.peer === peer) bandwidth = Math.min(bandwidth, one.bytesPerSecond)
    }
    return bandwidth
  }

  refusesDials(peer: PeerId): boolean {
    return this.#dials.active.some((one) => one.peer === peer && one.byUs === null)
  }

  /** Returns the extra time that a connection with the peer takes. */
  dialDelayOf(peer: PeerId): Microseconds {
    return this.#dials.active.reduce(
      (sum, one) => sum + (one.peer === peer ? (one.byUs ?? 0) : 0),
      0,
    )
  }
}
