/** Gives a turn to a writer that keeps losing its races. It takes a ticket below the queue's root, and the workers wait for that. */
import type { Session } from '@conclave/core'
import { Turn } from '../../support/writes/turns.ts'
import type { QueueState } from '../queue-state.ts'

export class WriterTurns {
  readonly #state: QueueState
  #own: { readonly session: Session; readonly turn: Turn } | undefined
  /** The last ticket that this writer has let pass. */
  #passed: QueueState['lastTicket']

  constructor(state: QueueState) {
    this.#state = state
  }

  get mustWait(): boolean {
    return this.#own === undefined && this.#state.lastTicket !== this.#passed
  }

  /** Lets the tickets pass that a worker of this app has seen. */
  async wait(session: Session, signal: AbortSignal): Promise<void> {
    this.#passed = this.#state.lastTicket
    await this.#turnIn(session).waitWithoutTicket(this.#passed ?? 0, signal)
  }

  /** Waits until this writer's ticket is the first. */
  async take(session: Session, signal: AbortSignal): Promise<void> {
    if (this.#own?.session !== session) this.#own = { session, turn: this.#turnIn(session) }
    await this.#own.turn.wait(signal)
  }

  leave(): void {
    this.#own?.turn.leave()
    this.#own = undefined
  }

  #turnIn(session: Session): Turn {
    const { layout, host, timers } = this.#state
    return new Turn(session, layout.root, host.sessions.entropy.id(), timers)
  }
}
