/**
 * The consensus layer's view of the log. The log consists of pages (batches of txns). This class keeps the end position
 * of every page, and a window of the newest pages themselves. All of them were handed to the log; `durable` says how
 * far they are synced. The state machine applies them.
 *
 * Invariants: Z5, pages have no gaps, and each names its predecessor by zxid and CRC; Z17, durable ≤ end. The window
 * always holds every page that is not yet applied.
 */
import { assert } from '../assert.ts'
import { epochOf, formatZxid, makeZxid, maxCounter, type Zxid } from '../zxid.ts'
import { type Page } from '../state/page.ts'
import { noPage, samePageEnd, type PageEnd } from '../zxid.ts'
import { PageArchive } from './page-archive.ts'

/** Maximum number of epochs that a learner reports. Real histories differ in far fewer. */
const maxEpochEnds = 64

/**
 * Each page of the log takes about 130 bytes of memory, here and in the log's index, and the page of a lock is no
 * larger. So the number of retained pages has a limit too.
 */
const bytesPerKeptPage = 1_024
const minKeptPages = 65_536

interface Entry extends PageEnd {
  /** Bytes of all pages appended since this object was created, up to and including this one. */
  readonly totalBytes: number
}

export class History {
  /**
   * First the page end at which the log starts, then the end of each page. Never empty; zxids rise.
   */
  #entries: Entry[]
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
    this.#entries = [start, ...pageEnds].map(({ last, crc }, index) => {
      const totalBytes = index === 0 ? 0 : (pageBytes * index) / pageEnds.length
      return { last, crc, totalBytes }
    })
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
    const entry = this.#entries.at(-1)
    assert(entry !== undefined, 'Z17: a history has an end')
    return entry
  }

  /** The last page end that the disk has confirmed. All earlier ones are durable too. */
  get durable(): PageEnd {
    return this.#durable
  }

  /** The page end at which this log starts: it has only pages after it. */
  get start(): PageEnd {
    const entry = this.#entries[0]
    assert(entry !== undefined, 'Z17: a history has a start')
    return entry
  }

  /** True if no page was ever logged here and no snapshot was received. */
  get isEmpty(): boolean {
    return this.end.last === noPage.last
  }

  /** Bytes of all pages that the log was opened with or that were appended since. */
  get totalBytes(): number {
    return this.#entries.at(-1)?.totalBytes ?? 0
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
    const totalBytes = this.totalBytes + page.bytes.length
    this.#entries.push({ last: page.last, crc: page.crc, totalBytes })
    this.#window.push(page)
    this.#windowBytes += page.bytes.length
    this.#unsynced.push({ seq, end: this.end })
  }

  /** Notes that append `seq` cuts every page after `to` from the log. */
  truncate(to: PageEnd, seq: number): void {
    const at = this.#indexOf(to.last)
    assert(at >= 0, 'Z13: a truncate goes to a page end of the history')
    this.#entries.length = at + 1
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
    this.#entries = [{ ...at, totalBytes: this.totalBytes }]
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
    return at < 0 ? undefined : this.#entries[at]
  }

  /** Returns true for a page end of this history, and for any zxid before the start of the log. */
  reaches(zxid: Zxid): boolean {
    return zxid <= this.start.last || this.#indexOf(zxid) >= 0
  }

  /** Returns the last page end of an epoch in this log, if it has one. */
  lastOfEpoch(epoch: number): PageEnd | undefined {
    const entry = this.#entries[this.#upperBound(makeZxid(epoch, maxCounter)) - 1]
    return entry !== undefined && epochOf(entry.last) === epoch ? entry : undefined
  }

  /**
   * Returns the last page end of each epoch, newest first, down to the start of the log. ACKEPOCH
   * sends them.
   */
  epochEnds(): PageEnd[] {
    const ends: PageEnd[] = []
    let upTo = this.#entries.length
    while (upTo > 0 && ends.length < maxEpochEnds) {
      const entry = this.#entries[upTo - 1]
      if (entry === undefined) break
      ends.push({ last: entry.last, crc: entry.crc })
      upTo = this.#upperBound((makeZxid(epochOf(entry.last), 0) - 1) as Zxid)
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

  /** Returns the page after `after`. It is always in memory if it is not applied yet. */
  pageAfter(after: Zxid): Page | undefined {
    return this.pagesAfter(after)?.[0]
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

  /**
   * Returns how far the log may be purged: the last page end at or before `limit` that leaves at
   * least `keepBytes` of pages after it, or the most pages that are kept.
   */
  purgeable(limit: Zxid, keepBytes: number): PageEnd {
    const most = this.totalBytes - keepBytes
    const keepPages = Math.max(minKeptPages, Math.ceil(keepBytes / bytesPerKeptPage))
    const excess = Math.max(
      this.#countWhile(({ totalBytes }) => totalBytes <= most),
      this.#entries.length - keepPages,
    )
    const count = Math.min(this.#upperBound(limit), excess)
    return this.#entries[count - 1] ?? this.start
  }

  /** Returns the bytes of all pages after `after`. */
  bytesAfter(after: Zxid): number {
    const at = this.#upperBound(after) - 1
    return this.totalBytes - (this.#entries[Math.max(at, 0)]?.totalBytes ?? 0)
  }

  /** Notes that the log no longer needs the pages up to `upTo`. */
  purge(upTo: Zxid): void {
    const at = this.#indexOf(upTo)
    assert(at >= 0, 'Z17: a purge goes to a page end of the history')
    this.#entries.splice(0, at)
  }

  /** Returns the number of page ends at or before `zxid`. */
  #upperBound(zxid: Zxid): number {
    return this.#countWhile(({ last }) => last <= zxid)
  }

  /** Counts the leading entries that satisfy `matches`, by binary search. No later entry may satisfy it. */
  #countWhile(matches: (entry: Entry) => boolean): number {
    let low = 0
    let high = this.#entries.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (matches(this.#entries[middle] as Entry)) low = middle + 1
      else high = middle
    }
    return low
  }

  #indexOf(zxid: Zxid): number {
    const at = this.#upperBound(zxid) - 1
    return this.#entries[at]?.last === zxid ? at : -1
  }
}
