/** Renders an error that is cut to a few lines, and unfolds with its stack trace. */
import type { RecordedError } from '@conclave/recipes'
import { html, type Markup } from './markup.ts'
import { errorText } from './words.ts'

/** A text of this length fits into the folded lines, even on a phone. */
const shortLength = 60

/** `key` keeps the error unfolded when its row moves. */
export function foldedError(error: RecordedError, key: string): Markup {
  const { stack } = error
  const text = errorText(error)
  if (stack === undefined && text.length <= shortLength) return html`<p class="error">${text}</p>`
  return html`<details class="error" data-fold="error ${encodeURIComponent(key.toWellFormed())}">
    <summary><span>${text}</span></summary>
    ${stack !== undefined && html`<pre>${stack}</pre>`}
  </details>`
}
