/**
 * The write-ahead log on disk, stored as numbered segment files. Most records are pages (batches of txns). One durable
 * write runs at a time, and all appends that arrive meanwhile form the next write (group commit).
 *
 * Recovery cannot tell a corrupt last record from a write that a crash has torn. So an idle or closing log appends a
 * *mark*, an empty record which proves that the records before it were durable.
 *
 * A failed write is final: the log reports the failure once and ignores all later appends. It is unknown whether the
 * records are durable, and a retry could succeed without making them so.
 *
 * Invariants: `onSynced` is called only for durable records (Z12). Each page directly follows the previous one (Z5).
 */
import { join } from 'node:path'
import {
  assert,
  samePageEnd,
  type LogRecord,
  type Page,
  type PageCodec,
  type PageEnd,
  type PeerId,
  type Zxid,
} from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import { isMissing, isOpenError, type Files } from '../files/files.ts'
import type { Log, LogListener } from './log.ts'
import { filesInPlace, type StoreDirectory } from '../files/place.ts'
import { CorruptionError } from '../snapshot/snapshot.ts'
import {
  emptyLogState,
  refusalOf,
  replay,
  type AppendedRecord,
  type LogState,
} from './log-state.ts'
import { startLogThread } from './log-thread.ts'
import { PageIndex, type RecordPosition } from './page-index.ts'
import { readPages } from './page-reader.ts'
import { recoveredOf, type RecoveredWriteAheadLog } from './recovered-log.ts'
import { recoverSegments } from './recovery.ts'
import { SegmentWriter } from './segment-writer.ts'
import type { SegmentRecord } from './record.ts'
import { segmentName } from './segment.ts'

/** Limits of a log on disk. */
export interface LogLimits {
  /**
   * A segment that has reached this size is followed by a new one. Pages are deleted in whole segments,
   * and a start after a crash reads all of the last segment, including its unused part.
   */
  readonly segmentBytes: number
  /**
   * Maximum size of one write, which limits how long it takes. Appends are never split, so a single large append can
   * exceed this size.
   */
  readonly maxWriteBytes: number
  /**
   * An idle log appends a mark after this time. The mark proves that the records before it are not a torn
   * tail.
   */
  readonly markAfterMs: number
}

export const defaultLogLimits: LogLimits = {
  segmentBytes: 16 * 1024 * 1024,
  maxWriteBytes: 8 * 1024 * 1024,
  markAfterMs: 1_000,
}

export interface WriteAheadLogOptions {
  /** Holds the segments and nothing else. Created if it is missing. */
  readonly directory: string
  readonly peerId: PeerId
  readonly codec: PageCodec
  readonly listener: LogListener
  readonly clock: Pick<Clock, 'after'>
  /** Writes the log's files. Default: a thread of the log's own, until the log is closed. */
  readonly files?: Files
  /** The data directory. The log fails if it is moved or replaced. */
  readonly place?: StoreDirectory
  readonly limits?: Partial<LogLimits>
  /** The name of the snapshot's directory, for a log that is created here. */
  readonly snapshotDirectory?: string
  /** Treats a log without any record as corruption, not as a new log. */
  readonly mustExist?: boolean
  /** Describes the corruption, if a new log replaces a corrupt one. Stored in its first record, `damage-found`. */
  readonly damaged?: string
}

/** The options, with the default for `files` filled in. */
interface ChosenOptions extends WriteAheadLogOptions {
  readonly files: Files
  /** Ends the thread that the log has started for its files. */
  readonly endThread?: () => Promise<void>
}

interface Append {
  /** `null` for a mark, which is not reported. */
  readonly seq: number | null
  readonly records: readonly AppendedRecord[]
  readonly bytes: number
  /** The log's state before this append, for the header of a new segment. */
  readonly before: LogState
}

/**
 * Opens the log in a directory, or begins one. Everything found is durable when this resolves. Rejects
 * with a `CorruptionError` for corruption, with `DIR_FOREIGN` or `DIR_FORMAT` for a log that this
 * peer or version cannot use, and otherwise with the system's own error.
 */
export async function openWriteAheadLog(options: WriteAheadLogOptions): Promise<WriteAheadLog> {
  const { files, listener } = options
  if (files !== undefined) return openWithFiles({ ...options, files })
  const thread = startLogThread((reason) => listener.onThreadMissing?.(reason))
  const endThread = (): Promise<void> => thread.close()
  try {
    return await openWithFiles({ ...options, files: thread, endThread })
  } catch (error) {
    await endThread()
    throw error
  }
}

