/**
 * C8: a leader answers a learner's read index request only if a quorum has followed it since the read began. That quorum may
 * count the leader, the learner if it has asked in this epoch, and every peer that has echoed a round which began after the request.
 *
 * C7 sees a missing confirmation only when another leader has committed meanwhile. This check sees each one.
 */
import { formatMembers, type Message, type PeerId } from '@conclave/core/internal'
import { demand } from '../../kernel/violation.ts'
import { suffices } from '../../model/sufficiency.ts'
import type { Invariant, Step } from '../../observed/observation.ts'

/** What the leader of one epoch has sent and received. */
interface Leadership {
  lastRound: number
  readonly echoes: Map<PeerId, number>
  /** By sender and id: the epoch that the request has named, and the last round that had begun when it arrived. */
  readonly requests: Map<string, { readonly epoch: number; readonly afterRound: number }>
}

export class ConfirmedReads implements Invariant {
  readonly id = 'C8'
  readonly #leaderships = new Map<number, Leadership>()

  onStep(step: Step): void {
    const { status, currentEpoch } = step.before
    if (status.role !== 'leader') return
    const leadership = this.#leadershipOf(currentEpoch)
    for (const event of step.events)
      if (event.type === 'message-received')
        noteReceived(leadership, currentEpoch, event.from, event.message)
    for (const effect of step.effects) {
      if (effect.type !== 'send') continue
      for (const message of effect.messages) {
        if (message.type === 'ping')
          leadership.lastRound = Math.max(leadership.lastRound, message.round)
        if (message.type === 'sync-reply') this.#check(step, leadership, effect.to, message)
      }
    }
  }

  #check(
    { peer, before, after }: Step,
    { echoes, requests }: Leadership,
    to: PeerId,
    { epoch, sync }: Extract<Message, { type: 'sync-reply' }>,
  ): void {
    const request = requests.get(`${to} ${sync}`)
    requests.delete(`${to} ${sync}`)
    const confirms = (id: PeerId): boolean =>
      id === peer.id ||
      (id === to && request?.epoch === epoch) ||
      (echoes.get(id) ?? 0) > (request?.afterRound ?? Infinity)
    // The step may have changed the configuration, before or after it has answered.
    const members = [before, after].map(({ configuration }) => configuration?.members ?? [])
    demand(
      members.some((list) => suffices(list, confirms)),
      this.id,
      () =>
        `leader ${peer.id} of epoch ${epoch} answers request ${sync} of peer ${to}, sent in epoch ${request?.epoch}, ` +
        `but no quorum of ${formatMembers(members[0] ?? [])} has confirmed it`,
    )
  }

  #leadershipOf(epoch: number): Leadership {
    const found = this.#leaderships.get(epoch) ?? {
      lastRound: 0,
      echoes: new Map(),
      requests: new Map(),
    }
    this.#leaderships.set(epoch, found)
    return found
  }
}

function noteReceived(
  { lastRound, echoes, requests }: Leadership,
  epoch: number,
  from: PeerId,
  message: Message,
): void {
  if (message.type === 'sync-request')
    requests.set(`${from} ${message.sync}`, { epoch: message.epoch, afterRound: lastRound })
  if (message.type === 'pong' && message.epoch === epoch)
    echoes.set(from, Math.max(message.round, echoes.get(from) ?? 0))
}
