/**
 * Appends records to the log's segment files, with one durable write per call. Tracks the end of the log, and the hash
 * chain that links each record's envelope (header) to the previous one.
 *
 * write-ahead-log.ts decides which records are written, and when.
 */
import { join } from 'node:path'
import type { PeerId } from '@conclave/core/internal'
import type { Files, LogFile } from '../files/files.ts'
import type { LogState } from './log-state.ts'
import type { RecordPosition } from './page-index.ts'
import {
  chainAfter,
  chainStart,
  crcOfBody,
  envelopeBytes,
  packBody,
  writeEnvelope,
  type SegmentRecord,
} from './record.ts'
import type { RecoveredSegments } from './recovery.ts'
import { firstSegment, headerOf, segmentName } from './segment.ts'

export interface SegmentWriterOptions {
  readonly directory: string
  readonly peerId: PeerId
  readonly files: Files
  /**
   * Segments are created as sparse files of this length. An append that extended the file would also have to write the
   * inode, and wait for the disk twice.
   */
  readonly segmentBytes: number
}

export class SegmentWriter {
  readonly #options: SegmentWriterOptions
  #file: LogFile
  #segment: number
  #end: number
  #chain: Buffer

  /** Internal: use `begin` or `resume`. */
  constructor(
    options: SegmentWriterOptions,
    file: LogFile,
    at: { readonly segment: number; readonly end: number; readonly chain: Buffer },
  ) {
    this.#options = options
    this.#file = file
    this.#segment = at.segment
    this.#end = at.end
    this.#chain = at.chain
  }

  /** Begins a new log with a header that states `state`, followed by `records`. */
  static async begin(
    options: SegmentWriterOptions,
    state: LogState,
    records: readonly SegmentRecord[],
  ): Promise<SegmentWriter> {
    const file = await createSegment(options, firstSegment)
    const at = { segment: firstSegment, end: 0, chain: chainStart }
    const writer = new SegmentWriter(options, file, at)
    const header = headerOf(state, options.peerId)
    try {
      await writer.write([[{ type: 'segment', header }, ...records]])
    } catch (error) {
      await file.close().catch(() => undefined)
      throw error
    }
    return writer
  }

  /**
   * Continues after the recovered records. When this resolves, they are all durable, and nothing follows
   * them.
   */
  static async resume(
    options: SegmentWriterOptions,
    { segments, end, unsyncedTail, chain }: RecoveredSegments,
  ): Promise<SegmentWriter> {
    const segment = segments.at(-1) as number
    const file = await options.files.openLogFile(join(options.directory, segmentName(segment)))
    try {
      await file.truncate(end)
      await file.truncate(Math.max(end, options.segmentBytes))
      // Rewrite the tail, because reading it does not prove that it is durable: after a failed fsync, the kernel keeps
      // the pages cached and marks them clean, so the next fsync succeeds without writing them.
      if (unsyncedTail.length > 0) await writeFully(file, [unsyncedTail], end - unsyncedTail.length)
      await file.sync()
    } catch (error) {
      await file.close().catch(() => undefined)
      throw error
    }
    return new SegmentWriter(options, file, { segment, end, chain })
  }

  get segment(): number {
    return this.#segment
  }

  /** The offset for the next record, which is also the size of the segment so far. */
  get end(): number {
    return this.#end
  }

  /**
   * Writes appends, each of one or more records, in one durable write. Resolves with the position of each
   * record. After a rejection, the writer must not be used again.
   */
  async write(appends: readonly (readonly SegmentRecord[])[]): Promise<readonly RecordPosition[]> {
    const segment = this.#segment
    const syncedTo = { segment, offset: this.#end }
    const buffers: Uint8Array[] = []
    const positions: RecordPosition[] = []
    let offset = this.#end
    let before: Buffer | null = null
    for (const records of appends) {
      for (const [index, record] of records.entries()) {
        const body = packBody(record)
        const bytes = Buffer.allocUnsafe(envelopeBytes)
        const chain = before === null ? this.#chain : chainAfter(before)
        const envelope = {
          type: record.type,
          endsAppend: index === records.length - 1,
          length: body.length,
          syncedTo,
          chain,
          bodyCrc: crcOfBody(record, body),
        }
        writeEnvelope(bytes, envelope, { segment, offset })
        buffers.push(bytes, body)
        positions.push({ segment, offset, length: body.length })
        before = bytes
        offset += envelopeBytes + body.length
      }
    }

    const writing = writeFully(this.#file, buffers, this.#end)
    // Only the next record needs this, so it is computed while the disk works.
    if (before !== null) this.#chain = chainAfter(before)
    await writing
    this.#end = offset
    return positions
  }

  /**
   * Continues in a new segment, whose header restates the state. All earlier records are durable by then.
   */
  async rotate(state: LogState): Promise<void> {
    const file = await createSegment(this.#options, this.#segment + 1)
    const full = this.#file
    this.#file = file
    this.#segment += 1
    this.#end = 0
    await full.close()
    await this.write([[{ type: 'segment', header: headerOf(state, this.#options.peerId) }]])
  }

  /** Cuts off the unused part of the segment, for a log that is closed. */
  async cut(): Promise<void> {
    await this.#file.truncate(this.#end)
    await this.#file.sync()
  }

  async close(): Promise<void> {
    await this.#file.close()
  }
}

/** Creates the file of a new segment, and syncs it and its directory. */
async function createSegment(options: SegmentWriterOptions, segment: number): Promise<LogFile> {
  const file = await options.files.createLogFile(join(options.directory, segmentName(segment)))
  try {
    await file.truncate(options.segmentBytes)
    await file.sync()
    await options.files.syncDirectory(options.directory)
  } catch (error) {
    await file.close().catch(() => undefined)
    throw error
  }
  return file
}

/** Writes all buffers durably. Continues after a short write; rejects if nothing more is written. */
async function writeFully(
  file: LogFile,
  buffers: readonly Uint8Array[],
  position: number,
): Promise<void> {
  let rest = buffers.filter((buffer) => buffer.length > 0)
  let at = position
  while (rest.length > 0) {
    const written = await file.write(rest, at)
    if (written === 0)
      throw new Error(`no bytes could be written at offset ${at} of the log's file`)
    at += written
    rest = withoutFirst(rest, written)
  }
  if (!file.isDurable) await file.sync()
}

function withoutFirst(buffers: readonly Uint8Array[], written: number): Uint8Array[] {
  const rest = [...buffers]
  let left = written
  while (left > 0) {
    const first = rest.shift() as Uint8Array
    if (first.length > left) rest.unshift(first.subarray(left))
    left -= first.length
  }
  return rest
}
