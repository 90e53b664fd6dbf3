/**
 * An in-memory index from the last zxid of each durable page (a batch of txns) to its segment file and offset. It uses
 * five columns of numbers instead of objects, since a log can have hundreds of thousands of pages.
 */
import { noPage, NumberColumn, samePageEnd, type PageEnd, type Zxid } from '@conclave/core/internal'
import type { AppendedRecord } from './log-state.ts'

/** The position of a record. `length` is the size of its body, without the envelope. */
export interface RecordPosition {
  readonly segment: number
  readonly offset: number
  readonly length: number
}

export class PageIndex {
  #start: PageEnd
  readonly #lasts = new NumberColumn(Float64Array)
  readonly #crcs = new NumberColumn(Uint32Array)
  readonly #segments = new NumberColumn(Uint32Array)
  readonly #offsets = new NumberColumn(Uint32Array)
  readonly #lengths = new NumberColumn(Uint32Array)

  constructor(start: PageEnd = noPage) {
    this.#start = start
  }

  /** The page end after which the pages begin. */
  get start(): PageEnd {
    return this.#start
  }

  get size(): number {
    return this.#lasts.size
  }

  /** The size of all pages together. */
  get bytes(): number {
    let sum = 0
    for (let index = 0; index < this.size; index += 1) sum += this.#lengths.at(index)
    return sum
  }

  /** The ends of all pages, in order. */
  ends(): PageEnd[] {
    return Array.from({ length: this.size }, (_, index) => this.endAt(index))
  }

  endAt(index: number): PageEnd {
    return { last: this.#lasts.at(index) as Zxid, crc: this.#crcs.at(index) }
  }

  positionAt(index: number): RecordPosition {
    return {
      segment: this.#segments.at(index),
      offset: this.#offsets.at(index),
      length: this.#lengths.at(index),
    }
  }

  /** Returns the index of the page after the one that ends at `after`; -1 if no page here ends there. */
  indexAfter(after: Zxid): number {
    if (after === this.#start.last) return 0
    const count = this.#lasts.countUpTo(after)
    return count > 0 && this.#lasts.at(count - 1) === after ? count : -1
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
    this.#keep(this.#lasts.countUpTo(to.last))
    // Earlier pages are already purged, so truncating to before the start moves the start back.
    if (to.last < this.#start.last) this.#start = { last: to.last, crc: to.crc }
  }

  #keep(size: number): void {
    for (const column of this.#columns()) column.keepFirst(size)
  }

  /** Returns the end of the last page in a segment before `segment`; `null` if there is none. */
  lastBefore(segment: number): PageEnd | null {
    const count = this.#segments.countUpTo(segment - 1)
    return count === 0 ? null : this.endAt(count - 1)
  }

  /** Removes the pages in segments before `segment`. */
  forgetBefore(segment: number): void {
    const count = this.#segments.countUpTo(segment - 1)
    if (count === 0) return
    this.#start = this.endAt(count - 1)
    for (const column of this.#columns()) column.dropFirst(count)
  }

  #columns(): NumberColumn[] {
    return [this.#lasts, this.#crcs, this.#segments, this.#offsets, this.#lengths]
  }
}
