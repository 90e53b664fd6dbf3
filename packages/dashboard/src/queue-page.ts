/**
 * Renders the top of a queue's page: its state and its throughput. A job's data, results and progress can be credentials, so
 * the pages of a queue show none, and replace those of its znodes.
 */
import { ageIfOld, ageNotice } from './ages.ts'
import type { JobQuery } from './job-page.ts'
import { shownStates } from './job-sections.ts'
import { html, named, type Content, type Markup } from './markup.ts'
import { activityCard } from './queue-activity.ts'
import { pauseButton } from './queue-buttons.ts'
import { capacity, conditionBadges } from './queue-rows.ts'
import type { SurveyedQueue } from './queue-surveys.ts'
import { counted, duration, number } from './words.ts'

export function queueHeading(queue: SurveyedQueue, { path, isWritable, nowMs }: JobQuery): Markup {
  const pause = isWritable && pauseButton({ path }, queue.isPaused)
  return html`<section>${heading(queue, nowMs, pause)} ${activityCard(queue, nowMs)}</section>`
}

/** Returns the page for a time in which no job can be read. `reason` completes "The jobs cannot be listed". */
export function lastCountsPage(
  queue: SurveyedQueue | undefined,
  reason: string,
  { readMs, nowMs }: { readonly readMs: number; readonly nowMs: number },
): Markup {
  const unlisted = html`<p class="empty">The jobs cannot be listed or searched ${reason}.</p>`
  if (queue === undefined) return html`<section>${unlisted}</section>`
  const counts = shownStates(queue).map((one) => html`<span>${number(queue[one])} ${one}</span>`)
  return html`
    <section>${heading(queue, queue.readMs, undefined)}</section>
    <section>
      ${ageNotice('These counts', readMs, nowMs)}
      <p class="tabs">${counts}</p>
      ${unlisted}
    </section>
  `
}

function heading(queue: SurveyedQueue, nowMs: number, button: Content): Markup {
  const { name, group, oldestWaitingMs, waitingGroups, readMs } = queue
  const age = ageIfOld('counted', readMs, nowMs)
  return html`<div class="heading">
      <h2 class="title">${named(name)} <span class="count">${group}</span></h2>
      ${button}
    </div>
    <p class="facts">
      <span class="badges">${conditionBadges(queue)}</span> <span>${capacity(queue)}</span>
      ${oldestWaitingMs !== undefined && html`<span>the oldest job has waited for ${duration(oldestWaitingMs)}</span>`}
      ${waitingGroups > 0 && html`<span>${counted(waitingGroups, 'group waits', 'groups wait')}</span>`}
      ${age && html`<span>${age}</span>`}
    </p>`
}
