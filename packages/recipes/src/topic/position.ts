/**
 * Positions in a topic, and their conversion to and from offset strings and znode paths. A topic is a sequence of
 * segments; each segment holds batches, and each batch holds messages. Decision record 38 has the layout.
 */
import { show } from '@conclave/core/internal'
import { badOption } from '@conclave/runtime'

/** A segment of one incarnation of a topic. */
export interface SegmentId {
  /** A random id, so that a deleted and recreated topic shares no path or offset with its predecessor. */
  readonly incarnation: string
  readonly segment: number
}

/** The position just before a batch, which need not exist yet. */
export interface Position extends SegmentId {
  readonly batch: number
}

/** A parsed offset: resume in this batch, after skipping `index` messages. */
export interface Cursor extends Position {
  readonly index: number
}

const digits = (value: number, count: number): string => String(value).padStart(count, '0')

/** Caches the zero-padded message indexes, because every message's offset needs one. */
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

/** Parses the path of a batch or a segment. A segment maps to the position before its first batch. */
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

/** Compares two positions of the same incarnation. */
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

/** Parses the option `since`. Throws `BAD_OPTION` if it is not an offset. */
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
