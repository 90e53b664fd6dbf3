/** Says in `status()` which voters are missing, and how many more may fail. */
import { causeOf, failuresTolerated, type CoreView, type Member } from '@conclave/core/internal'
import type { Status } from '../api/peer.ts'
import type { OtherPeers } from './other-peers.ts'

type VoterHealth = Pick<
  Status,
  'failuresTolerated' | 'silentVoters' | 'missingVoters' | 'pair' | 'failoverFailure'
>

interface OwnState {
  readonly id: number
  /** False for a peer that has stopped, or has no leader. */
  readonly isServing: boolean
  readonly isClosing: boolean
}

/** `members` are those in force. */
export function voterHealthOf(
  view: CoreView,
  members: readonly Member[],
  others: OtherPeers,
  { id: ownId, isServing, isClosing }: OwnState,
): VoterHealth {
  const isAlive = (id: number): boolean =>
    id === ownId ? !view.isDiskHung : others.seemsSynced(id)
  const isSilent = (id: number): boolean => id !== ownId && !others.isLinked(id)
  const silent = members.filter(({ id, role }) => role === 'voter' && isSilent(id))
  const missingVoters = [
    ...causeOf(view.configuration).missing.filter(isSilent),
    ...silent.filter(({ hasLeft }) => hasLeft !== true).map(({ id }) => id),
  ]
  const alive = new Set(members.map(({ id }) => id).filter(isAlive))
  const { isPair = false, failure } = view.archive?.failover ?? {}
  // A kill during a leader's hand-over needs an election and the casting vote in a row, which can exceed the promise (U17).
  const isHandingOver = view.status.leader === ownId && isClosing
  const tolerated =
    failure === undefined && !isHandingOver ? failuresTolerated(members, alive) + Number(isPair) : 0
  const failoverFailure = failure ?? view.formation?.withheldVote
  return {
    failuresTolerated: isServing ? Math.max(0, tolerated) : 0,
    silentVoters: silent.map(({ id }) => id),
    ...(missingVoters.length > 0 && { missingVoters }),
    ...(isPair && { pair: { failure } }),
    ...(isServing && failoverFailure !== undefined && { failoverFailure }),
  }
}
