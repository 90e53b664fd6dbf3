/**
 * Collects the effects of one step: one `send` per peer, one `deliver` per session, and appends in
 * order. Other modules of the core do not build these effects themselves.
 *
 * The core does no I/O. In each step it handles a batch of events, and returns effects for its caller to perform.
 */
import type { Delivery, Effect } from './effects.ts'
import type { PeerId, SessionId } from '../ids.ts'
import type { LogRecord } from './log-record.ts'
import type { Message } from './messages.ts'

export class StepOutput {
  #sends = new Map<PeerId, Message[]>()
  #deliveries = new Map<SessionId, Delivery[]>()
  #records: LogRecord[] = []
  #effects: Effect[] = []
  #stepsAgain = false
  /** Peers to which nothing more is sent on the current link. */
  readonly #dismissed = new Set<PeerId>()
  /** Number of the last append, counting the one that this step is collecting. */
  #lastSeq = 0

  /** Adds records to the step's append. Returns its `seq`, which a later `log-synced` confirms. */
  append(...records: readonly LogRecord[]): number {
    if (this.#records.length === 0) this.#lastSeq += 1
    for (const record of records) this.#records.push(record)
    return this.#lastSeq
  }

  send(to: PeerId, message: Message): void {
    if (this.#dismissed.has(to)) return
    const messages = this.#sends.get(to)
    if (messages === undefined) this.#sends.set(to, [message])
    else messages.push(message)
  }

  deliver(to: SessionId, item: Delivery): void {
    const items = this.#deliveries.get(to)
    if (items === undefined) this.#deliveries.set(to, [item])
    else items.push(item)
  }

  /** Adds an effect that has no method of its own here. */
  add(effect: Exclude<Effect, { type: 'send' | 'deliver' | 'append-log' | 'step-again' }>): void {
    this.#effects.push(effect)
  }

  /** Asks for another step, even if no event arrives. */
  stepAgain(): void {
    this.#stepsAgain = true
  }

  /** Sends a final message on the current link. The receiver then closes the link and reconnects. */
  dismiss(to: PeerId, message: Message): void {
    this.send(to, message)
    this.#dismissed.add(to)
  }

  /** Resumes sending to a dismissed peer, once it has reconnected. */
  welcome(to: PeerId): void {
    this.#dismissed.delete(to)
  }

  /** Drops the step's messages to a peer, because the link is gone. */
  dropSends(to: PeerId): void {
    this.#sends.delete(to)
  }

  /**
   * Returns the effects of the step and starts a new one. The append is first, because disks are
   * slowest.
   */
  take(): Effect[] {
    const effects: Effect[] = []
    if (this.#records.length > 0) {
      effects.push({ type: 'append-log', seq: this.#lastSeq, records: this.#records })
    }
    for (const [to, messages] of this.#sends) effects.push({ type: 'send', to, messages })
    for (const [to, items] of this.#deliveries) effects.push({ type: 'deliver', to, items })
    // No `push(...effects)`: thousands of sessions can open in one step, too many for arguments.
    for (const effect of this.#effects) effects.push(effect)
    if (this.#stepsAgain) effects.push({ type: 'step-again' })
    this.#records = []
    // New maps instead of `clear()`: in V8, a cleared map's previous hash table points to its next one. Once one table
    // is in the old generation, that chain would keep everything sent since alive until a full garbage collection.
    if (this.#sends.size > 0) this.#sends = new Map()
    if (this.#deliveries.size > 0) this.#deliveries = new Map()
    this.#effects = []
    this.#stepsAgain = false
    return effects
  }
}
