/**
 * The older part of the history's window: pages that are applied and durable, and stay in memory only for a learner
 * that is a little behind. Their bytes are copied, so that the buffers in which they arrived die young.
 */
import { ByteQueue } from '../byte-queue.ts'
import { Fifo } from '../fifo.ts'
import type { Page } from '../state/page.ts'
import type { Zxid } from '../zxid.ts'

interface ArchivedPage extends Omit<Page, 'bytes'> {
  readonly position: number
  readonly length: number
}

/** The page of a single write takes as much memory beside its bytes as for them. Older pages come from the log. */
const maxPages = 2_048

export class PageArchive {
  readonly #pages = new Fifo<ArchivedPage>()
  readonly #bytes = new ByteQueue()
  /** The end of the bytes at the last call of `age`. */
  #agedEnd = 0

  /** The size of all pages. */
  get bytes(): number {
    return this.#bytes.size
  }

  /** Appends the next page. */
  push({ first, last, crc, previousLast, previousCrc, reconfigures, bytes }: Page): void {
    const position = this.#bytes.push(bytes)
    const { length } = bytes
    this.#pages.push({
      first,
      last,
      crc,
      previousLast,
      previousCrc,
      reconfigures,
      position,
      length,
    })
    if (this.#pages.size > maxPages) this.#dropFirst()
  }

  /** Drops the oldest pages until at most `maxBytes` are left. */
  trim(maxBytes: number): void {
    while (this.#pages.size > 0 && this.bytes > maxBytes) this.#dropFirst()
  }

  /** Drops the pages that were already there at the previous call. */
  age(): void {
    this.trim(this.#bytes.end - this.#agedEnd)
    this.#agedEnd = this.#bytes.end
    this.#bytes.dropSpares()
  }

  #dropFirst(): void {
    const { position, length } = this.#pages.shift() as ArchivedPage
    this.#bytes.dropBefore(position + length)
  }

  /** Returns copies of the pages after `after`, or `undefined` unless a page here directly follows it. */
  pagesAfter(after: Zxid): Page[] | undefined {
    const archived = [...this.#pages].filter((page) => page.first > after)
    return archived[0]?.previousLast === after ? this.#copiesOf(archived) : undefined
  }

  /** Removes and returns all pages. */
  takeAll(): Page[] {
    const pages = this.#copiesOf([...this.#pages])
    this.trim(0)
    return pages
  }

  #copiesOf(pages: readonly ArchivedPage[]): Page[] {
    return pages.map(({ position, length, ...page }) => ({
      ...page,
      bytes: this.#bytes.copy(position, length),
    }))
  }
}
