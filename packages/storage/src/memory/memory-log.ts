/**
 * An in-memory log with the same contract as the log on disk. `MemoryLog` is the storage medium, which survives
 * restarts, and `OpenMemoryLog` is one open handle. Tests can delay syncs, inject failures, and drop unsynced appends.
 */
import {
  assert,
  noPage,
  samePageEnd,
  type LogRecord,
  type Page,
  type PageEnd,
  type Zxid,
} from '@conclave/core/internal'
import { nextMicrotask } from '@conclave/runtime'
import type { Log, LogListener } from '../wal/log.ts'
import {
  emptyLogState,
  refusalOf,
  replay,
  type AppendedRecord,
  type LogState,
} from '../wal/log-state.ts'
import { recoveredOf, type RecoveredWriteAheadLog } from '../wal/recovered-log.ts'

/**
 * One version of the log: its state, and the pages (batches of txns) after the position `start`. Each record creates a
 * new version. To avoid copying, versions share the array `pages`, and each uses only its first `count` elements.
 */
interface Content {
  readonly state: LogState
  readonly start: PageEnd
  readonly pages: Page[]
  readonly count: number
}

function pagesOf({ pages, count }: Content): readonly Page[] {
  return pages.slice(0, count)
}

interface Append {
  readonly seq: number
  readonly after: Content
}

/** The simulated disk, which holds the log across opens. */
export class MemoryLog {
  readonly #scheduleSync: (sync: () => void) => void
  #durable: Content
  #waiting: Append[] = []
  #open: OpenMemoryLog | null = null
  #isHeld = false
  #hasFailed = false
  #nextFailure: Error | null = null

  /**
   * Creates an empty log. `state` gives the snapshot's name and, if the log replaces a corrupt one, the reason. Each
   * append calls `scheduleSync`, which must run the sync asynchronously. A sync makes all pending appends durable.
   */
  constructor(
    state: Partial<Pick<LogState, 'snapshotDirectory' | 'damaged'>> = {},
    scheduleSync: (sync: () => void) => void = nextMicrotask,
  ) {
    this.#scheduleSync = scheduleSync
    this.#durable = { state: { ...emptyLogState, ...state }, start: noPage, pages: [], count: 0 }
  }

  /** Opens the log. A log that was open before receives no more events, as after a crash. */
  open(listener: LogListener): OpenMemoryLog {
    this.crash()
    const opened = new OpenMemoryLog(this.#durable, listener, {
      add: (append) => this.#add(opened, append),
      read: () => this.#durable,
      purge: (upTo) => this.#purge(upTo),
      close: () => this.#close(opened),
    })
    this.#open = opened
    return opened
  }

  /** Simulates a crash: drops all unsynced appends, and detaches the open log. */
  crash(): void {
    this.#open = null
    this.#waiting = []
    this.#isHeld = false
    this.#nextFailure = null
    this.#hasFailed = false
  }

  /** Stops syncing until `releaseSyncs`. */
  holdSyncs(): void {
    this.#isHeld = true
  }

  /** Syncs the next `count` appends together. Without `count`, syncs all and resumes automatic syncing. */
  releaseSyncs(count?: number): void {
    if (count === undefined) this.#isHeld = false
    this.#sync(count ?? this.#waiting.length)
  }

  /** Makes the next append fail. It is not durable. */
  failNext(error: Error): void {
    this.#nextFailure = error
  }

  #add(from: OpenMemoryLog, append: Append): void {
    if (from !== this.#open || this.#hasFailed) return
    this.#waiting.push(append)
    if (this.#isHeld) return
    this.#scheduleSync(() => {
      if (from === this.#open && !this.#isHeld) this.#sync(this.#waiting.length)
    })
  }

  #sync(count: number): void {
    const synced = this.#waiting.splice(0, count)
    const last = synced.at(-1)
    if (last === undefined) return
    if (this.#nextFailure !== null) {
      this.#hasFailed = true
      this.#waiting = []
      this.#open?.listener.onFailed(this.#nextFailure)
      return
    }
    this.#durable = last.after
    this.#open?.listener.onSynced(last.seq)
  }

  /** Removes pages up to `upTo`. Returns the end of the last removed page, or `null`. */
  #purge(upTo: Zxid): PageEnd | null {
    const last = pagesOf(this.#durable).findLast((page) => page.last <= upTo)
    if (last === undefined) return null
    const start = { last: last.last, crc: last.crc }
    this.#durable = without(this.#durable, start)
    // Also remove the pages from the pending appends.
    this.#waiting = this.#waiting.map(({ seq, after }) => ({ seq, after: without(after, start) }))
    return start
  }

  #close(from: OpenMemoryLog): void {
    if (from !== this.#open) return
    this.#sync(this.#waiting.length)
    this.#open = null
  }
}

