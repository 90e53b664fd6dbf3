/**
 * The leader's half of linearizable reads and `sync()` (host/quorum-reads.ts): the requests that wait
 * for a quorum round. A new leadership starts with an empty list; the hosts ask again.
 *
 * A round is an exchange of pings in which a quorum confirms the leadership. Without it, a deposed leader could serve
 * stale reads.
 *
 * A follower that is a quorum together with the leader needs no round, so its requests wait here only during a pause.
 *
 * Invariant C7: a request in this queue is answered only after a round that began after the request arrived.
 */
import { assert } from '../assert.ts'
import { Fifo } from '../fifo.ts'
import type { PeerId } from '../ids.ts'

export interface PendingReadIndex {
  readonly from: PeerId
  /** The request's id, as its sender numbered it. */
  readonly sync: number
  /** The quorum round that must be confirmed before the answer. */
  readonly round: number
}

export class ReadIndexQueue {
  readonly #open = new Fifo<PendingReadIndex>()
  #lastRound = 0

  add(request: PendingReadIndex): void {
    assert(request.round >= this.#lastRound, 'C7: round numbers never decrease')
    this.#lastRound = request.round
    this.#open.push(request)
  }

  /** Removes and returns the requests that wait for this round or an earlier one. */
  takeConfirmed(round: number): readonly PendingReadIndex[] {
    const confirmed: PendingReadIndex[] = []
    while ((this.#open.first?.round ?? Infinity) <= round) {
      confirmed.push(this.#open.shift() as PendingReadIndex)
    }
    return confirmed
  }

  /** Drops a peer's requests, because the link to it is gone. */
  forget(peer: PeerId): void {
    this.#open.keep(({ from }) => from !== peer)
  }
}
