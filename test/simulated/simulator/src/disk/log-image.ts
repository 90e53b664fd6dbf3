/**
 * The contents of a simulated log, as a restart would rebuild them from its records. A disk has two images: one of all
 * appended records, one of the durable ones. A page is a batch of txns, identified by its "page end": its last zxid and
 * its CRC.
 *
 * `truncate` drops the pages after a page end, with their configurations. `snapshot-installed` drops all pages. A purge
 * drops only the oldest pages: epochs and configurations stay, because a real log repeats them in each segment's
 * header.
 */
import {
  formatZxid,
  noPage,
  samePageEnd,
  type Configuration,
  type LogRecord,
  type Page,
  type PageEnd,
  type PeerId,
  type Zxid,
} from '@conclave/core/internal'
import { Violation } from '../kernel/violation.ts'

/** A configuration record, and the page end after which the log has it. */
interface PlacedConfiguration {
  readonly after: Zxid
  readonly configuration: Configuration
}

export class LogImage {
  acceptedEpoch = 0
  acceptedLeader: PeerId = 0
  currentEpoch = 0
  damaged: string | null = null
  #start: PageEnd = noPage
  #pages: Page[] = []
  #byLast = new Map<Zxid, Page>()
  #configurations: PlacedConfiguration[] = []
  #reconfiguring: Page | undefined

  /** The page end before the first page. */
  get start(): PageEnd {
    return this.#start
  }

  /** The end of the last page, or `start` if there is none. */
  get end(): PageEnd {
    return this.#pages.at(-1) ?? this.#start
  }

  get pages(): readonly Page[] {
    return this.#pages
  }

  /** The last page that changes the members, if there is one. */
  get reconfiguring(): Page | undefined {
    return this.#reconfiguring
  }

  get configuration(): Configuration | null {
    return this.#configurations.at(-1)?.configuration ?? null
  }

  pageAt(last: Zxid): Page | undefined {
    return this.#byLast.get(last)
  }

  /**
   * Returns true if the log contains the history up to `end`, or has dropped it after a snapshot.
   */
  holds(end: PageEnd): boolean {
    if (end.last === 0) return true
    if (end.last < this.#start.last) return true
    const found = end.last === this.#start.last ? this.#start : this.#byLast.get(end.last)
    return found !== undefined && samePageEnd(found, end)
  }

  /** Returns the pages after `after`, up to and including `upTo`, in order. */
  between(after: Zxid, upTo: Zxid): readonly Page[] {
    const from = this.#firstAfter(after)
    const to = this.#firstAfter(upTo)
    return this.#pages.slice(from, to)
  }

  /**
   * Returns the pages after `after`: at most `maxBytes`, but at least one page. Returns none if no
   * page ends at `after`.
   */
  readAfter(after: Zxid, maxBytes: number): readonly Page[] {
    const known = after === this.#start.last || this.#byLast.has(after)
    const pages: Page[] = []
    let bytes = 0
    for (const page of known ? this.between(after, this.end.last) : []) {
      bytes += page.bytes.length
      if (pages.length > 0 && bytes > maxBytes) break
      pages.push(page)
    }
    return pages
  }

  apply(record: LogRecord): void {
    switch (record.type) {
      case 'page':
        this.#append(record.page)
        break
      case 'accepted-epoch':
        this.acceptedEpoch = record.epoch
        this.acceptedLeader = record.leader
        break
      case 'current-epoch':
        this.currentEpoch = record.epoch
        break
      case 'configuration':
        this.#configurations.push({
          after: this.end.last,
          configuration: record.configuration,
        })
        if (this.#configurations.length > 64) this.#configurations.shift()
        break
      case 'truncate':
        this.#truncate(record.to)
        break
      case 'snapshot-installed':
        this.#start = record.at
        this.#keep([])
        this.#byLast.clear()
        break
      case 'damage-found':
        this.damaged = record.reason
        break
      case 'damage-healed':
        this.damaged = null
        break
    }
  }

  /** Drops the pages up to and including `upTo`. */
  purge(upTo: Zxid): void {
    const kept = this.#firstAfter(upTo)
    const newest = this.#pages[kept - 1]
    if (newest === undefined) return
    this.#start = { last: newest.last, crc: newest.crc }
    for (const page of this.#pages.slice(0, kept)) this.#byLast.delete(page.last)
    this.#keep(this.#pages.slice(kept))
  }

  /** Returns a copy that can change separately. */
  clone(): LogImage {
    const copy = new LogImage()
    copy.acceptedEpoch = this.acceptedEpoch
    copy.acceptedLeader = this.acceptedLeader
    copy.currentEpoch = this.currentEpoch
    copy.damaged = this.damaged
    copy.#start = this.#start
    copy.#pages = [...this.#pages]
    copy.#reconfiguring = this.#reconfiguring
    copy.#byLast = new Map(this.#byLast)
    copy.#configurations = [...this.#configurations]
    return copy
  }

  #append(page: Page): void {
    const end = this.end
    if (page.previousLast !== end.last || page.previousCrc !== end.crc) {
      throw new Violation(
        'Z5',
        `page ${formatZxid(page.first)}..${formatZxid(page.last)} follows ` +
          `${formatZxid(page.previousLast)}, but the log ends at ${formatZxid(end.last)}`,
      )
    }
    this.#pages.push(page)
    this.#byLast.set(page.last, page)
    if (page.reconfigures) this.#reconfiguring = page
  }

  #keep(pages: Page[]): void {
    this.#pages = pages
    this.#reconfiguring = pages.findLast((page) => page.reconfigures)
  }

  #truncate(to: PageEnd): void {
    if (!samePageEnd(to, this.#start) && !this.holds(to)) {
      throw new Violation('Z13', `truncate to ${formatZxid(to.last)}, which is not in the log`)
    }
    if (to.last < this.#start.last) {
      throw new Violation('Z13', `truncate to ${formatZxid(to.last)}, before the start of the log`)
    }
    const kept = this.#firstAfter(to.last)
    for (const page of this.#pages.slice(kept)) this.#byLast.delete(page.last)
    this.#keep(this.#pages.slice(0, kept))
    this.#configurations = this.#configurations.filter((one) => one.after <= to.last)
  }

  /** Returns the index of the first page that ends after `zxid`. */
  #firstAfter(zxid: Zxid): number {
    let low = 0
    let high = this.#pages.length
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#pages[middle] as Page).last <= zxid) low = middle + 1
      else high = middle
    }
    return low
  }
}
