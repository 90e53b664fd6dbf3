/**
 * Z19: a peer that has lost its store ("amnesiac") neither votes nor counts towards quorums until an established leader
 * has sent it UPTODATE. The leader must first confirm its leadership with a quorum that excludes this peer. Skipping
 * that shows up in other checks, as two leaders of an epoch (Z1) or a commit without a quorum (Z9).
 */
import type { Message, PeerId } from '@conclave/core/internal'
import { isBeforeFounding } from '../../disk/restored-log.ts'
import type { Invariant, Observed, ObservedPeer } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class Amnesia implements Invariant {
  readonly id = 'Z19'
  readonly #observed: Observed

  constructor(observed: Observed) {
    this.#observed = observed
  }

  onSend(from: ObservedPeer, _to: PeerId, message: Message): void {
    if (!from.isAmnesiac || isBeforeFounding(this.#observed.committed.end)) return
    switch (message.type) {
      case 'notification':
        demand(
          !message.votes || message.empty || message.role !== 'looking',
          this.id,
          () => `peer ${from.id} lost its store, but votes`,
        )
        break
      case 'follower-info':
        demand(!message.counts, this.id, () => `peer ${from.id} lost its store, but counts`)
        break
      case 'leader-info':
        demand(false, this.id, () => `peer ${from.id} lost its store, but starts an epoch`)
        break
      default:
        break
    }
  }
}
