/**
 * Z14: a peer disconnects on a message that is illegal for its phase, epoch or role. Links are FIFO, and no message
 * survives a reconnect, so this never happens between correct peers. More generally, any disconnect whose reason names
 * an invariant (such as "Z5: …") is reported as a violation of that invariant.
 *
 * The exception is a link that the sender has already dropped. It may since have taken another role, which the receiver
 * can learn from a third peer before the last messages of that link arrive.
 */
import type { Invariant, Step } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class IllegalMessage implements Invariant {
  readonly id = 'Z14'
  /** `a>b` from when a has dropped its link with b until b has a new one. */
  readonly #dropped = new Set<string>()

  onStep({ peer, events, effects }: Step): void {
    for (const event of events)
      if (event.type === 'link-up') this.#dropped.delete(`${event.peer}>${peer.id}`)
    for (const effect of effects) {
      if (effect.type !== 'disconnect') continue
      this.#dropped.add(`${peer.id}>${effect.peer}`)
      const isStale = this.#dropped.has(`${effect.peer}>${peer.id}`)
      const rule = /\b[A-Z]\d{1,2}(?=:)/.exec(effect.reason)?.[0]
      demand(
        rule === undefined || (isStale && rule === this.id),
        rule ?? this.id,
        () => `peer ${peer.id} breaks the link with ${effect.peer}: ${effect.reason}`,
      )
    }
  }
}
