/**
 * The reasons why a peer with discovery is not ready, as data. reasons.ts turns them into sentences for the status.
 *
 * A lookup asks discovery (DNS, for example) for the replicas' addresses. A probe is a short connection to one address,
 * in which two peers exchange their state. To bootstrap is to create a new ensemble without data.
 */
import type { MemberAddress } from '../../ensemble/configuration.ts'
import type { EnsembleId, PeerId } from '../../ids.ts'

/** Why a peer does not know the state of all replicas that discovery lists. */
export type DiscoveryProblem =
  /** The peer waits for the result of a lookup. */
  | { readonly type: 'awaiting-lookup' }
  /** The last lookup failed, or is taking too long. */
  | { readonly type: 'lookup-failed'; readonly failure: string }
  /** The address has no recent probe result. */
  | { readonly type: 'awaiting-answer'; readonly address: MemberAddress }
  /** The last probe of an address failed. After a timeout, both flags are false. */
  | {
      readonly type: 'probe-failed'
      readonly failure: string
      /** True if a process accepted the connection, but the handshake failed, as with a wrong secret. */
      readonly isRefused: boolean
      /** True if the handshake has failed only by its timeout. */
      readonly isTimedOut?: boolean
      /** True if nothing listens on the port (ECONNREFUSED), so no replica runs there. */
      readonly isVacant: boolean
    }
  /** The peer at the address has data, but another `ensemble.name`. */
  | { readonly type: 'name-mismatch'; readonly address: MemberAddress; readonly name: string }

/** Why a peer without data can neither join nor bootstrap an ensemble. */
export type SearchObstacle =
  | DiscoveryProblem
  /** No ensemble answers, and the option `bootstrap` is false. */
  | { readonly type: 'bootstrap-off'; readonly problem: DiscoveryProblem | null }
  /** An ensemble with data answered earlier, so a bootstrap could create a second one. */
  | { readonly type: 'data-seen-earlier'; readonly networkProblem: string | null }
  /** Discovery finds fewer replicas than a bootstrap needs. */
  | { readonly type: 'too-few-to-bootstrap'; readonly found: number; readonly needed: number }
  /** Discovery does not list this peer itself. */
  | { readonly type: 'self-not-listed' }
  /** With a registry: this peer reaches other empty replicas, but none of them reaches it. */
  | { readonly type: 'not-reached'; readonly at: MemberAddress | undefined }
  /** The peer at the address requires a different number of replicas for a bootstrap. */
  | { readonly type: 'settings-mismatch'; readonly address: MemberAddress }
  /** The peer at the address discovers a different set of replicas. */
  | { readonly type: 'view-mismatch'; readonly address: MemberAddress }
  /** All `count` replicas agree, and one of them will bootstrap after a short wait. */
  | { readonly type: 'bootstrap-pending'; readonly count: number }
  /** Several ensembles answer, and the peer must not guess which is the right one. */
  | { readonly type: 'several-ensembles'; readonly ensembleIds: readonly EnsembleId[] }

/** Why replicas with a registry cannot recover their ensemble automatically. */
export type RecoveryBlocker =
  | SearchObstacle
  /** A quorum of the voters is running, and could elect a leader normally. */
  | { readonly type: 'quorum-running' }
  /** Discovery lists no replica that answers. */
  | { readonly type: 'none-listed' }
  /** Every replica with data has a corrupt store. */
  | { readonly type: 'all-stores-corrupt' }
  /** The ensemble still has a static member list, which automatic recovery does not support. */
  | { readonly type: 'static-member-list' }
  /** The replica at the address still has a leader. */
  | { readonly type: 'replica-has-leader'; readonly address: MemberAddress | undefined }
  /** The replica at the address does not use the registry yet. */
  | { readonly type: 'replica-has-volumes'; readonly address: MemberAddress | undefined }
  /** The replica at the address is shutting down, so it cannot take part in a bootstrap. */
  | { readonly type: 'replica-closing'; readonly address: MemberAddress | undefined }
  /** The replica at the address sees a different set of replicas, or is blocked itself. */
  | { readonly type: 'replica-disagrees'; readonly address: MemberAddress | undefined }

/** Obstacles that only occur with a registry. */
export type RecoveryObstacle =
  /** The recovered ensemble `by` has replaced this peer's, and the peer is about to join it. */
  | { readonly type: 'superseded'; readonly by: EnsembleId }
  /** The peer does not vote, because a replica of an ensemble that a recovery has split from its own must stop first. */
  | { readonly type: 'abstaining'; readonly rivalAt: MemberAddress | undefined }
  /** The quorum is lost, because the `missing` voters do not answer, but recovery cannot start. */
  | {
      readonly type: 'recovery-blocked'
      readonly missing: readonly PeerId[]
      readonly blocker: RecoveryBlocker
    }
  /** In `inMs`, the replicas will recover from a survivor's data, or bootstrap if no data is left. */
  | {
      readonly type: 'recovery-pending'
      readonly how: 'recover' | 'bootstrap'
      /** The replica that will perform the recovery or bootstrap. */
      readonly address: MemberAddress | undefined
      readonly inMs: number
    }

/** Why a peer is not ready. */
export type Obstacle =
  | RecoveryObstacle
  | SearchObstacle
  | Leaderless
  /** The peer has chosen an ensemble, which may still be electing its leader. */
  | { readonly type: 'joining'; readonly ensembleId: EnsembleId }
  /** The peer has asked the leader to make it a member. */
  | { readonly type: 'awaiting-admission'; readonly ensembleId: EnsembleId }
  /** The ensemble admits nobody until it has migrated from a static member list to discovery. */
  | { readonly type: 'awaiting-migration'; readonly ensembleId: EnsembleId }
  /** The peer is synced, and waits until it gets a vote, or the leader reports all voters as synced. */
  | { readonly type: 'awaiting-stable-voters' }
  /** The peer is synced, but the leader's probes do not reach it at its address, `at`. */
  | {
      readonly type: 'unreachable-from-leader'
      readonly leader: PeerId
      readonly at: MemberAddress | undefined
    }

/** The peer's ensemble has had no leader for longer than an election takes. */
export interface Leaderless {
  readonly type: 'leaderless'
  readonly ensembleId: EnsembleId
  /** The voters that answer neither on a link nor to a probe. */
  readonly missing: readonly PeerId[]
  /** True if the voters that answer, and are able to vote, form a quorum. */
  readonly hasQuorum: boolean
  /** A failure that could hide running voters, such as a firewall or a mismatched secret. */
  readonly networkProblem: string | null
}