/** Recovers the existing segments and continues after them, or creates the first segment if there is none. */
async function openWithFiles(given: ChosenOptions): Promise<WriteAheadLog> {
  const { directory, peerId, codec, place: dataDirectory } = given
  const files = dataDirectory === undefined ? given.files : filesInPlace(given.files, dataDirectory)
  const options = { ...given, files }
  const { segmentBytes } = { ...defaultLogLimits, ...options.limits }
  // Offsets have 32 bits, and a segment ends only after the write that fills it.
  assert(segmentBytes <= 2 ** 30, 'a segment has at most 1 GiB')
  await files.makeDirectory(directory)
  const found = await recoverSegments({ directory, peerId, codec, files })
  if (found.segments.length === 0 && options.mustExist === true) {
    throw new CorruptionError(`there is no log in ${directory}, but there was one`)
  }
  if (found.unusedSegment !== null) {
    await files.remove(join(directory, segmentName(found.unusedSegment)))
  }
  // Sync even if the segments already existed: their creator may have crashed before syncing the directory.
  await files.syncDirectory(directory)
  const place = { directory, peerId, files, segmentBytes }
  if (found.segments.length > 0) {
    const writer = await SegmentWriter.resume(place, found)
    return new WriteAheadLog(options, { ...found, writer })
  }

  const { snapshotDirectory = null, damaged } = options
  let state: LogState = { ...emptyLogState, snapshotDirectory }
  const records: AppendedRecord[] =
    damaged === undefined ? [] : [{ type: 'damage-found', reason: damaged }]
  const writer = await SegmentWriter.begin(place, state, records)
  for (const record of records) state = replay(state, record)
  const index = new PageIndex()
  const segments = [writer.segment]
  return new WriteAheadLog(options, { state, index, segments, endsWithMark: false, writer })
}

/** The state that an opened log continues from. */
interface Opened {
  readonly state: LogState
  readonly index: PageIndex
  readonly segments: readonly number[]
  readonly endsWithMark: boolean
  readonly writer: SegmentWriter
}

export class WriteAheadLog implements Log {
  readonly recovered: RecoveredWriteAheadLog
  readonly #options: ChosenOptions
  readonly #files: Files
  readonly #limits: LogLimits
  readonly #writer: SegmentWriter
  /** The positions of the durable pages. */
  readonly #index: PageIndex
  /** The segment numbers, oldest first. The last segment is being written. */
  readonly #segments: number[]
  /** The state after all appends so far, durable or not. */
  #state: LogState
  #queue: Append[] = []
  /** The appends that are being written. */
  #inFlight: readonly Append[] = []
  #writing: Promise<void> | null = null
  #purging: Promise<void> = Promise.resolve()
  #failed = false
  #closed: Promise<void> | null = null
  #endsWithMark: boolean
  /** Number of writes. A timer compares it to see whether the log was idle. */
  #writeCount = 0
  #cancelTimer: (() => void) | null = null

