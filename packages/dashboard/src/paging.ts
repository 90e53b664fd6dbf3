/** Paginates the dashboard's lists. Each list has its own query parameter, so lists are paged independently. */
import { html, type Content } from './markup.ts'

/** A page of a list. */
export interface Paged<T> {
  readonly shown: readonly T[]
  /** The links to the previous and next page; nothing if there is only one page. */
  readonly links: Content
}

/** Returns the page of `items` that the parameter `key` of the query asks for. `what` names them for screen readers. */
export function paged<T>(
  items: readonly T[],
  size: number,
  query: URLSearchParams,
  key: string,
  what = key,
): Paged<T> {
  const pageCount = Math.max(1, Math.ceil(items.length / size))
  const page = Math.min(Math.max(1, Math.floor(Number(query.get(key))) || 1), pageCount)
  const link = (to: number, words: string): Content => {
    const next = new URLSearchParams(query)
    // The page's script polls with `part` to get only a fragment. A link must load the whole page.
    next.delete('part')
    next.set(key, String(to))
    return to >= 1 && to <= pageCount && html`<a href="?${next.toString()}#${key}">${words}</a>`
  }
  return {
    shown: items.slice((page - 1) * size, page * size),
    links:
      pageCount > 1 &&
      html`<nav class="pages" aria-label="Pages of ${what}">
        ${link(page - 1, '← Previous')}
        <span class="dim">Page ${page} of ${pageCount}</span> ${link(page + 1, 'Next →')}
      </nav>`,
  }
}
