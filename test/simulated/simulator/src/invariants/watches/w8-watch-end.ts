/** W8: after the end of a session, none of its watches sends an event. */
import { formatZxid, type Delivery } from '@conclave/core/internal'
import type { SessionHistory } from '../../observed/history.ts'
import type { Invariant, ObservedPeer } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class WatchEnd implements Invariant {
  readonly id = 'W8'

  onDelivery(peer: ObservedPeer, session: SessionHistory, item: Delivery): void {
    if (item.type !== 'watch-event') return
    demand(
      session.ended === null,
      this.id,
      () =>
        `peer ${peer.id} sends the ended session ${session.id} the change of ${item.event.path} at ` +
        formatZxid(item.event.zxid),
    )
  }
}
