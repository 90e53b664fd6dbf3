/**
 * C2: writes are linearizable. The txn of a write comes after every txn that any peer had committed
 * at the time of the call.
 */
import { formatZxid } from '@conclave/core/internal'
import type { Call, SessionHistory } from '../../observed/history.ts'
import type { Invariant, ObservedPeer } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class LinearizableWrites implements Invariant {
  readonly id = 'C2'

  onAnswer(_peer: ObservedPeer, _session: SessionHistory, { answer, floor, id }: Call): void {
    if (answer?.type !== 'reply' && answer?.type !== 'refused') return
    demand(
      answer.zxid > floor,
      this.id,
      () =>
        `call ${id} is ${formatZxid(answer.zxid)}, but ${formatZxid(floor)} was committed before it`,
    )
  }
}
