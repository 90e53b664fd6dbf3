/**
 * Measures a topic, and deletes segments that exceed its retention. Safe in any process at any time: each deletion is
 * one transaction that removes a whole sealed (read-only) segment, and advances the start in the topic's header.
 *
 * A *segment* is a znode whose children are batches of messages. A recreated topic has a new *incarnation* id; segments
 * left over from another incarnation are always deleted.
 */
import type { ReadOptions, ReadResult, Session, Stat, ZnodeSource } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { ignoring } from '../support/error-codes.ts'
import type { Dependencies } from '../support/writes/retry.ts'
import { unusedMs, znodeBytes } from './limits.ts'
import { batchPath, segmentPath, withBatch, type SegmentId } from './position.ts'
import { isNumberingJump } from './skips.ts'
import { batchCountOf, isSealed, readRoot, seal, type Header } from './topic-znodes.ts'

/** A segment with its size. */
interface Segment extends SegmentId {
  readonly stat: Stat
  /** What retention counts: the data of its batches, and `znodeBytes` for each. */
  readonly bytes: number
  /** True if `bytes` is already cached in the segment's data. */
  readonly isMeasured: boolean
}

/** A topic with its size. */
export interface MeasuredTopic {
  readonly path: string
  readonly header: Header
  readonly stat: Stat
  readonly segments: readonly Segment[]
  readonly bytes: number
}

/** Measures a topic from its metadata alone. Returns `undefined` if there is no topic at `path`. */
export async function measureTopic(
  session: Session,
  path: string,
): Promise<MeasuredTopic | undefined> {
  const root = await readRoot(session, path)
  if (root?.header === undefined) return undefined
  const found = await Promise.all(root.segments.map((id) => session.find(segmentPath(path, id))))
  const segments: Segment[] = []
  for (const [at, id] of root.segments.entries()) {
    const znode = found[at]
    if (znode !== undefined) segments.push(await measureSegment(session, path, id, znode))
  }
  const bytes = segments.reduce((sum, segment) => sum + segment.bytes, 0)
  return { path, header: root.header, stat: root.stat, segments, bytes }
}

/** Returns a segment's size: cached in its data by `trimTopic`, or else summed from its batches. */
export async function measureSegment(
  source: Pick<ZnodeSource, 'exists'>,
  path: string,
  id: SegmentId,
  { data, stat }: ReadResult,
  options?: ReadOptions,
): Promise<Segment> {
  const cachedBytes = Number.parseInt(Buffer.from(data).toString(), 10)
  if (cachedBytes >= 0) return { ...id, stat, bytes: cachedBytes, isMeasured: true }
  const batches = await Promise.all(
    Array.from({ length: batchCountOf(stat) }, (_, batch) =>
      source.exists(batchPath(path, withBatch(id, batch)), options),
    ),
  )
  const bytes = batches.reduce((sum, one) => sum + (one ? one.dataLength + znodeBytes : 0), 0)
  return { ...id, stat, bytes, isMeasured: false }
}

/**
 * Deletes the oldest segments while the topic is too large, and those that are too old at `nowMs` of the ensemble's
 * clock. `shareBytes` is this topic's share of the app-wide limit. Rejects with a conflict if another process was
 * faster.
 */
export async function trimTopic(
  { session }: Dependencies,
  topic: MeasuredTopic,
  nowMs: number,
  shareBytes = Infinity,
): Promise<void> {
  const { path, segments } = topic
  let { header, bytes } = topic
  let { version } = topic.stat
  // Once one segment is kept, all later ones are kept too, so that the topic has no holes.
  let isKeeping = false
  const newest = segments.findLast((one) => one.incarnation === header.incarnation)
  for (const [at, segment] of segments.entries()) {
    const isCurrentIncarnation = segment.incarnation === header.incarnation
    // Skip only the active segment. An older unsealed segment was loaded from a dump, and receives no writes.
    if (segment === newest && !isSealed(segment.stat)) continue
    // Exempt the last sealed segment from `maxBytes`, so that subscribers have time to read it.
    const isTooLarge = bytes > shareBytes || (bytes > header.maxBytes && at < segments.length - 2)
    if (isCurrentIncarnation)
      isKeeping ||= !isTooLarge && nowMs - segment.stat.mtime < header.maxAgeMs
    if (isCurrentIncarnation && isKeeping) {
      if (!segment.isMeasured) await session.set(segmentPath(path, segment), String(segment.bytes))
      continue
    }
    if (isCurrentIncarnation) header = headerWithout(header, segment)
    await deleteSegment(session, path, segment, header, version)
    version += 1
    bytes -= segment.bytes
  }
}

/**
 * Seals the active segment if it is old or large, so that retention can delete it. Deletes a topic that is empty and
 * unused.
 */
export async function retireTopic(
  dependencies: Dependencies,
  { path, header, stat, segments }: MeasuredTopic,
  nowMs: number,
  shareBytes: number,
): Promise<void> {
  const { session } = dependencies
  const newest = segments.findLast((one) => one.incarnation === header.incarnation)
  if (newest !== undefined && newest.stat.numChildren > 0) {
    const isOld = nowMs - newest.stat.ctime >= header.maxAgeMs / 4
    const isLarge = newest.bytes > Math.min(shareBytes, header.maxBytes)
    if (isOld || isLarge) await seal(dependencies, path, newest)
  } else if (segments.length <= 1 && nowMs - stat.mtime >= unusedMs) {
    const txn = session.txn()
    for (const segment of segments) txn.delete(segmentPath(path, segment), segment.stat.version)
    await txn.delete(path, stat.version).commit()
  }
}

/** Returns the header after the oldest segment is deleted. `sweptTo` is the position after the last deleted batch. */
function headerWithout(header: Header, { segment, stat }: Segment): Header {
  const count = batchCountOf(stat)
  // An empty segment leaves `sweptTo` unchanged, unless an earlier segment was deleted by hand and may have held
  // messages.
  const losesNoMessages =
    count === 0 && (segment === header.first || isNumberingJump(header.first - 1, segment))
  return {
    ...header,
    first: segment + 1,
    sweptTo: losesNoMessages ? header.sweptTo : [segment, count],
  }
}

async function deleteSegment(
  session: Session,
  path: string,
  id: SegmentId,
  header: Header,
  version: number,
): Promise<void> {
  const segment = segmentPath(path, id)
  const txn = session.txn().set(path, JSON.stringify(header), version)
  const names = await session.children(segment).catch(ignoring('NO_NODE'))
  for (const name of names ?? []) txn.delete(childPath(segment, name))
  await txn.delete(segment).commit()
}
