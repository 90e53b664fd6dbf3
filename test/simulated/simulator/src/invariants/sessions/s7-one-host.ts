/**
 * S7: only a session's current host (the peer that serves it) acts for the session. Each logged write was submitted at
 * the peer that was the host at that position in the log. A session moves only to a peer that requested the move, and
 * only if that peer knew the session's latest create or move txn.
 */
import { formatZxid, type Txn, type Zxid } from '@conclave/core/internal'
import type { Call } from '../../observed/history.ts'
import type { Invariant, Observed } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class OneHost implements Invariant {
  readonly id = 'S7'
  readonly #observed: Observed

  constructor(observed: Observed) {
    this.#observed = observed
  }

  beforeTxn(txn: Txn, zxid: Zxid, call: Call | undefined): void {
    const { history, model } = this.#observed
    if (txn.requestId !== 0) {
      const host = model.session(txn.session)?.host
      // A write that no client requested is reported by c1-write-accounting.ts.
      const isOfHost = call === undefined || call.peer === host
      const isFromCurrentHost = history.sessionOf(txn, model)?.peer === host && isOfHost
      demand(
        isFromCurrentHost,
        this.id,
        () =>
          `${formatZxid(zxid)} is a write of session ${txn.session} from peer ${call?.peer ?? 0}, ` +
          `but its host is peer ${host ?? 0}`,
      )
    }
    if (txn.type !== 'move-session') return
    const replaced = model.session(txn.moved)?.hostedSince
    const isAskedFor = history.sessionCalls.some(
      ({ peer, moves }) =>
        peer === txn.host && moves?.session === txn.moved && moves.replaces === replaced,
    )
    demand(
      isAskedFor,
      this.id,
      () =>
        `${formatZxid(zxid)} moves session ${txn.moved} to peer ${txn.host}, which did not request it`,
    )
  }

  atEnd(): void {
    const { history, model } = this.#observed
    for (const { id, peer, isOpen, isReadOnly, hostedSince } of history.sessions) {
      demand(
        !isOpen || isReadOnly || model.session(id)?.hostedSince === hostedSince,
        this.id,
        () => `peer ${peer} still has session ${id}, which has moved`,
      )
    }
  }
}
