/**
 * Reads a log when a peer starts: replays the records of all segments, and distinguishes a torn tail from
 * corruption. A crash in the middle of an append leaves a torn tail. Corruption means that the disk
 * does not return what was written.
 *
 * The log is a sequence of segment files. Each record has an *envelope*: a header with CRCs, the hash of the previous
 * envelope (the *chain*), and the position up to which the log was then durable (`syncedTo`). An *append* is an atomic
 * group of records. A *page* is a record with txns, and a *mark* is an empty record that an idle log writes.
 *
 * An invalid record is corruption if something after it was written when the record was already
 * durable: an envelope whose `syncedTo` is after it, or a later segment, which is created only when
 * everything before it is durable. Otherwise it is the tail, which was never reported as durable,
 * and is cut off: an append is kept whole or not at all. Valid records that do not fit together (a
 * broken chain, a gap between pages, a header that restates another state, a missing segment) are
 * always corruption, since no crash leaves them.
 *
 * Not here: cutting and removing. write-ahead-log.ts does that with the result.
 *
 * Invariants: epochs never decrease (Z2), and pages have no gaps (Z5). An acknowledged record is recovered, or its loss
 * is reported as corruption (Z12). The exception is a corrupt last append without a mark after it, which looks torn.
 */
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { CoordinationError, type PageCodec, type PeerId } from '@conclave/core/internal'
import { nextTurn } from '@conclave/runtime'
import type { Files } from '../files/files.ts'
import { CorruptionError } from '../snapshot/snapshot.ts'
import { emptyLogState, formatPageEnd, refusalOf, replay, type LogState } from './log-state.ts'
import { PageIndex } from './page-index.ts'
import {
  chainAfter,
  chainStart,
  envelopeBytes,
  isBefore,
  magicBytes,
  readBody,
  readEnvelope,
  type Envelope,
  type LogPosition,
  type SegmentRecord,
} from './record.ts'
import {
  firstSegment,
  logFormatVersion,
  segmentName,
  segmentOf,
  type SegmentHeader,
} from './segment.ts'

/** The content of a log's directory, and what must be cleaned up before the next append. */
export interface RecoveredSegments {
  readonly state: LogState
  readonly index: PageIndex
  /** The segments to continue with, oldest first; none in a new log. */
  readonly segments: readonly number[]
  /** The last segment, if it has no valid header: to be removed. */
  readonly unusedSegment: number | null
  /** The end of the last segment. Everything after it is to be cut off. */
  readonly end: number
  /** The last bytes before `end`, which may exist only in the OS page cache. They must be written again. */
  readonly unsyncedTail: Buffer
  /** The chain value for the next record. */
  readonly chain: Buffer
  readonly endsWithMark: boolean
}

export interface RecoveryOptions {
  readonly directory: string
  readonly peerId: PeerId
  readonly codec: PageCodec
  readonly files: Files
}

/**
 * Reads the log, and changes nothing. Throws `CorruptionError` for corruption, `DIR_FOREIGN` for
 * the log of another peer, `DIR_FORMAT` for the log of another version.
 */
export async function recoverSegments(options: RecoveryOptions): Promise<RecoveredSegments> {
  const names = await options.files.list(options.directory)
  const segments = names.map(segmentOf).filter((segment) => segment !== null)
  segments.sort((a, b) => a - b)
  const recovery = new Recovery(options, segments)
  return recovery.run()
}

/** Number of bytes replayed per turn of the event loop. */
const sliceBytes = 1024 * 1024

/** A valid record and its offset. */
interface FoundRecord {
  readonly record: SegmentRecord
  readonly offset: number
  readonly envelope: Envelope
}

class Recovery {
  readonly #options: RecoveryOptions
  readonly #segments: readonly number[]
  #state: LogState = emptyLogState
  #index = new PageIndex()
  #chain = chainStart
  #endsWithMark = false
  #end = 0
  #unsyncedTail: Buffer = Buffer.alloc(0)
  /** The memory of the last segment, which the next one overwrites. A buffer for each would add up to the whole log. */
  #spare: Buffer | undefined

  constructor(options: RecoveryOptions, segments: readonly number[]) {
    this.#options = options
    this.#segments = segments
  }

