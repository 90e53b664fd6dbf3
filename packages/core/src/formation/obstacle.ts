/** The reasons why a peer with discovery is not ready, as data. reasons.ts turns them into sentences for the status. */
import type { MemberAddress } from '../ensemble/configuration.ts'
import type { EnsembleId, PeerId } from '../ids.ts'

/** Why a peer does not know all replicas that discovery lists. */
export type Gap =
  | { readonly type: 'no-lookup' }
  | { readonly type: 'lookup-failed'; readonly failure: string }
  | { readonly type: 'no-answer'; readonly address: MemberAddress }
  | {
      readonly type: 'probe-failed'
      readonly failure: string
      readonly isRefused: boolean
      readonly isVacant: boolean
    }
  | { readonly type: 'other-name'; readonly address: MemberAddress; readonly name: string }

/** Why a peer without data can neither join nor bootstrap an ensemble. */
export type SearchObstacle =
  | Gap
  | { readonly type: 'bootstrap-off'; readonly gap: Gap | null }
  | { readonly type: 'seen-data'; readonly networkProblem: string | null }
  | { readonly type: 'too-few'; readonly found: number; readonly needed: number }
  | { readonly type: 'unlisted' }
  | { readonly type: 'other-settings' | 'other-view'; readonly address: MemberAddress }
  | { readonly type: 'agreeing'; readonly count: number }
  | { readonly type: 'several-ensembles'; readonly ensembleIds: readonly EnsembleId[] }

/** Why replicas without volumes cannot recover their ensemble automatically. */
export type RestartBlock =
  | SearchObstacle
  | { readonly type: 'quorum' | 'none-listed' | 'damaged' | 'not-bound' }
  | { readonly type: 'too-few-to-restart'; readonly found: number; readonly needed: number }
  | {
      readonly type: 'led' | 'has-volumes' | 'closing' | 'disagrees'
      readonly address: MemberAddress | undefined
    }

/**
 * Why a peer without volumes does not vote yet. `rival`: a related ensemble answers, and one of the two must stop
 * first.
 */
export type VoteBlocker =
  | Gap
  | { readonly type: 'rival'; readonly address: MemberAddress | undefined }

/** Obstacles that only occur with `volumes=false`. */
export type HealingObstacle =
  | { readonly type: 'superseded'; readonly by: EnsembleId }
  | { readonly type: 'abstaining'; readonly blocker: VoteBlocker }
  | {
      readonly type: 'restart-blocked'
      readonly missing: readonly PeerId[]
      readonly block: RestartBlock
    }
  | {
      readonly type: 'restarting'
      readonly how: 'recover' | 'bootstrap'
      /** The replica that will perform the recovery or bootstrap. */
      readonly address: MemberAddress | undefined
      readonly inMs: number
    }

export type Obstacle =
  | HealingObstacle
  | SearchObstacle
  | { readonly type: 'joining' | 'applying' | 'unbound'; readonly ensembleId: EnsembleId }
  | { readonly type: 'unstable' }
  | { readonly type: 'unreached'; readonly leader: PeerId; readonly at: MemberAddress | undefined }
  | Leaderless

export interface Leaderless {
  readonly type: 'leaderless'
  readonly ensembleId: EnsembleId
  /** The voters that answer neither on a link nor to a probe. */
  readonly missing: readonly PeerId[]
  /** True if the voters that do answer form a quorum. */
  readonly hasQuorum: boolean
  /** A failure that could hide running voters, such as a firewall or a mismatched secret. */
  readonly networkProblem: string | null
}
