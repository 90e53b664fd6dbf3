/**
 * The consensus layer's view of the log. The log consists of pages (batches of txns). This class keeps the end position
 * of every page, and a window of the newest pages themselves. All of them were handed to the log; `durable` says how
 * far they are synced. The state machine applies them.
 *
 * Invariants: Z5, pages have no gaps, and each names its predecessor by zxid and CRC; Z17, durable ≤ end. The window
 * always holds every page that is not yet applied.
 */
import { assert } from '../assert.ts'
import { NumberColumn } from '../number-column.ts'
import { epochOf, formatZxid, makeZxid, maxCounter, type Zxid } from '../zxid.ts'
import { type Page } from '../state/page.ts'
import { noPage, samePageEnd, type PageEnd } from '../zxid.ts'
import { PageArchive } from './page-archive.ts'

/** Maximum number of epochs that a learner reports. Real histories differ in far fewer. */
const maxEpochEnds = 64

/**
 * Each page of the log takes about 50 bytes of memory, here and in the log's index, and the page of a lock is not much
 * larger. So the number of retained pages has a limit too.
 */
const bytesPerKeptPage = 1_024
const minKeptPages = 65_536

export class History {
  /** First the page end at which the log starts, then the end of each page. Never empty; zxids rise. */
  readonly #lasts = new NumberColumn(Float64Array)
  readonly #crcs = new NumberColumn(Uint32Array)
  /** Bytes of all pages appended since this object was created, up to and including each one. */
  readonly #totals = new NumberColumn(Float64Array)
  #end = noPage
  /** The pages of the window that precede `#window`. */
  readonly #archive = new PageArchive()
  /** The newest pages, up to `end`, without gaps. */
  #window: Page[]
  #windowBytes = 0
  #durable: PageEnd
  /** Page ends that wait for a `log-synced`, oldest first. */
  #unsynced: { readonly seq: number; readonly end: PageEnd }[] = []

  /**
   * `pageBytes` is the total size of the log's pages. Each page is assumed to have an equal share.
   */
  constructor(
    start: PageEnd,
    pageEnds: readonly PageEnd[],
    pages: readonly Page[],
    pageBytes: number,
  ) {
    this.#push(start, 0)
    for (const [index, end] of pageEnds.entries())
      this.#push(end, (pageBytes * (index + 1)) / pageEnds.length)
    this.#window = [...pages]
    for (const page of pages) this.#windowBytes += page.bytes.length
    this.#durable = this.end
    const newest = pages.at(-1)
    assert(
      newest === undefined || samePageEnd(newest, this.end),
      'Z17: the window ends the history',
    )
  }

  /** The last page end handed to the log. */
  get end(): PageEnd {
    return this.#end
  }

  /** The last page end that the disk has confirmed. All earlier ones are durable too. */
  get durable(): PageEnd {
    return this.#durable
  }

  /** The page end at which this log starts: it has only pages after it. */
  get start(): PageEnd {
    return this.#endAt(0)
  }

  /** True if no page was ever logged here and no snapshot was received. */
  get isEmpty(): boolean {
    return this.end.last === noPage.last
  }

  /** Bytes of all pages that the log was opened with or that were appended since. */
  get totalBytes(): number {
    return this.#totals.at(this.#totals.size - 1)
  }

  /**
   * Returns why `page` cannot be appended, or `null`. A page is input from a remote peer, so a mismatch must not fail
   * an assertion.
   */
  refuses(page: Page): string | null {
    const { last, crc } = this.end
    if (page.previousLast === last && page.previousCrc === crc) return null
    return (
      `Z5: page ${formatZxid(page.first)}..${formatZxid(page.last)} follows ` +
      `${formatZxid(page.previousLast)}, but this log ends at ${formatZxid(last)}`
    )
  }

  /** Notes a page that is handed to the log as part of append `seq`. */
  append(page: Page, seq: number): void {
    assert(this.refuses(page) === null, 'Z5: a page follows the end of the history')
    this.#push(page, this.totalBytes + page.bytes.length)
    this.#window.push(page)
    this.#windowBytes += page.bytes.length
    this.#unsynced.push({ seq, end: this.end })
  }

