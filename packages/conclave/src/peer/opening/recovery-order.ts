/** Names the file of an ordered recovery. It is apart from stopped-recovery.ts, so that `open` can look for it without loading that. */
import { join } from 'node:path'

/** Returns the file in which `orderRecovery` leaves its request for the peer's next start. */
export function recoveryOrderIn(dir: string): string {
  return join(dir, 'recover-order.json')
}
