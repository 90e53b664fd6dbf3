/**
 * The graceful transfer of leadership. The leader stops accepting requests, waits until every synced learner has
 * acknowledged its whole log, and sends GOODBYE. If GOODBYE names a successor, no other peer is a candidate in the next
 * election.
 */
import type { PeerId } from '../ids.ts'
import type { Learner } from './learner.ts'
import type { ZabState } from './state.ts'

export class HandOver {
  readonly #state: ZabState
  readonly #learners: ReadonlyMap<PeerId, Learner>
  #untilMs: number | null = null
  #successor: PeerId | null = null
  #hasSentGoodbye = false

  constructor(state: ZabState, learners: ReadonlyMap<PeerId, Learner>) {
    this.#state = state
    this.#learners = learners
  }

  get isBegun(): boolean {
    return this.#untilMs !== null
  }

  /** True after GOODBYE. */
  get hasSentGoodbye(): boolean {
    return this.#hasSentGoodbye
  }

  /** Takes no new requests from now on. */
  begin(successor: PeerId | null): void {
    this.#successor = successor
    this.#untilMs = this.#state.nowMs + this.#state.options.timing.silentPeerMs
    this.#state.machine.drain()
  }

  /**
   * Returns true once all proposals are committed and acknowledged by every synced learner, and the leader's own read
   * lease is returned; or on timeout.
   */
  isDue(outstandingCount: number, isLeaseReturned: boolean): boolean {
    if (this.#untilMs === null) return false
    const { machine, nowMs } = this.#state
    const isDrained = machine.waitingCount === 0 && outstandingCount === 0 && isLeaseReturned
    return (isDrained && this.#synced.every(this.#isCaughtUp)) || nowMs >= this.#untilMs
  }

  /**
   * Sends GOODBYE. Names the successor only if it is a connected, up-to-date voter; otherwise a normal election
   * follows.
   */
  sendGoodbye(): void {
    const successor = this.#synced.find(({ peer }) => peer === this.#successor)
    const canSucceed =
      successor !== undefined &&
      this.#isCaughtUp(successor) &&
      this.#state.quorum.voters.has(successor.peer)
    for (const { peer } of this.#synced) {
      // With a successor, GOODBYE must be the last message on the link: if a vote overtook it, the learner would become
      // a candidate itself. Without a successor, both messages start the same election.
      if (canSucceed)
        this.#state.output.dismiss(peer, { type: 'goodbye', successor: successor.peer })
      else this.#state.send(peer, { type: 'goodbye' })
    }
    this.#hasSentGoodbye = true
  }

  get #synced(): readonly Learner[] {
    return [...this.#learners.values()].filter(({ stage }) => stage === 'synced')
  }

  readonly #isCaughtUp = ({ ackedUpTo }: Learner): boolean =>
    ackedUpTo === this.#state.history.end.last
}