  async run(): Promise<RecoveredSegments> {
    const segments = [...this.#segments]
    let unusedSegment: number | null = null
    for (const [place, segment] of segments.entries()) {
      if (place > 0 && segment !== (segments[place - 1] as number) + 1) {
        throw new CorruptionError(
          `segments between ${segments[place - 1]} and ${segment} are missing`,
        )
      }
      if (!(await this.#replaySegment(segment))) unusedSegment = segment
    }
    if (unusedSegment !== null) segments.pop()
    return {
      state: this.#state,
      index: this.#index,
      segments,
      unusedSegment,
      end: this.#end,
      unsyncedTail: this.#unsyncedTail,
      chain: this.#chain,
      endsWithMark: this.#endsWithMark,
    }
  }

  /**
   * Replays one segment up to its first invalid record. Records are buffered until their append is complete: `offset`
   * is the read position, and `end` is the end of the last complete append. Returns false if this is the last segment
   * and it has no valid header.
   */
  async #replaySegment(segment: number): Promise<boolean> {
    const path = join(this.#options.directory, segmentName(segment))
    const bytes = await this.#options.files.read(path, this.#spare)
    this.#spare = bytes
    let append: FoundRecord[] = []
    let end = 0
    let chain = this.#chain
    let offset = 0
    let syncedTo: LogPosition = { segment, offset: 0 }
    let nextPause = sliceBytes
    while (offset < bytes.length) {
      const envelope = this.#validEnvelope(bytes, { segment, offset })
      if (envelope === null) break
      chain = this.#checkChain(envelope, chain, bytes.subarray(offset), { segment, offset })
      const body = bytes.subarray(offset + envelopeBytes, offset + envelopeBytes + envelope.length)
      append.push({ record: this.#readBody(envelope, body, { segment, offset }), offset, envelope })
      offset += envelopeBytes + envelope.length
      if (!envelope.endsAppend) continue
      for (const found of append) this.#applyRecord(found, segment)
      append = []
      end = offset
      syncedTo = envelope.syncedTo
      this.#chain = chain
      if (offset < nextPause) continue
      nextPause = offset + sliceBytes
      await nextTurn()
    }

    if (end < bytes.length || end === 0) this.#assertTorn(bytes, { segment, offset })
    if (end === 0) return false
    this.#end = end
    this.#unsyncedTail = Buffer.from(
      bytes.subarray(syncedTo.segment === segment ? syncedTo.offset : 0, end),
    )
    return true
  }

  /** Returns the envelope at `at` if both envelope and body match their CRCs, otherwise `null`. */
  #validEnvelope(bytes: Buffer, at: LogPosition): Envelope | null {
    const envelope = readEnvelope(bytes.subarray(at.offset), at)
    if (envelope === null) return null
    const start = at.offset + envelopeBytes
    if (start + envelope.length > bytes.length) return null
    const crc = crc32(bytes.subarray(start, start + envelope.length))
    return crc === envelope.bodyCrc ? envelope : null
  }

  /** Checks that the record continues the chain. Returns the chain value for the next record. */
  #checkChain(envelope: Envelope, chain: Buffer, bytes: Buffer, at: LogPosition): Buffer {
    // The oldest record can only be checked in segment 1. Otherwise its predecessor has been purged.
    const isOldestRecord = at.offset === 0 && at.segment === this.#segments[0]
    if (
      isOldestRecord
        ? at.segment === firstSegment && !envelope.chain.equals(chainStart)
        : !envelope.chain.equals(chain)
    ) {
      throw corruptionAt(at, 'a record does not belong to the one before it')
    }
    return chainAfter(bytes)
  }

  #readBody(envelope: Envelope, body: Buffer, at: LogPosition): SegmentRecord {
    if ((envelope.type === 'segment') !== (at.offset === 0)) {
      throw corruptionAt(at, `a "${envelope.type}" record in the wrong place`)
    }
    try {
      return readBody(envelope.type, body, this.#options.codec)
    } catch (error) {
      throw corruptionAt(at, `a "${envelope.type}" record: ${String(error)}`)
    }
  }

  #applyRecord({ record, offset, envelope }: FoundRecord, segment: number): void {
    this.#endsWithMark = record.type === 'mark'
    const at = { segment, offset }
    if (record.type === 'mark') return
    if (record.type === 'segment') {
      this.#applyHeader(record.header, at)
      return
    }
    const refusal = refusalOf(this.#state, record)
    if (refusal !== null) throw corruptionAt(at, refusal)
    if (record.type === 'truncate' && !this.#canTruncate(record.to)) {
      throw corruptionAt(at, `truncated to ${formatPageEnd(record.to)}, where no page ends`)
    }
    this.#state = replay(this.#state, record)
    this.#index.note(record, { segment, offset, length: envelope.length })
  }

  #canTruncate(to: LogState['tail']): boolean {
    return to.last < this.#index.start.last || this.#index.holds(to)
  }

  /** Validates a segment's header. The oldest header supplies the initial state; later ones must match the replay. */
  #applyHeader(header: SegmentHeader, at: LogPosition): void {
    const { directory, peerId } = this.#options
    if (header.formatVersion !== logFormatVersion) {
      throw new CoordinationError(
        'DIR_FORMAT',
        `the log in ${directory} has format ${header.formatVersion}, this version of Conclave reads ${logFormatVersion}: run the version that wrote it`,
      )
    }
    if (header.peerId !== peerId) {
      throw new CoordinationError(
        'DIR_FOREIGN',
        `the log in ${directory} belongs to peer ${header.peerId}, not to peer ${peerId}: give each peer its own directory`,
      )
    }
    if (at.segment === this.#segments[0]) {
      this.#state = header.state
      this.#index = new PageIndex(header.state.tail)
      return
    }
    // Header and replay derive the state independently, so each confirms the other.
    if (JSON.stringify(header.state) !== JSON.stringify(this.#state)) {
      throw corruptionAt(at, 'a segment restates another state than the segments before it have')
    }
  }

  /** Throws `CorruptionError` unless the bytes from `invalid` on can be a torn tail. */
  #assertTorn(bytes: Buffer, invalid: LogPosition): void {
    if (invalid.segment !== this.#segments.at(-1)) {
      throw corruptionAt(invalid, 'an invalid record, although a later segment exists')
    }
    if (invalid.offset === 0 && invalid.segment !== firstSegment && this.#segments.length === 1) {
      throw corruptionAt(invalid, 'the only segment left has no header')
    }
    // Search the rest of the segment for an envelope which proves that the invalid record was once durable.
    let offset = bytes.indexOf(magicBytes, invalid.offset + 1)
    for (; offset >= 0; offset = bytes.indexOf(magicBytes, offset + 1)) {
      const at = { segment: invalid.segment, offset }
      const envelope = readEnvelope(bytes.subarray(offset), at)
      if (envelope !== null && isBefore(invalid, envelope.syncedTo)) {
        throw corruptionAt(
          invalid,
          `an invalid record that was durable before offset ${offset} was written`,
        )
      }
    }
  }
}

function corruptionAt(at: LogPosition, what: string): CorruptionError {
  return new CorruptionError(`segment ${at.segment}, offset ${at.offset} of the log: ${what}`)
}
