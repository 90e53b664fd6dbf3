/**
 * Says what a step of the protocol means for the application, in warnings, errors, probes and the dashboard.
 * `status().reason` names only the step. Reasons that need an operator have their own advice, and pass unchanged.
 */
import type { Status } from '../api/peer.ts'

/** Each meaning, with the beginnings of its reasons. */
const routineSteps = [
  {
    meaning: 'this replica is starting, which normally takes a few seconds',
    beginnings: ['waits for discovery', 'waits for an answer', 'bootstrap:', 'takes the backup'],
  },
  {
    meaning: 'this replica is joining the others, which is normal after a start or a failover',
    beginnings: [
      'joins ensemble',
      'asks the leader',
      'waits for the disk (starts)',
      'joining: waits for an established leader (starts)',
      'asks peer',
      'synchronizes with',
      'receives a snapshot',
      'is synced, and waits',
    ],
  },
  {
    meaning: 'this replica is becoming the leader, which is normal after a start or a failover',
    beginnings: ['waits for a quorum to promise', 'synchronizes a quorum'],
  },
  {
    meaning: 'this replica is loading the data, which is normal after a full stop or a crash',
    beginnings: ['restores the backup'],
  },
]

/** Returns why a peer is not ready, with the meaning first. Calls nothing normal while its disk or discovery fails. */
export function explainedReason({
  reason,
  diskFailure,
  discoveryFailure,
}: Pick<Status, 'reason' | 'diskFailure' | 'discoveryFailure'>): string {
  if (diskFailure !== undefined || discoveryFailure !== undefined) return reason
  const step = routineSteps.find(({ beginnings }) =>
    beginnings.some((one) => reason.startsWith(one)),
  )
  return step === undefined ? reason : `${step.meaning}: ${reason}`
}
