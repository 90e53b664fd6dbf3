/**
 * S8: when a session's expiry is committed, its host (the peer that serves it) already considers it dead: the session's
 * local deadline has passed by the host's clock. So a lock holder's abort signal fires before another session can get
 * the lock.
 */
import { formatZxid, type Page } from '@conclave/core/internal'
import type { SessionHistory } from '../../observed/history.ts'
import type { Invariant, Observed, ObservedPeer } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class LocalDeadline implements Invariant {
  readonly id = 'S8'
  readonly #observed: Observed

  constructor(observed: Observed) {
    this.#observed = observed
  }

  onCommitted(_peer: ObservedPeer, page: Page): void {
    for (const txn of this.#observed.txnsOf(page)) {
      if (txn.type !== 'close-session' || txn.reason !== 'expired') continue
      for (const session of this.#observed.history.placesOf(txn.closed)) {
        if (session.isOpen) this.#check(session, page)
      }
    }
  }

  /**
   * Checks one host. A session that has moved can have several: a former host that has not yet applied the move must
   * also consider the session dead.
   */
  #check({ id, peer }: SessionHistory, page: Page): void {
    const host = this.#observed.peers.get(peer)
    if (host?.isRunning !== true) return
    const deadlineMs = host.sessionDeadlineMs(id)
    demand(
      deadlineMs === undefined || deadlineMs <= host.nowMs,
      this.id,
      () =>
        `session ${id} expires in ${formatZxid(page.last)}, but its host ${host.id} considers it ` +
        `alive for another ${(deadlineMs as number) - host.nowMs} ms`,
    )
  }
}
