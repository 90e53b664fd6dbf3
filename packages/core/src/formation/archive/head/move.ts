/**
 * A move of the service to other storage. `conclave backups move` marks the former head, and writes an *incomplete* copy of it.
 * During the rollout each leader saves at its own URL, so either storage may lack writes that the other has confirmed.
 *
 * A leader completes the copy: it raises the count of moves in the marker, which bars every later leader from the former storage,
 * and uploads the log up to that marker. If the service has ended, the command seals the former head, and completes the copy itself.
 *
 * Invariant U21: nobody claims a former or an incomplete head, and a copy is complete only once the former storage confirms nothing more.
 */
import type { ArchiveMarker } from '../../../state/archive-marker.ts'
import type { Chain, Head } from '../../../step/archive.ts'
import type { MarkerAccess } from './marker-access.ts'
import type { ArchiveBlocker } from '../support/reasons.ts'

/** Returns why a move forbids a claim of this head, if it does. */
export function moveBlockerOf({ movedTo, copiedFrom }: Head): ArchiveBlocker | null {
  if (movedTo !== undefined) return { type: 'moved', to: movedTo.label }
  return copiedFrom === undefined ? null : { type: 'incomplete', from: copiedFrom }
}

/** Returns true if not even the owner may write this head any more. */
export function isLeftBehind({ movedTo, moves = 0 }: Head, marker: ArchiveMarker | null): boolean {
  return movedTo !== undefined && (movedTo.isSealed || (marker?.moves ?? 0) > moves)
}

/** Returns true if the head is incomplete, and a write with this chain would complete it. */
export function completesCopy(head: Head, chain: Chain | null, marker: MarkerAccess): boolean {
  if (head.copiedFrom === undefined || marker.applied?.moves !== head.moves) return false
  return chain !== null && chain.end.last >= marker.zxid
}
