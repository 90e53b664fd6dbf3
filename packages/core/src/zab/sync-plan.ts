/**
 * Decides how a learner's history becomes the leader's. It is a pure function of page ends.
 *
 * A learner is a follower or observer. A page is a batch of txns, and its end is its last zxid with its CRC. Example,
 * with zxids as epoch:counter: the learner ends at 3:9, and the leader has epoch 3 up to 3:7, then epoch 4. The learner
 * truncates to 3:7, and receives epoch 4.
 *
 * The pages of one epoch were broadcast by one leader in one order. So if two logs both have pages
 * of an epoch, they agree on that epoch up to the end of the shorter one. The newest such place is
 * where the histories part: the learner's pages after it are cut (TRUNC), the leader's pages after
 * it are sent (DIFF). If the leader's log does not reach back to such a place, a snapshot is sent
 * (SNAP).
 *
 * Deviation: ZooKeeper knows only the learner's last zxid and falls back to SNAP across epochs.
 * Here the learner names the last page of each of its epochs (ADR 0007).
 */
import { epochOf } from '../zxid.ts'
import type { History } from './history.ts'
import { noPage, type PageEnd } from '../zxid.ts'

export type SyncPlan =
  | { readonly type: 'diff'; readonly after: PageEnd }
  | { readonly type: 'trunc'; readonly to: PageEnd }
  | { readonly type: 'snap' }

/**
 * Finds the last position that both histories share, and returns how to continue. CRCs are not compared here: the
 * learner does that, and stops if they differ.
 */
export function planSync(
  leader: History,
  learnerEnd: PageEnd,
  learnerEpochEnds: readonly PageEnd[],
): SyncPlan {
  const common = commonEnd(leader, learnerEpochEnds)
  if (common === undefined) return { type: 'snap' }
  return common.last === learnerEnd.last
    ? { type: 'diff', after: common }
    : { type: 'trunc', to: common }
}

function commonEnd(leader: History, learnerEpochEnds: readonly PageEnd[]): PageEnd | undefined {
  for (const theirs of learnerEpochEnds) {
    const ours = leader.lastOfEpoch(epochOf(theirs.last))
    if (ours === undefined) continue
    if (ours.last <= theirs.last) return ours
    const same = leader.find(theirs.last)
    if (same !== undefined) return same
  }
  return leader.start.last === noPage.last ? noPage : undefined
}
