/** C4: a read is never older than an earlier read or answer of the same session. */
import { formatZxid, type SessionId, type Zxid } from '@conclave/core/internal'
import type { Call, SessionHistory } from '../../observed/history.ts'
import type { Invariant, ObservedPeer, Reading } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class MonotonicReads implements Invariant {
  readonly id = 'C4'
  readonly #seen = new Map<SessionId, Zxid>()

  onAnswer(_peer: ObservedPeer, session: SessionHistory, { answer }: Call): void {
    if (answer !== null && 'zxid' in answer) this.#note(session.id, answer.zxid)
  }

  onRead(peer: ObservedPeer, session: SessionHistory, { zxid }: Reading): void {
    const seen = this.#seen.get(session.id) ?? 0
    demand(
      zxid >= seen,
      this.id,
      () =>
        `peer ${peer.id} shows session ${session.id} the state at ${formatZxid(zxid)}, ` +
        `but it has seen ${formatZxid(seen as Zxid)}`,
    )
    this.#note(session.id, zxid)
  }

  #note(session: SessionId, zxid: Zxid): void {
    if (zxid > (this.#seen.get(session) ?? 0)) this.#seen.set(session, zxid)
  }
}
