/**
 * An in-memory index from the last zxid of each durable page (a batch of txns) to its segment file and offset. It uses
 * five parallel arrays of numbers instead of objects, since a log can have hundreds of thousands of pages.
 */
import { noPage, samePageEnd, type PageEnd, type Zxid } from '@conclave/core/internal'
import type { AppendedRecord } from './log-state.ts'

/** The position of a record. `length` is the size of its body, without the envelope. */
export interface RecordPosition {
  readonly segment: number
  readonly offset: number
  readonly length: number
}

export class PageIndex {
  #start: PageEnd
  readonly #lasts: number[] = []
  readonly #crcs: number[] = []
  readonly #segments: number[] = []
  readonly #offsets: number[] = []
  readonly #lengths: number[] = []

  constructor(start: PageEnd = noPage) {
    this.#start = start
  }

  /** The page end after which the pages begin. */
  get start(): PageEnd {
    return this.#start
  }

  get size(): number {
    return this.#lasts.length
  }

  /** The size of all pages together. */
  get bytes(): number {
    return this.#lengths.reduce((sum, length) => sum + length, 0)
  }

  /** The ends of all pages, in order. */
  ends(): PageEnd[] {
    return this.#lasts.map((_, index) => this.endAt(index))
  }

  endAt(index: number): PageEnd {
    return { last: this.#lasts[index] as Zxid, crc: this.#crcs[index] as number }
  }

  positionAt(index: number): RecordPosition {
    return {
      segment: this.#segments[index] as number,
      offset: this.#offsets[index] as number,
      length: this.#lengths[index] as number,
    }
  }

  /** Returns the index of the page after the one that ends at `after`; -1 if no page here ends there. */
  indexAfter(after: Zxid): number {
    if (after === this.#start.last) return 0
    const index = lowerBound(this.#lasts, after)
    return this.#lasts[index] === after ? index + 1 : -1
  }

  /** True if the pages begin exactly at `end`, or one of them ends there. */
  holds(end: PageEnd): boolean {
    const index = this.indexAfter(end.last)
    if (index < 0) return false
    return samePageEnd(index === 0 ? this.#start : this.endAt(index - 1), end)
  }

  /** The end of the last page, or `start` if there are no pages. */
  get tail(): PageEnd {
    return this.size === 0 ? this.#start : this.endAt(this.size - 1)
  }

  /** Updates the index for a record that has become durable. */
  note(record: AppendedRecord, position: RecordPosition): void {
    switch (record.type) {
      case 'page':
        this.#lasts.push(record.page.last)
        this.#crcs.push(record.page.crc)
        this.#segments.push(position.segment)
        this.#offsets.push(position.offset)
        this.#lengths.push(position.length)
        break
      case 'truncate':
        this.#truncate(record.to)
        break
      case 'snapshot-installed':
        this.#keep(0)
        this.#start = { last: record.at.last, crc: record.at.crc }
        break
      default:
    }
  }

  #truncate(to: PageEnd): void {
    this.#keep(lowerBound(this.#lasts, to.last + 1))
    // Earlier pages are already purged, so truncating to before the start moves the start back.
    if (to.last < this.#start.last) this.#start = { last: to.last, crc: to.crc }
  }

  #keep(size: number): void {
    for (const column of this.#columns()) column.length = size
  }

  /** Returns the end of the last page in a segment before `segment`; `null` if there is none. */
  lastBefore(segment: number): PageEnd | null {
    const count = lowerBound(this.#segments, segment)
    return count === 0 ? null : this.endAt(count - 1)
  }

  /** Removes the pages in segments before `segment`. */
  forgetBefore(segment: number): void {
    const count = lowerBound(this.#segments, segment)
    if (count === 0) return
    this.#start = this.endAt(count - 1)
    for (const column of this.#columns()) column.splice(0, count)
  }

  #columns(): number[][] {
    return [this.#lasts, this.#crcs, this.#segments, this.#offsets, this.#lengths]
  }
}

/** Returns how many of the ascending numbers are less than `bound`. */
function lowerBound(rising: readonly number[], bound: number): number {
  let low = 0
  let high = rising.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((rising[middle] as number) < bound) low = middle + 1
    else high = middle
  }
  return low
}