  /** Notes that append `seq` cuts every page after `to` from the log. */
  truncate(to: PageEnd, seq: number): void {
    const at = this.#indexOf(to.last)
    assert(at >= 0, 'Z13: a truncate goes to a page end of the history')
    for (const column of this.#columns) column.keepFirst(at + 1)
    this.#end = this.#endAt(at)
    const archived = this.#archive.takeAll()
    this.#window = [...archived, ...this.#window]
    for (const page of archived) this.#windowBytes += page.bytes.length
    while ((this.#window.at(-1)?.last ?? 0) > to.last) {
      this.#windowBytes -= this.#window.pop()?.bytes.length ?? 0
    }
    if (this.#durable.last > to.last) this.#durable = this.end
    this.#unsynced = this.#unsynced.filter((waiting) => waiting.end.last <= to.last)
    this.#unsynced.push({ seq, end: this.end })
  }

  /** Notes that append `seq` replaces the whole history by a snapshot at `at`. */
  install(at: PageEnd, seq: number): void {
    const { totalBytes } = this
    for (const column of this.#columns) column.dropFirst(column.size)
    this.#push(at, totalBytes)
    this.#archive.trim(0)
    this.#window = []
    this.#windowBytes = 0
    this.#durable = noPage
    this.#unsynced = [{ seq, end: this.end }]
  }

  /** Notes that the disk has confirmed every append up to and including `seq`. */
  onSynced(seq: number): void {
    let done = 0
    for (const waiting of this.#unsynced) {
      if (waiting.seq > seq) break
      this.#durable = waiting.end
      done += 1
    }
    if (done > 0) this.#unsynced.splice(0, done)
  }

  /** Returns the page end at exactly this zxid, if the log still contains it. */
  find(zxid: Zxid): PageEnd | undefined {
    const at = this.#indexOf(zxid)
    return at < 0 ? undefined : this.#endAt(at)
  }

  /** Returns true for a page end of this history, and for any zxid before the start of the log. */
  reaches(zxid: Zxid): boolean {
    return zxid <= this.#lasts.at(0) || this.#indexOf(zxid) >= 0
  }

  /** Returns the last page end of an epoch in this log, if it has one. */
  lastOfEpoch(epoch: number): PageEnd | undefined {
    const count = this.#lasts.countUpTo(makeZxid(epoch, maxCounter))
    const end = count === 0 ? undefined : this.#endAt(count - 1)
    return end !== undefined && epochOf(end.last) === epoch ? end : undefined
  }

  /**
   * Returns the last page end of each epoch, newest first, down to the start of the log. ACKEPOCH
   * sends them.
   */
  epochEnds(): PageEnd[] {
    const ends: PageEnd[] = []
    let upTo = this.#lasts.size
    while (upTo > 0 && ends.length < maxEpochEnds) {
      const end = this.#endAt(upTo - 1)
      ends.push(end)
      upTo = this.#lasts.countUpTo(makeZxid(epochOf(end.last), 0) - 1)
    }
    return ends
  }

  /** Returns every page after `after`, or `undefined` if some of them are not in memory. */
  pagesAfter(after: Zxid): readonly Page[] | undefined {
    if (after === this.end.last) return []
    let low = 0
    let high = this.#window.length
    while (low < high) {
      const middle = (low + high) >>> 1
      const page = this.#window[middle]
      if (page !== undefined && page.first <= after) low = middle + 1
      else high = middle
    }
    const first = this.#window[low]
    if (first?.previousLast === after) return this.#window.slice(low)
    return this.#archive.pagesAfter(after)?.concat(this.#window)
  }

  /**
   * Archives the applied pages, and drops the oldest of them from memory, down to `maxBytes`. To drop in bulk, waits
   * until the window exceeds that size by an eighth.
   */
  trimWindow(applied: Zxid, maxBytes: number): void {
    let count = 0
    for (const page of this.#window) {
      if (page.last > applied) break
      this.#archive.push(page)
      this.#windowBytes -= page.bytes.length
      count += 1
    }
    if (count > 0) this.#window.splice(0, count)
    if (this.#archive.bytes + this.#windowBytes <= maxBytes + maxBytes / 8) return
    this.#archive.trim(maxBytes - this.#windowBytes)
  }

  /** Drops the archived pages that were already there at the previous call. */
  age(): void {
    this.#archive.age()
  }

  /**
   * Returns how far the log may be purged: the last page end at or before `limit` that leaves at
   * least `keepBytes` of pages after it, or the most pages that are kept.
   */
  purgeable(limit: Zxid, keepBytes: number): PageEnd {
    const most = this.totalBytes - keepBytes
    const keepPages = Math.max(minKeptPages, Math.ceil(keepBytes / bytesPerKeptPage))
    const excess = Math.max(this.#totals.countUpTo(most), this.#lasts.size - keepPages)
    const count = Math.min(this.#lasts.countUpTo(limit), excess)
    return this.#endAt(Math.max(count - 1, 0))
  }

  /** Returns the bytes of all pages after `after`. */
  bytesAfter(after: Zxid): number {
    const at = this.#lasts.countUpTo(after) - 1
    return this.totalBytes - this.#totals.at(Math.max(at, 0))
  }

  /** Returns the number of pages after `after`. */
  countAfter(after: Zxid): number {
    return this.#lasts.size - this.#lasts.countUpTo(after)
  }

  /** Notes that the log no longer needs the pages up to `upTo`. */
  purge(upTo: Zxid): void {
    const at = this.#indexOf(upTo)
    assert(at >= 0, 'Z17: a purge goes to a page end of the history')
    for (const column of this.#columns) column.dropFirst(at)
  }

  get #columns(): NumberColumn[] {
    return [this.#lasts, this.#crcs, this.#totals]
  }

  #push({ last, crc }: PageEnd, totalBytes: number): void {
    this.#lasts.push(last)
    this.#crcs.push(crc)
    this.#totals.push(totalBytes)
    this.#end = { last, crc }
  }

  #endAt(index: number): PageEnd {
    return { last: this.#lasts.at(index) as Zxid, crc: this.#crcs.at(index) }
  }

  #indexOf(zxid: Zxid): number {
    const at = this.#lasts.countUpTo(zxid) - 1
    return at >= 0 && this.#lasts.at(at) === zxid ? at : -1
  }
}
