/**
 * The interface of the state machine that the consensus layer (Zab) drives: it learns who leads, applies committed
 * pages (batches of txns) in order, and drafts the next page. `peer/request-router.ts` implements it. The only txns
 * that Zab reads itself are configurations.
 *
 * A learner is a follower or observer. A round is a numbered ping by which a quorum confirms the leadership.
 */
import type { Configuration } from '../ensemble/configuration.ts'
import type { PeerId } from '../ids.ts'
import type { Replica } from '../state/replica.ts'
import type { ForwardedRequest, SessionMove, SessionRequest } from '../state/request.ts'
import type { Zxid } from '../zxid.ts'
import type { SessionHeartbeats } from '../step/messages.ts'
import type { Page, PageDraft } from '../state/page.ts'
import type { PageEnd } from '../zxid.ts'

export interface StateMachine {
  /** The end of the last applied page. */
  readonly end: PageEnd
  /** The digest of the replicated state at `end`. */
  readonly digest: string
  /** Applies the next committed page. Returns the number of watch events that it caused. */
  apply(page: Page): number

  /** Replaces everything applied so far by a received snapshot. */
  replaceReplica(replica: Replica): void

  /** This peer is now an established leader, and has applied its history. */
  lead(epoch: number): void
  /** This peer is now synced with an established leader, and has applied the log up to the zxid in UPTODATE. */
  follow(leader: PeerId, epoch: number): void
  /** There is no leader now. */
  dropLeader(): void
  /** Changes this peer's server id, which ends the sessions that it hosts. */
  renumber(id: PeerId): void
  /** Ends the sessions that this peer hosts. Their open writes have an unknown outcome. */
  endSessions(detail: string): void

  /** The last applied configuration, or `null` before founding. */
  readonly configuration: Configuration | null
  /** Leader: writes a configuration as the last txn of a page. */
  configure(configuration: Configuration): void
  /** Leader: true until the last configuration that it has begun is applied. */
  readonly isReconfiguring: boolean

  /** Returns the next page's txns, or `null`. Its zxids follow `previous`, or begin the epoch. */
  nextDraft(previous: PageEnd): PageDraft | null
  /** Number of txns that wait for a page. */
  readonly waitingCount: number
  /** True if the epoch has no zxid left for another request. */
  readonly counterExhausted: boolean
  /** Stops preparing txns: this leadership ends. */
  drain(): void

  /** Takes requests from a synced learner. Returns why its link must end, or `null`. */
  onRequests(from: PeerId, requests: readonly ForwardedRequest[]): string | null
  onSessionRequests(from: PeerId, requests: readonly SessionRequest[]): void
  onSessionMoves(from: PeerId, requests: readonly SessionMove[]): void
  /**
   * Leader: a learner asks up to which zxid it must apply for a linearizable read. `sync` is the request's id. If `isConfirmed`,
   * the request itself proves the leadership, and needs no round.
   */
  onSyncRequest(from: PeerId, sync: number, isConfirmed: boolean): void
  onSyncReply(sync: number, upTo: Zxid): void
  /**
   * Leader: the link to a learner is gone, so its read index requests and session heartbeats no
   * longer count.
   */
  onLearnerGone(peer: PeerId): void
  /** Leader: a quorum has confirmed this round, and so every earlier one. */
  onRoundConfirmed(round: number): void

  /** Returns the next numbered list of heartbeats (`proofs`) of the sessions that this peer hosts, for the leader. */
  takeSessionHeartbeats(): SessionHeartbeats | null
  onSessionHeartbeats(from: PeerId, proofs: SessionHeartbeats): void
  /**
   * Leader: returns the number of the last heartbeat list from `peer` that may be acknowledged, or 0. A list qualifies
   * once a quorum has confirmed a round that began after the list arrived.
   */
  proofsAcknowledged(peer: PeerId): number
  /**
   * Learner: takes the acknowledgement from a ping. `proposed` is the last zxid that the leader had
   * proposed when it sent the ping.
   */
  onHeartbeatsAcknowledged(number: number, proposed: Zxid): void
}
