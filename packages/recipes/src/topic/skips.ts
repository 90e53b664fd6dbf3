/**
 * Keeps offsets unique across recoveries and restores. The ensemble may have lost the end of a topic then, so the topic
 * skips the segment numbers that lost messages can have had. Decision record 51 has the reasons.
 */
import type { Session, Stat } from '@conclave/core'
import { epochOf, epochsSkippedByRestart } from '@conclave/core/internal'
import { retry, type Dependencies } from '../support/writes/retry.ts'

/** A skip spans one to nine times this many segment numbers. Their 12 digits last longer than the epochs do. */
const minSkip = 1_000_000

/** Caches the ensemble's epoch per session. One read is enough, because no session survives a recovery. */
const epochs = new WeakMap<Session, number>()

/** Returns true if a recovery, which skips many epochs, may have happened since the segment's last append. */
export async function mayHaveLostEnd(dependencies: Dependencies, segment: Stat): Promise<boolean> {
  const { session } = dependencies
  const epoch = epochs.get(session) ?? epochOf(await retry(dependencies, () => session.sync()))
  epochs.set(session, epoch)
  return epoch - epochOf(segment.pzxid) >= epochsSkippedByRestart
}

/** Returns the distance to the next segment. It is random, so that two restores of one backup differ too. */
export function drawSkip({ entropy }: Dependencies): number {
  return minSkip + (Number.parseInt(entropy.id().slice(-12), 16) % (8 * minSkip))
}

/** Returns true if the segments between these two were skipped, not deleted. */
export function isSkip(before: number, after: number): boolean {
  return after - before >= minSkip
}
