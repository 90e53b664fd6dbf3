/** Decides how long a closing peer waits for the ends of its sessions, before it hands over. */
import type { Clock } from '@conclave/runtime'
import type { Status } from './api/peer.ts'
import type { CloseBudget } from './close-budget.ts'

/**
 * Resolves once `closing` has settled. The end of a session is a write, so it never does while the shared storage fails.
 *
 * The only voter then continues after one step, if another replica could take its vote: that one may have working credentials.
 * Any other peer keeps waiting, because a change of members in an outage ends the sessions of the whole ensemble (B15).
 */
export function untilSessionsClose(
  closing: readonly unknown[],
  budget: CloseBudget,
  clock: Clock,
  askStatus: () => Promise<Status>,
): Promise<void> {
  return new Promise((resolve) => {
    const onStatus = (status: Status): void => {
      if (isOnlyVoterOfSeveral(status)) resolve()
    }
    const cancel = clock.after(
      budget.stepMs,
      () => void askStatus().then(onStatus, () => resolve()),
    )
    void Promise.allSettled(closing).then(() => {
      cancel()
      resolve()
    })
  })
}

function isOnlyVoterOfSeveral({ id, members }: Status): boolean {
  return members.length > 1 && members.every((one) => (one.role === 'voter') === (one.id === id))
}
