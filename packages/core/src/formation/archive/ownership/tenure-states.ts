/**
 * The states of a leader towards the archive, and the transitions between them. tenure.ts has what it does in each,
 * and pauses.ts whether it serves.
 *
 *   reading ──► claiming ──► owning ──► closing ──► closed
 *
 * That is the way of a restored ensemble. The next leader of an owner has `opening` in place of `claiming`, and the first
 * one on an unused prefix `taking-over`. But another peer or an operator can change the head at any time,
 * so each transition starts from every state.
 */

/** What a leader knows at the start of a step. */
export interface TenureFacts {
  /** `unused` is an archive with neither a head nor a chain, `foreign` the head of another service, and `left-behind` one from before a move. */
  readonly head: 'unread' | 'unused' | 'deleted' | 'foreign' | 'own' | 'other-owner' | 'left-behind'
  /** Commits wait for the archive, so the leader cannot serve without the head. */
  readonly needsHead?: boolean
  /** A dump of another service was restored while this leader served. */
  readonly isDump?: boolean
  /** The data has been used, and its marker is not closed. So no other data of the service is newer. */
  readonly isInUse?: boolean
  /** `conclave recover` has declared the owner lost. */
  readonly isHeir?: boolean
  /** A database has gone back to before this ensemble owned the head. */
  readonly isForgotten?: boolean
  /** The data is from a backup file, and its ensemble has seen another owner alive. */
  readonly isDrill?: boolean
  /** The chain has writes of this very ensemble that its disks lack. */
  readonly isOlderCopy?: boolean
  /** Another replica has claimed the head without the hold, and counts on this ensemble's closed marker. */
  readonly mustYield?: boolean
  /** This leader's own write proves that the head is open, and has its epoch. */
  readonly isConfirmed?: boolean
  /** This leader is the last to leave. */
  readonly isClosing?: boolean
  /** The marker is closed, and the chain reaches it. */
  readonly isChainFinal?: boolean
  /** An earlier leader has closed the head and the marker, and this one has opened neither. */
  readonly wasClosed?: boolean
}

interface Transition {
  readonly to: string
  /** Whether the state proves that the head is not this leader's, or that it is. Other states prove neither. */
  readonly isDisplaced?: boolean
  readonly when: (facts: TenureFacts) => boolean | undefined
}

/** The first row that applies gives the next state. */
const transitions = [
  { to: 'reading', when: (facts) => facts.head === 'unread' },
  { to: 'overwritten', isDisplaced: true, when: (facts) => facts.isDump && facts.needsHead },
  { to: 'overwritten', when: (facts) => facts.isDump },
  {
    to: 'foreign',
    isDisplaced: true,
    when: (facts) => facts.head === 'foreign' && facts.needsHead,
  },
  { to: 'foreign', when: (facts) => facts.head === 'foreign' },
  {
    to: 'moved',
    isDisplaced: true,
    when: (facts) => facts.head === 'left-behind' && facts.needsHead,
  },
  { to: 'moved', when: (facts) => facts.head === 'left-behind' },
  { to: 'repairing', when: (facts) => facts.head === 'deleted' && facts.isInUse },
  { to: 'taking-back', when: (facts) => facts.isForgotten },
  { to: 'outdated', isDisplaced: true, when: (facts) => facts.isOlderCopy },
  { to: 'staying-out', isDisplaced: true, when: (facts) => facts.isDrill },
  { to: 'taking-over', when: (facts) => facts.head === 'unused' || facts.isHeir },
  { to: 'claiming', isDisplaced: true, when: (facts) => facts.head !== 'own' || facts.mustYield },
  { to: 'left-closed', when: (facts) => facts.isClosing && facts.wasClosed },
  { to: 'closed', when: (facts) => facts.isClosing && facts.isChainFinal },
  { to: 'opening', when: (facts) => !facts.isConfirmed },
  { to: 'closing', isDisplaced: false, when: (facts) => facts.isClosing },
] as const satisfies readonly Transition[]

const otherwise = { to: 'owning', isDisplaced: false } as const

export type TenureState = (typeof transitions)[number]['to'] | typeof otherwise.to

export function planTransition(facts: TenureFacts): {
  readonly to: TenureState
  readonly isDisplaced?: boolean
} {
  return transitions.find(({ when }) => when(facts)) ?? otherwise
}