  /** Internal: use `openWriteAheadLog`. */
  constructor(options: ChosenOptions, opened: Opened) {
    this.#options = options
    this.#files = options.files
    this.#limits = { ...defaultLogLimits, ...options.limits }
    this.#writer = opened.writer
    this.#index = opened.index
    this.#segments = [...opened.segments]
    this.#state = opened.state
    this.#endsWithMark = opened.endsWithMark
    const { index } = opened
    this.recovered = recoveredOf(opened.state, index.start, index.ends(), index.bytes)
    if (!this.#endsWithMark) this.#scheduleMark()
  }

  append(seq: number, records: readonly (LogRecord | AppendedRecord)[]): void {
    if (this.#failed || this.#closed !== null) return
    assert(records.length > 0, 'an append has at least one record')
    const before = this.#state
    let state = before
    let bytes = 0
    for (const record of records) {
      const refusal = refusalOf(state, record)
      assert(refusal === null, refusal ?? '')
      const isEnd = record.type !== 'truncate' || this.#canTruncateTo(record.to)
      assert(isEnd, 'Z5: a log is truncated to the end of a page')
      if (record.type === 'page') bytes += record.page.bytes.length
      state = replay(state, record)
    }
    this.#state = state
    this.#queue.push({ seq, records, bytes, before })
    this.#write()
  }

  read(after: Zxid, maxBytes: number): Promise<readonly Page[]> {
    const { directory, codec } = this.#options
    return readPages({ directory, codec, files: this.#files, index: this.#index }, after, maxBytes)
  }

  purge(upTo: Zxid): void {
    if (this.#failed || this.#closed !== null) return
    this.#purging = this.#purging
      .then(async () => {
        this.#options.listener.onPurged(await this.#purge(upTo))
      })
      .catch((error: unknown) => {
        this.#fail(error)
      })
  }

  close(): Promise<void> {
    this.#closed ??= this.#close()
    return this.#closed
  }

  #write(): void {
    this.#writing ??= this.#writeQueue()
  }

  async #writeQueue(): Promise<void> {
    try {
      while (this.#queue.length > 0) await this.#writeGroup()
      this.#writing = null
      this.#scheduleMark()
    } catch (error) {
      this.#writing = null
      this.#fail(error)
    }
  }

  /** Writes the waiting appends in one durable write, then reports them. */
  async #writeGroup(): Promise<void> {
    const next = this.#queue[0] as Append
    if (this.#writer.end >= this.#limits.segmentBytes) {
      await this.#writer.rotate(next.before)
      this.#segments.push(this.#writer.segment)
    }
    this.#inFlight = this.#takeGroup()
    const group = this.#inFlight
    const appends = group.map(({ seq, records }): readonly SegmentRecord[] =>
      seq === null ? [{ type: 'mark' }] : records,
    )
    const places = await this.#writer.write(appends)
    this.#writeCount += 1
    this.#endsWithMark = group.at(-1)?.seq === null

    let at = 0
    for (const records of appends) {
      for (const record of records) {
        const place = places[at] as RecordPosition
        at += 1
        if (record.type !== 'mark' && record.type !== 'segment') this.#index.note(record, place)
      }
    }
    this.#inFlight = []
    const seq = group.findLast((append) => append.seq !== null)?.seq ?? null
    if (seq !== null && !this.#failed) this.#options.listener.onSynced(seq)
  }

  /**
   * Returns true if `to` is a valid truncation point: the end of a durable or pending page, an installed snapshot, or a
   * position in the purged part of the log, which cannot be checked.
   */
  #canTruncateTo(to: PageEnd): boolean {
    if (to.last < this.#index.start.last || this.#index.holds(to)) return true
    return [...this.#inFlight, ...this.#queue].some(({ records }) =>
      records.some(
        (record) =>
          (record.type === 'page' && samePageEnd(record.page, to)) ||
          (record.type === 'snapshot-installed' && samePageEnd(record.at, to)),
      ),
    )
  }

  /** Dequeues the appends for one write: as many as fit into `maxWriteBytes`, and at least one. */
  #takeGroup(): Append[] {
    let bytes = 0
    const count = this.#queue.findIndex((append) => {
      bytes += append.bytes
      return bytes > this.#limits.maxWriteBytes && bytes > append.bytes
    })
    return this.#queue.splice(0, count < 0 ? this.#queue.length : count)
  }

  #fail(error: unknown): void {
    if (this.#failed) return
    this.#failed = true
    this.#queue = []
    this.#cancelTimer?.()
    this.#cancelTimer = null
    this.#options.listener.onFailed(error)
  }

  /** Appends a mark once nothing was written for a while. There is one timer, not one per write. */
  #scheduleMark(): void {
    if (this.#endsWithMark || this.#cancelTimer !== null || this.#closed !== null) return
    const { markAfterMs } = this.#limits
    const writeCount = this.#writeCount
    this.#cancelTimer = this.#options.clock.after(markAfterMs, () => {
      this.#cancelTimer = null
      if (this.#failed || this.#closed !== null) return
      const isIdle = this.#writing === null && writeCount === this.#writeCount
      if (isIdle) this.#appendMark()
      else this.#scheduleMark()
    })
  }

  #appendMark(): void {
    this.#queue.push({ seq: null, records: [], bytes: 0, before: this.#state })
    this.#write()
  }

  /**
   * Deletes whole segments, oldest first, if none of their pages is after `upTo`. If a segment cannot be
   * deleted now, resolves with the error, and the next purge tries again; otherwise resolves with `null`.
   * Rejects if the directory cannot be synced, which is an error of the disk.
   */
  async #purge(upTo: Zxid): Promise<unknown> {
    const { directory } = this.#options
    while (!this.#failed) {
      const [oldest, next] = this.#segments
      if (oldest === undefined || next === undefined) return null
      const last = this.#index.lastBefore(next)
      if (last !== null && last.last > upTo) return null
      this.#index.forgetBefore(next)
      try {
        await this.#files.remove(join(directory, segmentName(oldest)))
      } catch (error) {
        if (!isMissing(error)) return error
      }
      // Sync after each removal. Otherwise a crash could undo the first one alone, and leave a gap.
      try {
        await this.#files.syncDirectory(directory)
      } catch (error) {
        if (isOpenError(error)) return error
        throw error
      }
      this.#segments.shift()
    }
    return null
  }

  async #close(): Promise<void> {
    this.#cancelTimer?.()
    this.#cancelTimer = null
    await this.#writing
    if (!this.#failed && !this.#endsWithMark) {
      this.#appendMark()
      await this.#writing
    }
    await this.#purging
    try {
      if (!this.#failed) await this.#writer.cut()
    } catch (error) {
      this.#fail(error)
    }
    try {
      await this.#writer.close()
    } catch (error) {
      this.#fail(error)
    }
    await this.#options.endThread?.()
  }
}
