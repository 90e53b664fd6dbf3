/** What Zab tells the lock table (locks/locks.ts), which travels between the peers beside the pages. */
import type { PeerId } from '../ids.ts'
import type { LockMessage } from '../step/lock-messages.ts'
import type { Learner } from './learner.ts'

export interface MirroredLocks {
  /** Learner: it is about to send ACKEPOCH. */
  report(leader: PeerId): void
  /** Leader: a quorum has promised the epoch. */
  choose(epoch: number): void
  /** Leader: the learner is about to get its first page. */
  enroll(learner: PeerId): void
  /** Learner: the leader has begun to send its history. */
  onSynchronization(): void
  /** These two return why the link must end, or `null`. */
  onLearnerMessage(learner: Learner, message: LockMessage, isDiscovery: boolean): string | null
  onLeaderMessage(leader: PeerId, message: LockMessage): string | null
  onLearnerGone(learner: PeerId): void
  /** This peer neither leads nor follows any more. */
  onLeaderGone(): void
}
