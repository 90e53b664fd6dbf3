/**
 * R2: the log has each request of a session once, in the order of their numbers and without gaps,
 * even if the leader changes, requests are sent again, or peers restart.
 */
import { formatZxid, type SessionId, type Txn, type Zxid } from '@conclave/core/internal'
import type { Invariant } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class ExactlyOnce implements Invariant {
  readonly id = 'R2'
  readonly #last = new Map<SessionId, number>()

  beforeTxn(txn: Txn, zxid: Zxid): void {
    if (txn.session === 0 || txn.requestId === 0) return
    const last = this.#last.get(txn.session) ?? 0
    demand(
      txn.requestId === last + 1,
      this.id,
      () =>
        `${formatZxid(zxid)} is request ${txn.requestId} of session ${txn.session}, ` +
        `but the previous one was ${last}`,
    )
    this.#last.set(txn.session, txn.requestId)
  }
}
