/** Places in a topic, as offsets for applications and as paths of znodes. Decision record 38 has the layout. */
import { show } from '@conclave/core/internal'
import { badOption } from '@conclave/runtime'

/** A segment of one incarnation of a topic. */
export interface SegmentId {
  /** Random, so that a topic that was deleted and made again shares no path and no offset with the former one. */
  readonly incarnation: string
  readonly segment: number
}

/** The place before a batch, which need not exist yet. */
export interface Position extends SegmentId {
  readonly batch: number
}

/** What an offset says: go on with this batch, after `index` of its messages. */
export interface Cursor extends Position {
  readonly index: number
}

const digits = (value: number, count: number): string => String(value).padStart(count, '0')

/** The last parts of offsets. They are kept, because each message needs one. */
const indexTexts: string[] = [digits(0, 5)]

function segmentName({ incarnation, segment }: SegmentId): string {
  return `${incarnation}-${digits(segment, 12)}`
}

export function segmentPath(topic: string, id: SegmentId): string {
  return `${topic}/${segmentName(id)}`
}

/** Returns the path to which the ensemble appends the number of a batch. */
export function batchPrefix(topic: string, id: SegmentId): string {
  return `${segmentPath(topic, id)}/b`
}

export function batchPath(topic: string, at: Position): string {
  return batchPrefix(topic, at) + digits(at.batch, 10)
}

/** Returns the place of the znode at `path` below a topic: a segment's is before its first batch. */
export function positionOf(path: string): (Position & { readonly isBatch: boolean }) | undefined {
  const [, incarnation, segment, batch] = /([\da-f]{12})-(\d{12})(?:\/b(\d{10}))?$/.exec(path) ?? []
  if (incarnation === undefined) return undefined
  const isBatch = batch !== undefined
  return { incarnation, segment: Number(segment), batch: Number(batch ?? 0), isBatch }
}

export function startOf(
  { incarnation }: Pick<SegmentId, 'incarnation'>,
  segment: number,
): Position {
  return { incarnation, segment, batch: 0 }
}

export function withBatch({ incarnation, segment }: SegmentId, batch: number): Position {
  return { incarnation, segment, batch }
}

/** Compares two places of one incarnation. */
export function isBefore(one: Position, other: Position): boolean {
  return one.segment === other.segment ? one.batch < other.batch : one.segment < other.segment
}

/** Returns the offset before a batch. All parts have a fixed width, so offsets of one incarnation sort as strings. */
export function offsetOf(at: Position): string {
  return offsetPrefix(at) + digits(0, 5)
}

/**
 * Returns a function that gives the offset after a number of messages of a batch. After the last one, that is the
 * offset before the next batch: it stays valid when this batch is deleted.
 */
export function offsetsIn(at: Position): (count: number, isLast: boolean) => string {
  const prefix = offsetPrefix(at)
  return (count, isLast) =>
    isLast
      ? offsetOf(withBatch(at, at.batch + 1))
      : prefix + (indexTexts[count] ??= digits(count, 5))
}

/** Reads the option `since`. Throws `BAD_OPTION` if it is no offset. */
export function cursorOf(offset: unknown): Cursor {
  const form = /^([\da-f]{12})-(\d{12})-(\d{6})-(\d{5})$/
  const [, incarnation, segment, batch, index] =
    form.exec(typeof offset === 'string' ? offset : '') ?? []
  if (incarnation === undefined) {
    throw badOption('since', offset, `expected the offset of a message, or ${show('oldest')}`)
  }
  return { incarnation, segment: Number(segment), batch: Number(batch), index: Number(index) }
}

function offsetPrefix(at: Position): string {
  return `${segmentName(at)}-${digits(at.batch, 6)}-`
}
