/** Renders the buttons that send an action of changes.ts. page-script.ts sends them, and asks their questions. */
import { hidden, html, type Markup } from './markup.ts'

export interface ButtonManner {
  /** Its classes in the style sheet. */
  readonly look?: 'quiet' | 'quiet danger'
  /** What the user has to confirm first. */
  readonly question?: string
}

export function actionButton(
  words: string,
  action: string,
  fields: Readonly<Record<string, string>>,
  { look, question }: ButtonManner = {},
): Markup {
  // The page's script replaces a used form only when `data-own` changes, so that has all that the form sends.
  const own = new URLSearchParams({ action, ...fields }).toString()
  const asks = question !== undefined && html`data-question="${question}"`
  return html`<form class="change" data-own="${own}" ${asks}>
    ${hidden({ action, ...fields })} <button class="${look}">${words}</button>
  </form>`
}
