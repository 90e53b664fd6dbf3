/**
 * D4: all operations of a transaction take effect at one zxid, or none does. A peer applies only whole pages (batches
 * of txns), so neither reads nor snapshots see a part of one.
 */
import { formatZxid, type Txn, type Zxid } from '@conclave/core/internal'
import type { Call } from '../../observed/history.ts'
import type { ModelChange } from '../../model/znode.ts'
import type { Invariant, Observed, Step } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class Atomicity implements Invariant {
  readonly id = 'D4'
  readonly #observed: Observed
  #call: Call | undefined

  constructor(observed: Observed) {
    this.#observed = observed
  }

  beforeTxn(_txn: Txn, _zxid: Zxid, call: Call | undefined): void {
    this.#call = call
  }

  afterTxn(txn: Txn, zxid: Zxid, changes: readonly ModelChange[]): void {
    const request = this.#call?.request
    if (request?.type !== 'transaction') return
    const wanted = request.operations.filter((operation) => operation.type !== 'check').length
    const refused = txn.type === 'refuse'
    demand(
      changes.length === (refused ? 0 : wanted) && changes.every((change) => change.zxid === zxid),
      this.id,
      () =>
        `${formatZxid(zxid)} is a transaction of ${wanted} changes${refused ? ', refused' : ''}, ` +
        `but makes ${changes.length}`,
    )
  }

  onStep({ peer, before, after }: Step): void {
    const { lastApplied } = after
    if (lastApplied === before.lastApplied || lastApplied === 0) return
    const { committed } = this.#observed
    demand(
      committed.pageAt(lastApplied) !== undefined,
      this.id,
      () =>
        `peer ${peer.id} has applied up to ${formatZxid(lastApplied)}, which is not the end of a page`,
    )
  }
}
