/**
 * Quorum rounds prove that a leader was still the leader at some moment after a request arrived. A round is a number on
 * a ping. A learner that still follows echoes the number, which also confirms every earlier round. Three things wait
 * for a round: linearizable reads, acknowledgements of session heartbeats, and the admission of a peer that has lost
 * its store (invariants C7, C8, S4 and Z19 in PROTOCOL.md).
 */
import type { Quorum } from '../ensemble/quorum.ts'
import type { PeerId } from '../ids.ts'

export class Rounds {
  readonly #confirmations = new Map<PeerId, number>()
  #last = 0
  #wanted = 0

  /** The number of the next round. */
  get next(): number {
    return this.#last + 1
  }

  /** Asks for a round before the next heartbeat, and returns its number. */
  request(): number {
    this.#wanted = this.next
    return this.next
  }

  /** Returns true if a requested round has not begun and no other round is running. */
  isDue(confirmed: number): boolean {
    return this.#wanted > this.#last && confirmed >= this.#last
  }

  /**
   * Begins a round and returns its number. The round proves leadership after everything that
   * happened so far.
   */
  begin(self: PeerId): number {
    this.#last += 1
    this.#confirmations.set(self, this.#last)
    return this.#last
  }

  onConfirmation(peer: PeerId, round: number): void {
    if (round > this.#last) return
    this.#confirmations.set(peer, Math.max(round, this.#confirmations.get(peer) ?? 0))
  }

  forget(peer: PeerId): void {
    this.#confirmations.delete(peer)
  }

  /** Returns the last round that a quorum has confirmed. */
  confirmed(quorum: Quorum): number {
    return quorum.reachedBy(this.#confirmations)
  }
}
