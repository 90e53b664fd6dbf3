/** S1: the id of a session is never used again. Each host opens the session only once. */
import type { Zxid } from '@conclave/core/internal'
import type { SessionCall } from '../../observed/history.ts'
import type { Invariant, ObservedPeer } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'

export class SessionIds implements Invariant {
  readonly id = 'S1'
  readonly #opened = new Set<Zxid>()

  onSessionAnswer(peer: ObservedPeer, { answer }: SessionCall): void {
    if (answer === null || !('session' in answer)) return
    demand(
      !this.#opened.has(answer.hostedSince),
      this.id,
      () => `peer ${peer.id} opens session ${answer.session} a second time`,
    )
    this.#opened.add(answer.hostedSince)
  }
}
