/**
 * The catch-up path of a topic's subscriber: reads the next batch from the ensemble when it is not cached, and detects
 * gaps.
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
import { isSkip } from './skips.ts'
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
 * at least up to `at`.
 */
export async function readOn(
  session: Session,
  path: string,
  at: Cursor,
  aheadCount: number,
  recent: RecentBatches,
): Promise<Step> {
  const segment = await session.exists(segmentPath(path, at))
  if (segment === undefined) return afterMissingSegment(session, path, at)
  const count = batchCountOf(segment)
  if (isBeyond(at, count)) return { type: 'move', to: withBatch(at, count), gap: 'unknown-offset' }
  if (at.batch === count) {
    return isSealed(segment) ? { type: 'move', to: startOf(at, at.segment + 1) } : { type: 'wait' }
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

async function afterMissingSegment(session: Session, path: string, at: Cursor): Promise<Step> {
  const { header, segments = [] } = (await readRoot(session, path)) ?? {}
  // The topic was deleted. Wait until `Tail` recreates it.
  if (header === undefined) return { type: 'wait' }
  const oldest = startOf(header, header.first)
  if (header.incarnation !== at.incarnation)
    return { type: 'move', to: oldest, gap: 'unknown-offset' }
  if (at.segment < header.first) {
    const [segment, batch] = header.sweptTo
    const hasMissed = isBefore(at, { ...at, segment, batch })
    if (!hasMissed && isBeyond(at, at.segment === segment ? batch : 0)) {
      return { type: 'move', to: oldest, gap: 'unknown-offset' }
    }
    return { type: 'move', to: oldest, gap: hasMissed ? 'expired' : undefined }
  }
  // The segment was skipped, deleted by hand, or lost by the ensemble.
  const own = segments.filter(({ incarnation }) => incarnation === at.incarnation)
  const next = own.find(({ segment }) => segment > at.segment)
  const before = own.findLast(({ segment }) => segment < at.segment)?.segment ?? header.first - 1
  if (next !== undefined && isSkip(before, next.segment)) {
    const isKnown = at.segment === before + 1 && !isBeyond(at, 0)
    return {
      type: 'move',
      to: startOf(at, next.segment),
      gap: isKnown ? undefined : 'unknown-offset',
    }
  }
  if (next !== undefined) return { type: 'move', to: startOf(at, next.segment), gap: 'expired' }
  const newest = own.at(-1)
  const stat = newest && (await session.exists(segmentPath(path, newest)))
  if (newest === undefined || stat === undefined) return { type: 'wait' }
  return { type: 'move', to: withBatch(newest, batchCountOf(stat)), gap: 'unknown-offset' }
}
