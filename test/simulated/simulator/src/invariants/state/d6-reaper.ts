/**
 * D6: without a client's request, the ensemble deletes only emptied containers and expired TTL znodes. A TTL counts
 * from the znode's last set, and is measured with the txns' timestamps. Neither may have children. All other changes
 * need a request. progress.ts checks that znodes that are due are really deleted.
 */
import { formatZxid, type Txn, type Zxid } from '@conclave/core/internal'
import { isDue } from '../../model/znode.ts'
import type { Invariant, Observed } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class Reaping implements Invariant {
  readonly id = 'D6'
  readonly #observed: Observed

  constructor(observed: Observed) {
    this.#observed = observed
  }

  beforeTxn(txn: Txn, zxid: Zxid): void {
    if (txn.requestId !== 0) return
    switch (txn.type) {
      case 'delete': {
        const znode = this.#observed.model.tree.get(txn.path)
        demand(
          znode !== null && isDue(znode, txn.timeMs),
          this.id,
          () => `${formatZxid(zxid)} reaps ${txn.path} at ${txn.timeMs}: ${JSON.stringify(znode)}`,
        )
        return
      }
      case 'create':
      case 'set':
      case 'transaction':
      case 'create-with-parents':
      case 'delete-subtree':
        demand(false, this.id, () => `the ${txn.type} at ${formatZxid(zxid)} has no request`)
        return
      default:
        // Includes `check`, which changes nothing: the log of a restored backup has a `check` txn without a request.
        return
    }
  }
}
