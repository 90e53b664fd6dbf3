/**
 * Z13: when a learner (follower or observer) acknowledges NEWLEADER, its durable log has everything that the leader had
 * logged before sending NEWLEADER. The log has no page (batch of txns) that the leader lacks: such pages must be
 * removed from the disk, not only from memory (ZOOKEEPER-3701).
 */
import {
  formatZxid,
  noPage,
  type Message,
  type PageEnd,
  type PeerId,
  type Zxid,
} from '@conclave/core/internal'
import type { Invariant, Observed, ObservedPeer, Step } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class SyncTarget implements Invariant {
  readonly id = 'Z13'
  readonly #observed: Observed
  /** The end of each peer's log before its last step. That step may have appended new pages. */
  readonly #logged = new Map<PeerId, Zxid>()
  /** What each learner must have, by leader and learner. */
  readonly #targets = new Map<string, PageEnd>()

  constructor(observed: Observed) {
    this.#observed = observed
  }

  onStep({ peer, before }: Step): void {
    this.#logged.set(peer.id, before.lastLogged)
  }

  onSend(from: ObservedPeer, to: PeerId, message: Message): void {
    if (message.type === 'new-leader') this.#noteTarget(from, to)
    if (message.type !== 'ack-new-leader') return
    const leader = this.#observed.peers.get(to)
    // A leader that has stopped, or that leads another epoch, never counts this message.
    if (leader?.isRunning !== true || leader.appended.currentEpoch !== message.epoch) return
    for (const page of from.durable.pages) {
      demand(
        leader.appended.holds(page),
        this.id,
        () =>
          `peer ${from.id} joins ${to} with ${formatZxid(page.last)}, which ${to} does not have`,
      )
    }
    const target = this.#targets.get(`${to}>${from.id}`) ?? noPage
    demand(
      from.durable.holds(target),
      this.id,
      () => `peer ${from.id} joins ${to} without ${formatZxid(target.last)}, which ${to} has`,
    )
  }

  #noteTarget(leader: ObservedPeer, learner: PeerId): void {
    const { appended } = leader
    const logged = this.#logged.get(leader.id) ?? appended.end.last
    const target = logged === appended.start.last ? appended.start : appended.pageAt(logged)
    this.#targets.set(`${leader.id}>${learner}`, target ?? noPage)
  }
}
