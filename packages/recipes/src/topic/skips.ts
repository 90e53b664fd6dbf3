/**
 * Keeps a topic's offsets unique after a disaster recovery or a restore from backup. An offset contains the number of
 * its *segment* (a group of messages). If segments 8 and 9 were lost, reusing these numbers would give old offsets to
 * new messages. So the numbering jumps far ahead, such as from 7 to 3,000,007. Decision record 51 has the reasons.
 */
import type { Session, Stat } from '@conclave/core'
import { epochOf, epochsSkippedByRecovery } from '@conclave/core/internal'
import { retry, type Dependencies } from '../support/writes/retry.ts'

/**
 * The shortest jump; the longest is nine times this. Segment numbers cannot overflow their 12 digits: each recovery
 * also skips many epochs, and those run out first.
 */
const minSkip = 1_000_000

/** Caches the ensemble's epoch per session. One read is enough, because no session survives a recovery. */
const epochs = new WeakMap<Session, number>()

/** Returns true if a recovery, which skips many epochs, may have happened since the segment's last append. */
export async function mayHaveLostEnd(dependencies: Dependencies, segment: Stat): Promise<boolean> {
  const { session } = dependencies
  const epoch = epochs.get(session) ?? epochOf(await retry(dependencies, () => session.sync()))
  epochs.set(session, epoch)
  return epoch - epochOf(segment.pzxid) >= epochsSkippedByRecovery
}

/** Returns the distance to the next segment. It is random, so that two restores of one backup differ too. */
export function drawSkip({ entropy }: Dependencies): number {
  return minSkip + (Number.parseInt(entropy.id().slice(-12), 16) % (8 * minSkip))
}

/** Returns true if the segments between these two were skipped, not deleted. */
export function isNumberingJump(before: number, after: number): boolean {
  return after - before >= minSkip
}
