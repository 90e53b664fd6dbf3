/**
 * The part of agreement that the request router uses while this peer leads: quorum rounds, for
 * linearizable reads and for acknowledging session heartbeats, and the members that are synced.
 * `zab/zab.ts` implements it.
 */
import type { Member } from '../ensemble/configuration.ts'
import type { Zxid } from '../zxid.ts'

export interface Agreement {
  /** No peer has committed a page after this zxid. This peer may not have committed or applied it yet. */
  readonly readIndex: Zxid
  /** Returns the number of the next round, which begins after all that has happened so far. */
  nextRound(): number
  /** Asks for a round at once, or right after the running one, and returns its number. */
  requestRound(): number
  /** Returns true if a quorum of these members, this peer included, is synced with it. */
  hasSyncedQuorum(members: readonly Member[]): boolean
}
