/**
 * The interface of the consensus layer (zab/zab.ts) that the leader's request processing uses. A "round" is an exchange
 * of pings in which a quorum confirms that this peer still leads. Linearizable reads and the acknowledgements of
 * session heartbeats wait for one.
 */
import type { Member } from '../ensemble/configuration.ts'
import type { Zxid } from '../zxid.ts'

export interface Agreement {
  /** An upper bound of the zxids that any peer has committed. This peer may not have committed or applied it yet. */
  readonly readIndex: Zxid
  /** Returns the number of the next round, which has not started yet. */
  nextRound(): number
  /** Asks for a round at once, or right after the running one, and returns its number. */
  requestRound(): number
  /** Returns true if a quorum of these members, this peer included, is synced with it. */
  hasSyncedQuorum(members: readonly Member[]): boolean
}
