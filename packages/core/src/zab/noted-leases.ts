/**
 * The read leases that may still last, as far as this peer knows. A leader notes a lease before it grants it, and a
 * learner notes those that a ping names. A new leader collects the notes of its quorum. held-lease.ts explains leases.
 *
 * Invariant C12: a lease is noted by a quorum, and each note outlasts it. A note outlasts links, leaders and membership.
 */
import type { PeerId } from '../ids.ts'
import { readLeaseMs } from '../limits.ts'
import type { LeaseNote } from '../step/messages.ts'

/** Stands for every member, in the notes of a peer that has restarted and so has forgotten the real ones. */
export const anyMember: PeerId = 0

export class NotedLeases {
  readonly #untilMs = new Map<PeerId, number>()
  #nowMs = 0
  #hasForgotten: boolean

  /** `hasForgotten` is true if this peer may have had notes in an earlier run. */
  constructor(hasForgotten: boolean) {
    this.#hasForgotten = hasForgotten
  }

  get isEmpty(): boolean {
    return this.#untilMs.size === 0
  }

  get holders(): Iterable<PeerId> {
    return this.#untilMs.keys()
  }

  /** The notes, for another peer. */
  get all(): LeaseNote[] {
    return [...this.holders].map((holder) => [holder, Math.ceil(this.leftMs(holder))])
  }

  /** When the next note ends. */
  get earliestMs(): number {
    return Math.min(...this.#untilMs.values())
  }

  /** Advances the clock. If the machine has slept, the notes only last longer. */
  tick(nowMs: number): void {
    this.#nowMs = nowMs
    if (this.#hasForgotten) this.note(anyMember)
    this.#hasForgotten = false
    for (const [holder, untilMs] of this.#untilMs) {
      if (untilMs <= nowMs) this.#untilMs.delete(holder)
    }
  }

  leftMs(holder: PeerId): number {
    return (this.#untilMs.get(holder) ?? this.#nowMs) - this.#nowMs
  }

  note(holder: PeerId, forMs = readLeaseMs): void {
    if (forMs > this.leftMs(holder)) this.#untilMs.set(holder, this.#nowMs + forMs)
  }

  /** Takes the holders from the ping of an established leader, which knows of every lease that lasts. */
  replace(holders: readonly PeerId[]): void {
    for (const holder of this.holders) if (!holders.includes(holder)) this.forget(holder)
    for (const holder of holders) this.note(holder)
  }

  forget(holder: PeerId): void {
    this.#untilMs.delete(holder)
  }
}
