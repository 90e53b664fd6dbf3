/**
 * Z9: when a page (batch of txns) is committed, a quorum has it on disk, with everything before it. This looks at the
 * disks themselves, not at acks.
 *
 * A peer that has lost its store still counts with the pages that it had, until an established leader has brought it up
 * to date. That is safe because it cannot vote until then (Z19): any quorum of the other peers contains a peer that
 * still has the page.
 */
import { formatMembers, formatZxid, type Member, type Page } from '@conclave/core/internal'
import { suffices } from '../../model/sufficiency.ts'
import type { Invariant, Observed, ObservedPeer } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class CommitOnQuorum implements Invariant {
  readonly id = 'Z9'
  readonly #observed: Observed

  constructor(observed: Observed) {
    this.#observed = observed
  }

  onCommitted(peer: ObservedPeer, page: Page): void {
    const holders = new Set<number>()
    for (const one of this.#observed.peers.values()) {
      // An earlier ack stays valid if the store is lost later.
      const disks = [one.durable, ...one.lost]
      if (disks.some((disk) => disk.holds(page))) holders.add(one.id)
    }
    for (const members of this.#quorumsOf(page)) {
      demand(
        suffices(members, (id) => holders.has(id)),
        this.id,
        () =>
          `peer ${peer.id} commits ${formatZxid(page.last)}, which is durable only at ` +
          `${[...holders].join() || 'none'} of the members ${formatMembers(members)}`,
      )
    }
  }

  /** Returns the member lists that each need a quorum: the committed one, and any new one in the page (Z18). */
  #quorumsOf(page: Page): readonly (readonly Member[])[] {
    const { model, founders } = this.#observed
    const before = model.configuration?.members ?? founders
    if (!page.reconfigures) return [before]
    const txn = this.#observed.txnsOf(page).at(-1)
    return txn?.type === 'configure' ? [before, txn.configuration.members] : [before]
  }
}
