/**
 * Decides whether an ensemble with an archive serves. During a *pause* it accepts no write, and confirms no session.
 * Followers know only of the pauses that the marker shows.
 *
 * Invariants: B1 nothing is written after a closed marker; B4 fencing tokens rise; B5 a new ensemble first owns the head;
 * B6 a replaced ensemble does not serve; U1 a leader needs the lease.
 */
import type { Replica } from '../../../state/replica.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import type { Lease } from './lease.ts'
import { isClosedMarker, type MarkerAccess } from '../head/marker-access.ts'
import { isPristine } from '../head/own-data.ts'
import type { Tenure } from './tenure.ts'
import { firstLookMs } from '../support/timing.ts'

interface PauseParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly marker: MarkerAccess
  readonly replica: () => Replica
  /** Only if a chain may replace the data. */
  readonly lease: Lease | null
}

/**
 * What this run of the peer has seen of the archive. It only advances:
 *
 *   none ──► made      the archive answers, or the peer follows a leader
 *   made ──► failed    the peer leads, and cannot use the archive
 */
export type Contact = 'none' | 'made' | 'failed'

/** Why a peer does not serve. */
export type Pause =
  /** The head is not this leader's, and it has not won it back yet. */
  | 'displaced'
  /** The leader has proposed a closed marker. */
  | 'closing'
  /** The ensemble may have been replaced while it was down. */
  | 'first-look'
  /** No marker ties the data to a head yet, so nothing can be saved. */
  | 'new-ensemble'
  /** An operator's ensemble has skipped more epochs than a restore does, so the head must learn its epoch first. */
  | 'from-operator'
  | 'closed-marker'
  | 'no-lease'

/** Returns the first reason why this peer does not serve, or `null` if it serves. */
export function pauseOf(parts: PauseParts, tenure: Tenure | null, contact: Contact): Pause | null {
  const { state, zab, marker, replica, lease } = parts
  const { applied } = marker
  const leads = zab.role === 'leader'
  if (tenure?.isDisplaced === true) return 'displaced'
  if (tenure !== null && isClosedMarker(marker.proposed)) return 'closing'
  if (leads && contact === 'none' && state.nowMs < (tenure?.sinceMs ?? Infinity) + firstLookMs)
    return 'first-look'
  if (applied === null && (isPristine(replica()) || (leads && lease !== null)))
    return 'new-ensemble'
  const isOwnMarker = applied?.ensembleId === state.ensembleId
  const needsHead = lease !== null || contact !== 'failed'
  if (leads && applied !== null && !isOwnMarker && needsHead) return 'from-operator'
  if (isOwnMarker && isClosedMarker(applied) && (leads || !marker.hasLaterSession))
    return 'closed-marker'
  if (leads && lease?.isHeld === false) return 'no-lease'
  return null
}

/** Returns true if the ensemble must first own an open head. Without a lease, it still counts as the owner. */
export function awaitsHead(pause: Pause | null): boolean {
  return pause !== null && pause !== 'no-lease'
}
