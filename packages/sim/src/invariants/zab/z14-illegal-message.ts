/**
 * Z14: a peer disconnects on a message that is illegal for its phase, epoch or role. Links are FIFO, and no message
 * survives a reconnect, so this never happens between correct peers. More generally, any disconnect whose reason names
 * an invariant (such as "Z5: …") is reported as a violation of that invariant.
 */
import type { Invariant, Step } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class IllegalMessage implements Invariant {
  readonly id = 'Z14'

  onStep({ peer, effects }: Step): void {
    for (const effect of effects) {
      if (effect.type !== 'disconnect') continue
      const rule = /\b[A-Z]\d{1,2}(?=:)/.exec(effect.reason)?.[0]
      demand(
        rule === undefined,
        rule ?? this.id,
        () => `peer ${peer.id} breaks the link with ${effect.peer}: ${effect.reason}`,
      )
    }
  }
}
