/**
 * Says what a step of the protocol means for the application, in warnings, errors, probes and the dashboard.
 * `status().reason` names only the step. Reasons that need an operator have their own advice, and pass unchanged.
 */
import type { RoutineStep } from '@conclave/core/internal'
import type { Status } from '../api/peer.ts'

const meanings: Readonly<Record<RoutineStep, string>> = {
  starting: 'this replica is starting, which normally takes a few seconds',
  joining: 'this replica is joining the others, which is normal after a start or a failover',
  'becoming-leader':
    'this replica is becoming the leader, which is normal after a start or a failover',
  restoring: 'this replica is loading the data, which is normal after a full stop or a crash',
}

/** Returns why a peer is not ready, with the meaning first. Calls nothing normal while its disk or discovery fails. */
export function explainedReason({
  reason,
  routineStep,
  diskFailure,
  discoveryFailure,
}: Pick<Status, 'reason' | 'routineStep' | 'diskFailure' | 'discoveryFailure'>): string {
  if (diskFailure !== undefined || discoveryFailure !== undefined) return reason
  return routineStep === undefined ? reason : `${meanings[routineStep]}: ${reason}`
}
