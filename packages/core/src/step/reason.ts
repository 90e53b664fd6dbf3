/** Why a peer is in its state. Code decides by `routineStep`, and never parses the sentence. */

/** What a peer that is not ready does in a normal start or failover. None of these needs an operator. */
export type RoutineStep = 'starting' | 'joining' | 'becoming-leader' | 'restoring'

/** The fields describe one fact, so they are replaced together. */
export interface Reason {
  /** A sentence for people. */
  readonly reason: string
  /** `null` if the peer is ready, or if its wait may need an operator. */
  readonly routineStep: RoutineStep | null
  /** True if the peer only waits until the archive's last owner has certainly stopped. Other causes go first. */
  readonly isHold?: boolean
}
