/**
 * The simulator's record of every page (batch of txns) that at least one peer has committed. The invariant checks
 * compare each peer's history with this log. It only grows, because a commit is never undone (Z10).
 */
import { noPage, type Page, type PageEnd, type Zxid } from '@conclave/core/internal'

export class CommittedLog {
  readonly #pages: Page[] = []
  readonly #byLast = new Map<Zxid, Page>()
  readonly #digests = new Map<Zxid, string>()

  get end(): PageEnd {
    return this.#pages.at(-1) ?? noPage
  }

  get pages(): readonly Page[] {
    return this.#pages
  }

  /** Returns the committed page that ends at `last`. */
  pageAt(last: Zxid): Page | undefined {
    return this.#byLast.get(last)
  }

  /** Returns the pages after `after`, up to and including `upTo`, in order. */
  between(after: Zxid, upTo: Zxid): readonly Page[] {
    const pages: Page[] = []
    for (let index = this.#pages.length - 1; index >= 0; index -= 1) {
      const page = this.#pages[index] as Page
      if (page.last <= after) break
      if (page.last <= upTo) pages.push(page)
    }
    return pages.reverse()
  }

  append(page: Page): void {
    this.#pages.push(page)
    this.#byLast.set(page.last, page)
  }

  /** Returns the first digest that any peer reported for the state at `last`. Records `seen` if there is none yet. */
  digestAt(last: Zxid, seen: string): string {
    const known = this.#digests.get(last)
    if (known !== undefined) return known
    this.#digests.set(last, seen)
    return seen
  }
}
