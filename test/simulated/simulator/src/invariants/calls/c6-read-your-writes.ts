/**
 * C6: a peer has applied a write before it answers it, so that the session can read its own write.
 */
import { formatZxid, type CoreView, type PeerId, type Zxid } from '@conclave/core/internal'
import type { Call, SessionHistory } from '../../observed/history.ts'
import type { Invariant, ObservedPeer, Step } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class ReadYourWrites implements Invariant {
  readonly id = 'C6'
  readonly #views = new Map<PeerId, CoreView>()

  onStep({ peer, after }: Step): void {
    this.#views.set(peer.id, after)
  }

  onAnswer(peer: ObservedPeer, _session: SessionHistory, { answer, id }: Call): void {
    if (answer === null || !('zxid' in answer)) return
    const applied = this.#views.get(peer.id)?.lastApplied ?? (0 as Zxid)
    demand(
      applied >= answer.zxid,
      this.id,
      () =>
        `call ${id} is answered at ${formatZxid(answer.zxid)}, ` +
        `but peer ${peer.id} has applied only ${formatZxid(applied)}`,
    )
  }
}
