/**
 * Z3: of any two peers' committed histories, one is a prefix of the other. Each page (batch of txns) that a peer
 * commits either is in the global committed log, with the same zxid and CRC, or extends that log. A follower may commit
 * ahead of its leader only up to the zxid of a LEADER-ACK, by which the leader says how far its own log is durable.
 */
import { formatZxid, type Message, type Page, type PeerId } from '@conclave/core/internal'
import type { Invariant, Observed, ObservedPeer, Step } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class PrefixConsistency implements Invariant {
  readonly id = 'Z3'
  readonly #observed: Observed
  /** True if the current step extends the committed log. */
  #extendsLog = false
  /** The highest zxid sent to each peer in a LEADER-ACK. */
  readonly #allowed = new Map<PeerId, number>()

  constructor(observed: Observed) {
    this.#observed = observed
  }

  onStep({ peer, before, after }: Step): void {
    if (after.lastCommitted === before.lastCommitted) return
    demand(
      !this.#extendsLog ||
        before.status.role === 'leader' ||
        after.lastCommitted <= (this.#allowed.get(peer.id) ?? 0),
      this.id,
      () => `peer ${peer.id} commits ${formatZxid(after.lastCommitted)} before its leader does`,
    )
    this.#extendsLog = false
    const { committed } = this.#observed
    for (const page of peer.appended.between(before.lastCommitted, after.lastCommitted)) {
      const known = committed.pageAt(page.last)
      demand(
        known?.crc === page.crc,
        this.id,
        () => `peer ${peer.id} commits ${formatZxid(page.last)}, which is not the committed page`,
      )
    }
    demand(
      committed.pageAt(after.lastCommitted) !== undefined,
      this.id,
      () => `peer ${peer.id} commits up to ${formatZxid(after.lastCommitted)}, where no page ends`,
    )
  }

  onSend(_from: ObservedPeer, to: PeerId, message: Message): void {
    if (message.type !== 'leader-ack') return
    this.#allowed.set(to, Math.max(message.upTo, this.#allowed.get(to) ?? 0))
  }

  /** Called before `onStep` of the same step. */
  onCommitted(peer: ObservedPeer, page: Page): void {
    this.#extendsLog = true
    const { end } = this.#observed.committed
    demand(
      page.previousLast === end.last && page.previousCrc === end.crc,
      this.id,
      () =>
        `peer ${peer.id} commits a page after ${formatZxid(page.previousLast)}, ` +
        `but the committed log ends at ${formatZxid(end.last)}`,
    )
  }
}
