/** Renders the buttons that send an action of changes.ts. page-script.ts sends them, and asks their questions. */
import { hidden, html, type Markup } from './markup.ts'

export interface ButtonManner {
  /** Its classes in the style sheet. */
  readonly look?: 'quiet' | 'quiet danger'
  /** What the user has to confirm first. Each action that cannot be undone has one, which says what will happen. */
  readonly question?: string
  /** When the jobs that the question names were counted. It changes with each refresh, and the form stays. */
  readonly countedMs?: number
}

export function actionButton(
  words: string,
  action: string,
  fields: Readonly<Record<string, string>>,
  { look, question, countedMs }: ButtonManner = {},
): Markup {
  // The page's script replaces a used form only when `data-own` changes, so that names what the form acts on.
  const own = new URLSearchParams({ action, ...fields }).toString()
  const asks = question !== undefined && html`data-question="${question}"`
  const sent = { action, ...fields, ...(countedMs !== undefined && { counted: countedMs }) }
  return html`<form class="change" data-own="${own}" ${asks}>
    ${hidden(sent)} <button class="${look}">${words}</button>
  </form>`
}
