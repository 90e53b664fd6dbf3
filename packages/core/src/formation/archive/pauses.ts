/**
 * When an ensemble with an archive accepts no write, and confirms no session. Followers decide that too, from the marker.
 *
 * Invariants: B1 nothing is written after a closed marker; B4 fencing tokens rise; B5 a new ensemble first owns the head;
 * B6 a replaced ensemble does not serve.
 */
import { isClosedMarker } from './marker-access.ts'
import { isPristine } from './own-data.ts'
import type { Tenure, TenureParts } from './tenure.ts'
import { firstLookMs } from './timing.ts'

/**
 * What this run of the peer has seen of the archive. It only advances:
 *
 *   none ──► made      the archive answers, or the peer follows a leader
 *   made ──► failed    the peer leads, and cannot use the archive
 */
export type Contact = 'none' | 'made' | 'failed'

interface Pause {
  readonly name: string
  readonly when: (parts: TenureParts, tenure: Tenure | null, contact: Contact) => boolean
}

const pauses: readonly Pause[] = [
  { name: 'stopped-by-leader', when: (_, tenure) => tenure?.isPausing === true },
  {
    // The ensemble may have been replaced while it was down.
    name: 'first-look',
    when: ({ state, zab }, tenure, contact) =>
      contact === 'none' &&
      zab.role === 'leader' &&
      state.nowMs < (tenure?.sinceMs ?? Infinity) + firstLookMs,
  },
  {
    name: 'new-ensemble',
    when: ({ marker, replica }) => isPristine(replica()) && marker.applied === null,
  },
  {
    // An operator's ensemble has skipped more epochs than a restore does, so the head must learn its epoch first.
    name: 'from-operator',
    when: ({ state, zab, marker: { applied } }, _, contact) =>
      applied !== null &&
      applied.ensembleId !== state.ensembleId &&
      zab.role === 'leader' &&
      contact !== 'failed',
  },
  {
    name: 'closed-marker',
    when: ({ state, zab, marker }) =>
      isClosedMarker(marker.applied) &&
      marker.applied?.ensembleId === state.ensembleId &&
      (zab.role === 'leader' || !marker.hasLaterSession),
  },
]

export function hasPause(parts: TenureParts, tenure: Tenure | null, contact: Contact): boolean {
  return pauses.some(({ when }) => when(parts, tenure, contact))
}
