/** D1: peers that have applied the same pages (batches of txns) have the same digest (hash of their state). */
import { formatZxid, type RecoveredState } from '@conclave/core/internal'
import type { Invariant, Observed, ObservedPeer, Step } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class EqualDigests implements Invariant {
  readonly id = 'D1'
  readonly #observed: Observed

  constructor(observed: Observed) {
    this.#observed = observed
  }

  onStart(peer: ObservedPeer, { replica }: RecoveredState): void {
    this.#check(peer, replica.end.last, replica.digest)
  }

  onStep({ peer, after }: Step): void {
    this.#check(peer, after.lastApplied, after.digest)
  }

  #check(peer: ObservedPeer, at: Step['after']['lastApplied'], digest: string): void {
    // The first digest reported for a zxid is recorded, and all later ones must match it.
    const known = this.#observed.committed.digestAt(at, digest)
    demand(
      known === digest,
      this.id,
      () => `at ${formatZxid(at)} peer ${peer.id} has the digest ${digest}, others ${known}`,
    )
  }
}
