/**
 * Z12: a peer acknowledges only state that is durable on its disk. This covers the history in ACK, ACK-LD, ACK-E and
 * the peer's vote for itself, and the epoch in LEADERINFO, ACK-E and ACK-LD. Each sent message is compared with the
 * simulated disk.
 */
import { formatZxid, type Message, type PeerId, type Zxid } from '@conclave/core/internal'
import type { Invariant, ObservedPeer } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class AckIsDurable implements Invariant {
  readonly id = 'Z12'

  onSend(from: ObservedPeer, _to: PeerId, message: Message): void {
    switch (message.type) {
      case 'ack':
      case 'diff-ack':
        this.#demandHistory(from, message.upTo, message.type)
        break
      case 'ack-new-leader':
        this.#demandHistory(from, message.upTo, message.type)
        this.#demandEpoch(from, from.durable.currentEpoch, message.epoch, message.type)
        break
      case 'ack-epoch':
        this.#demandEpoch(from, from.durable.acceptedEpoch, message.epoch, message.type)
        this.#demandHistory(from, message.end.last, message.type)
        break
      case 'leader-info':
        this.#demandEpoch(from, from.durable.acceptedEpoch, message.epoch, message.type)
        break
      case 'notification':
        if (message.role === 'looking' && message.vote.leader === from.id) {
          this.#demandHistory(from, message.vote.last, 'vote')
        }
        break
      default:
        break
    }
  }

  #demandHistory(from: ObservedPeer, upTo: Zxid, what: string): void {
    const { durable } = from
    demand(
      upTo <= durable.start.last || durable.pageAt(upTo) !== undefined,
      this.id,
      () =>
        `the ${what} of peer ${from.id} confirms ${formatZxid(upTo)}, ` +
        `but only ${formatZxid(durable.end.last)} is durable`,
    )
  }

  #demandEpoch(from: ObservedPeer, durable: number, said: number, what: string): void {
    demand(
      durable === said,
      this.id,
      () =>
        `the ${what} of peer ${from.id} confirms epoch ${said}, but the durable one is ${durable}`,
    )
  }
}
