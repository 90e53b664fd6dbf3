/**
 * S6: when a session ends or moves, its host (the peer that serves it) notifies the session in the same step in which
 * the host applies that txn, or loads a snapshot that includes it. The host then no longer treats the session as alive.
 */
import { formatZxid } from '@conclave/core/internal'
import type { Invariant, Observed, ObservedPeer, Step } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class EndedIsTold implements Invariant {
  readonly id = 'S6'
  readonly #observed: Observed

  constructor(observed: Observed) {
    this.#observed = observed
  }

  onStep({ peer, before, after }: Step): void {
    // This step's notifications are not delivered yet, so check what the peer had applied before the step.
    if (after.lastApplied !== before.lastApplied) this.#check(peer, before.lastApplied)
  }

  #check(peer: ObservedPeer, applied: Step['before']['lastApplied']): void {
    const { history, model } = this.#observed
    for (const session of history.sessions.values()) {
      if (session.peer !== peer.id || !session.isOpen || session.isReadOnly) continue
      const endedAt = model.hostedUntil(session.id, session.hostedSince)
      demand(
        endedAt === null || endedAt > applied,
        this.id,
        () =>
          `peer ${peer.id} has applied ${formatZxid(applied)} without notifying session ${session.id} ` +
          `that it ended here at ${formatZxid(endedAt ?? applied)}`,
      )
    }
  }
}
