/**
 * C7: after a sync, a session reads everything that any peer had committed at the time of the call (`floor`), even if
 * its peer is, or follows, a deposed leader. This also covers linearizable reads, which are a sync and then a read
 * (C8).
 */
import { formatZxid } from '@conclave/core/internal'
import type { Call, SessionHistory } from '../../observed/history.ts'
import type { Invariant, ObservedPeer } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class SyncReachesAll implements Invariant {
  readonly id = 'C7'

  onAnswer(peer: ObservedPeer, _session: SessionHistory, { answer, floor, id }: Call): void {
    if (answer?.type !== 'synced') return
    demand(
      answer.zxid >= floor,
      this.id,
      () =>
        `sync ${id} at peer ${peer.id} returns ${formatZxid(answer.zxid)}, ` +
        `but ${formatZxid(floor)} was committed before it`,
    )
  }
}
