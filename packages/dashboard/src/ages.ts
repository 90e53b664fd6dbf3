/** Says how old a reading is. No page shows one that is older than a few seconds without its age. */
import { html, moment, type Content, type Markup } from './markup.ts'
import { duration } from './words.ts'

/** From this age on, a reading is old. */
export const oldMs = 5_000

/** `subject` begins the sentence, such as `These counts`. */
export function ageNotice(subject: string, readMs: number, nowMs: number): Markup {
  return html`<p class="notice warning" id="age">
    ${subject} are ${duration(nowMs - readMs)} old. They show the state at
    ${moment(readMs, 'seconds')}.
  </p>`
}

/** Returns words such as `counted 12 s ago` for an old reading, and nothing for another. */
export function ageIfOld(verb: string, readMs: number, nowMs: number): Content {
  return nowMs - readMs >= oldMs && `${verb} ${duration(nowMs - readMs)} ago`
}
