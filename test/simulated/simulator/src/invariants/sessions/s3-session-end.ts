/**
 * S3: no txn of a session takes effect after its end. The model checks the other half: the end
 * deletes exactly the session's ephemerals.
 */
import { formatZxid, type Txn, type Zxid } from '@conclave/core/internal'
import type { Invariant, Observed } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class SessionEnd implements Invariant {
  readonly id = 'S3'
  readonly #observed: Observed

  constructor(observed: Observed) {
    this.#observed = observed
  }

  beforeTxn(txn: Txn, zxid: Zxid): void {
    if (txn.session === 0 || txn.type === 'refuse') return
    demand(
      this.#observed.model.isLive(txn.session),
      this.id,
      () => `${formatZxid(zxid)} is a ${txn.type} of session ${txn.session}, which has ended`,
    )
  }
}
