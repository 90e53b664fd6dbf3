/**
 * C12: no peer takes a read for current if any peer has committed a change of its znode that this one has not applied. So
 * every read that a lease allows is linearizable, whether or not a client makes it.
 */
import { formatZxid, parentOf } from '@conclave/core/internal'
import { demand } from '../../kernel/violation.ts'
import type { Invariant, Observed, ObservedPeer, Step } from '../../observed/observation.ts'

export class CurrentReadsAreLatest implements Invariant {
  readonly id = 'C12'
  readonly #observed: Observed

  constructor(observed: Observed) {
    this.#observed = observed
  }

  /** Only a commit, or a step of the peer itself, can make its reads wrong. */
  onStep({ peer, before, after }: Step): void {
    const hasCommitted = after.lastCommitted > before.lastCommitted
    for (const one of hasCommitted ? this.#observed.peers.values() : [peer]) this.#check(one)
  }

  #check(peer: ObservedPeer): void {
    const committed = this.#observed.committed.end.last
    const applied = peer.appliedUnderLease
    if (applied === undefined || applied >= committed) return
    const paths = this.#observed
      .changesBetween(applied, committed)
      .flatMap(({ type, path }) => (type === 'changed' ? [path] : [path, parentOf(path)]))
    for (const path of [undefined, ...paths]) {
      demand(
        !peer.isCurrent(path),
        this.id,
        () =>
          `peer ${peer.id} would read ${path ?? 'its tree'} at ${formatZxid(applied)} without a sync, ` +
          `but ${formatZxid(committed)} is committed`,
      )
    }
  }
}
