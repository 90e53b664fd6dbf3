/**
 * D5: every txn is the correct result of its request on the state before it: exactly the right
 * changes, or a refusal for the right reason.
 */
import { formatZxid, type Reconfiguration, type Txn, type Zxid } from '@conclave/core/internal'
import type { Call } from '../../observed/history.ts'
import { superuser } from '../../model/access.ts'
import { inOneOrder, decide } from '../../model/decide.ts'
import type { Invariant, Observed } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class Outcomes implements Invariant {
  readonly id = 'D5'
  readonly #observed: Observed

  constructor(observed: Observed) {
    this.#observed = observed
  }

  beforeTxn(txn: Txn, zxid: Zxid, call: Call | undefined): void {
    const request = call?.request
    if (request === null || request === undefined) return
    const { model } = this.#observed
    if (!model.isLive(txn.session)) {
      demand(txn.type === 'refuse', this.id, () => `${formatZxid(zxid)} serves an ended session`)
      return
    }
    if (request.type === 'close-session') {
      const closes = txn.type === 'close-session' && txn.closed === txn.session
      demand(closes, this.id, () => `${formatZxid(zxid)} does not close its session`)
      return
    }
    if (request.type === 'reconfigure') {
      this.#validateReconfiguration(request, txn, zxid)
      return
    }
    const identities = this.#observed.history.sessionOf(txn, model)?.identities ?? [superuser]
    const { timeMs, session, requestId } = txn
    const outcome = decide(request, { session, identities }, model.tree)
    demand(
      isSame(inOneOrder(txn), inOneOrder({ timeMs, session, requestId, ...outcome })),
      this.id,
      () =>
        `${formatZxid(zxid)} is ${JSON.stringify(txn)}; the request ${JSON.stringify(request)} ` +
        `must result in ${JSON.stringify(outcome)}`,
    )
  }

  /**
   * Checks a reconfiguration. A request with a stale version must get BAD_VERSION or RECONFIG_IN_PROGRESS. Any other
   * request installs exactly its members, or is refused with a code other than BAD_VERSION. Such a refusal is always
   * accepted, because only the leader knows whether enough new voters are synchronized.
   */
  #validateReconfiguration({ members, version }: Reconfiguration, txn: Txn, zxid: Zxid): void {
    const current = this.#observed.model.configuration?.version ?? 0
    const isStale = version !== -1 && version !== current
    const holds =
      txn.type === 'refuse'
        ? isStale === (txn.code === 'BAD_VERSION') || txn.code === 'RECONFIG_IN_PROGRESS'
        : txn.type === 'configure' &&
          !isStale &&
          txn.configuration.version === current + 1 &&
          JSON.stringify(txn.configuration.members) === JSON.stringify(members)
    demand(
      holds,
      this.id,
      () =>
        `${formatZxid(zxid)} is ${JSON.stringify(txn)}; the request for version ${current} ` +
        `was ${JSON.stringify({ members, version })}`,
    )
  }
}

/** Fields that are not compared here, because the reference model checks them when it applies the txn (D3, Q1). */
const counters = ['version', 'parentCreateCount']

/** Compares txns by all their fields but the counters. */
function isSame(one: unknown, other: unknown): boolean {
  if (typeof one !== 'object' || typeof other !== 'object' || one === null || other === null) {
    return one === other
  }
  const [fields, others] = [new Map(Object.entries(one)), new Map(Object.entries(other))]
  if (fields.size !== others.size) return false
  return [...fields].every(
    ([name, value]) =>
      others.has(name) && (counters.includes(name) || isSame(value, others.get(name))),
  )
}
