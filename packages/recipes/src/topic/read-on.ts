/**
 * The catch-up path of a topic's subscriber: reads the next batch from the ensemble when it is not cached, and detects
 * gaps.
 *
 * A topic is a sequence of numbered *segments* (znodes), whose children are numbered *batches* of messages. A full
 * segment is *sealed*, and the next one begins. Retention deletes the oldest segments. A topic that is deleted and
 * recreated gets a new *incarnation* id.
 */
import type { Session } from '@conclave/core'
import {
  batchPath,
  isBefore,
  segmentPath,
  startOf,
  withBatch,
  type Cursor,
  type Position,
} from './position.ts'
import type { RecentBatches } from './recent-batches.ts'
import { isNumberingJump } from './skips.ts'
import { batchCountOf, isSealed, readRoot } from './topic-znodes.ts'

/**
 * Why messages may be missing. `expired`: retention has deleted them. `unknown-offset`: the offset is of another topic,
 * of one that was deleted and recreated, or of messages that the ensemble has lost. `unreadable`: a message cannot be
 * decoded.
 */
export type GapReason = 'expired' | 'unknown-offset' | 'unreadable'

/** What a subscriber does next: deliver a batch, move to another position, or wait for a change. */
export type Step =
  | { readonly type: 'batch'; readonly data: Uint8Array }
  | { readonly type: 'move'; readonly to: Position; readonly gap?: GapReason | undefined }
  | { readonly type: 'wait' }

/**
 * Returns the next step from `at`, and prefetches up to `aheadCount` batches into `recent`. The session must be synced
 * at least up to `at` and `end`, the last known end of the topic.
 */
export async function readOn(
  session: Session,
  { path, end }: { readonly path: string; readonly end: Position | undefined },
  at: Cursor,
  aheadCount: number,
  recent: RecentBatches,
): Promise<Step> {
  const segment = await session.exists(segmentPath(path, at))
  if (segment === undefined) return afterMissingSegment(session, path, at)
  const count = batchCountOf(segment)
  if (isBeyond(at, count)) return { type: 'move', to: withBatch(at, count), gap: 'unknown-offset' }
  if (at.batch === count) {
    // After a load from a dump, older segments stay unsealed until a process that may write opens the topic.
    const isOlder = end?.incarnation === at.incarnation && at.segment < end.segment
    return isSealed(segment) || isOlder
      ? { type: 'move', to: startOf(at, at.segment + 1) }
      : { type: 'wait' }
  }
  const [data] = await Promise.all(
    Array.from({ length: Math.min(aheadCount, count - at.batch) }, async (_, ahead) => {
      const batch = batchPath(path, withBatch(at, at.batch + ahead))
      const found = await session.find(batch)
      if (found !== undefined) recent.add(batch, found.data)
      return found?.data
    }),
  )
  if (data !== undefined) return { type: 'batch', data }
  return { type: 'move', to: withBatch(at, at.batch + 1), gap: 'expired' }
}

/** Returns true if the cursor is past the end of a segment with `count` batches. */
function isBeyond({ batch, index }: Cursor, count: number): boolean {
  return batch > count || (batch === count && index > 0)
}

/**
 * Decides where a subscriber continues if the segment of its cursor `at` does not exist:
 * - The topic is deleted: wait. If it was recreated, go to its oldest segment.
 * - Retention has deleted the segment: go to the oldest one. There is no gap if the subscriber had read all deleted
 *   batches.
 * - The numbering jumps over the segment, such as from 7 to 3,000,007. Topics do that after a disaster recovery, so
 *   that the offsets of lost messages are not reused. Go to the next segment. A cursor at the start of 8 has just
 *   finished 7, and has no gap; any other refers to lost messages.
 * - A later segment exists, so this one was deleted by hand: go to the later one.
 * - The cursor is beyond the newest segment, so the ensemble has lost messages: go to the end of the topic.
 */
async function afterMissingSegment(session: Session, path: string, at: Cursor): Promise<Step> {
  const { header, segments = [] } = (await readRoot(session, path)) ?? {}
  // The subscribers' shared watch (tail.ts) recreates the topic.
  if (header === undefined) return { type: 'wait' }
  const oldest = startOf(header, header.first)
  if (header.incarnation !== at.incarnation)
    return { type: 'move', to: oldest, gap: 'unknown-offset' }
  if (at.segment < header.first) {
    // `sweptTo` is the position after the last batch that retention has deleted.
    const [segment, batch] = header.sweptTo
    const hasMissed = isBefore(at, { ...at, segment, batch })
    // Any deleted segment after that position was empty.
    const batchCount = at.segment === segment ? batch : 0
    const hasNeverExisted = !hasMissed && isBeyond(at, batchCount)
    if (hasNeverExisted) {
      return { type: 'move', to: oldest, gap: 'unknown-offset' }
    }
    return { type: 'move', to: oldest, gap: hasMissed ? 'expired' : undefined }
  }
  // Retention is not the cause, so look at the neighbouring segments.
  const own = segments.filter(({ incarnation }) => incarnation === at.incarnation)
  const next = own.find(({ segment }) => segment > at.segment)
  const before = own.findLast(({ segment }) => segment < at.segment)?.segment ?? header.first - 1
  if (next !== undefined && isNumberingJump(before, next.segment)) {
    const hasJustFinishedPrevious = at.segment === before + 1 && !isBeyond(at, 0)
    return {
      type: 'move',
      to: startOf(at, next.segment),
      gap: hasJustFinishedPrevious ? undefined : 'unknown-offset',
    }
  }
  if (next !== undefined) return { type: 'move', to: startOf(at, next.segment), gap: 'expired' }
  const newest = own.at(-1)
  const stat = newest && (await session.exists(segmentPath(path, newest)))
  if (newest === undefined || stat === undefined) return { type: 'wait' }
  return { type: 'move', to: withBatch(newest, batchCountOf(stat)), gap: 'unknown-offset' }
}