/** Returns the content without the pages up to and including `start`. */
function without(content: Content, start: PageEnd): Content {
  if (content.start.last >= start.last) return content
  const pages = pagesOf(content).filter((page) => page.last > start.last)
  return { ...content, start, pages, count: pages.length }
}

/** The medium, as an open log uses it. */
interface Medium {
  add(append: Append): void
  read(): Content
  purge(upTo: Zxid): PageEnd | null
  close(): void
}

export class OpenMemoryLog implements Log {
  readonly recovered: RecoveredWriteAheadLog
  readonly listener: LogListener
  readonly #medium: Medium
  #last: Content
  #isClosed = false

  /** Internal: use `MemoryLog.open`. */
  constructor(content: Content, listener: LogListener, medium: Medium) {
    this.listener = listener
    this.#medium = medium
    this.#last = content
    const pages = pagesOf(content)
    const ends = pages.map(({ last, crc }) => ({ last, crc }))
    const pageBytes = pages.reduce((sum, { bytes }) => sum + bytes.length, 0)
    this.recovered = recoveredOf(content.state, content.start, ends, pageBytes)
  }

  append(seq: number, records: readonly (LogRecord | AppendedRecord)[]): void {
    if (this.#isClosed) return
    assert(records.length > 0, 'an append has at least one record')
    let content = this.#last
    for (const record of records) {
      const refusal = refusalOf(content.state, record)
      assert(refusal === null, refusal ?? '')
      content = contentAfter(content, record)
    }
    this.#last = content
    this.#medium.add({ seq, after: content })
  }

  async read(after: Zxid, maxBytes: number): Promise<readonly Page[]> {
    const content = this.#medium.read()
    const { start } = content
    const pages = pagesOf(content)
    const first = after === start.last ? 0 : pages.findIndex((page) => page.last === after) + 1
    if (first === 0 && after !== start.last) return []
    let bytes = 0
    const end = pages.findIndex((page, index) => {
      if (index >= first) bytes += page.bytes.length
      return index > first && bytes > maxBytes
    })
    return pages.slice(first, end < 0 ? undefined : end)
  }

  purge(upTo: Zxid): void {
    if (this.#isClosed) return
    const start = this.#medium.purge(upTo)
    if (start !== null) this.#last = without(this.#last, start)
    this.listener.onPurged(null)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#medium.close()
  }
}

function contentAfter(content: Content, record: AppendedRecord): Content {
  const { start, pages, count } = content
  const state = replay(content.state, record)
  switch (record.type) {
    case 'page': {
      // The shared array may have more pages, which were truncated or lost: then copy ours.
      const own = pages.length === count ? pages : pages.slice(0, count)
      own.push(record.page)
      return { state, start, pages: own, count: count + 1 }
    }
    case 'truncate': {
      const { to } = record
      if (to.last < start.last) return { state, start: state.tail, pages: [], count: 0 }
      const kept = pagesOf(content).findLastIndex((page) => page.last <= to.last) + 1
      const end = kept === 0 ? start : (pages[kept - 1] as Page)
      assert(samePageEnd(end, to), 'Z5: a log is truncated to the end of a page')
      return { state, start, pages, count: kept }
    }
    case 'snapshot-installed':
      return { state, start: state.tail, pages: [], count: 0 }
    default:
      return { ...content, state }
  }
}
