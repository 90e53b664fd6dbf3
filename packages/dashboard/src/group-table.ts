/** Renders the groups on a queue's page: the largest, the paused ones, or those with their own limits. */
import type { GroupSummary, QueueGroupLimits } from '@conclave/recipes'
import type { JobQuery } from './job-page.ts'
import { steady } from './job-sections.ts'
import { jobListHref, queueHref, scopeHref } from './links.ts'
import { cell, hidden, html, named, type Content, type Markup } from './markup.ts'
import { paged } from './paging.ts'
import { clearButton, pauseButton, retryAllButton } from './queue-buttons.ts'
import type { SurveyedQueue } from './queue-surveys.ts'
import { duration, interval, number, size } from './words.ts'

const groupsPerPage = 5

const kinds = [
  { key: 'largest', words: 'Largest', has: () => true },
  { key: 'paused', words: 'paused', has: ({ isPaused }: GroupSummary) => isPaused },
  { key: 'limited', words: 'with own limits', has: (one: GroupSummary) => one.hasOwnLimits },
] as const

/** Returns such as `4 at a time`, `50 in 1 s` and `up to 1.0 MiB`. */
export function limitTexts(limits: QueueGroupLimits | false): string[] {
  const { maxRunning = Infinity, rate, maxBytes } = limits || {}
  return [
    maxRunning === Infinity ? [] : `${number(maxRunning)} at a time`,
    rate ? `${number(rate.limit)} in ${interval(rate.windowMs)}` : [],
    maxBytes === undefined ? [] : `up to ${size(maxBytes)}`,
  ].flat()
}

export function groupSection(queue: SurveyedQueue, { query, isWritable }: JobQuery): Content {
  const { path, groups } = queue
  if (groups.length === 0) return undefined
  const chosen = kinds.find(({ key }) => key === query.get('kind')) ?? kinds[0]
  const tabs = kinds.map((kind) => {
    const count = groups.filter(kind.has).length
    const words = kind === kinds[0] ? kind.words : `${number(count)} ${kind.words}`
    const current = kind === chosen && html`aria-current="page"`
    const href = `${queueHref(path, { kind: kind.key })}#groups`
    return (count > 0 || current) && html`<a href="${href}" ${current}>${words}</a>`
  })
  const { shown, links } = paged(groups.filter(chosen.has), groupsPerPage, query, 'groups')
  const rows = shown.map((group) => groupRow(queue, group, isWritable))
  return html`<section id="groups">
    <h2>Groups</h2>
    <div class="heading">
      <nav class="tabs" aria-label="Kinds of groups">${tabs}</nav>
      <form method="get" role="search" data-own="group ${path}">
        ${hidden({ queue: path })}
        <input name="group" aria-label="Open a group by its name" placeholder="Open a group" />
      </form>
    </div>
    ${steady('groups', [rows.length > 0 ? groupTable(rows, isWritable) : html`<p class="empty">There are none.</p>`, links])}
  </section>`
}

function groupTable(rows: Content, isWritable: boolean): Markup {
  return html`<table class="groups">
    <thead>
      <tr>
        <th>Group</th>
        <th class="figure wide">Waiting</th>
        ${['Delayed', 'Running', 'Failed'].map((words) => html`<th class="figure">${words}</th>`)}
        ${isWritable && html`<th class="actions">Actions</th>`}
      </tr>
    </thead>
    <tbody>
      ${rows}
    </tbody>
  </table>`
}

function groupRow(
  { path, readMs }: SurveyedQueue,
  group: GroupSummary,
  isWritable: boolean,
): Markup {
  const { name, waiting, failed, oldestWaitingMs, isPaused, limits, hasOwnLimits } = group
  const scope = { path, group: name }
  const count = (state: 'waiting' | 'delayed' | 'running' | 'failed'): Content =>
    group[state] > 0 && html`<a href="${jobListHref(scope, { state })}">${number(group[state])}</a>`
  const oldest = html`<small>the oldest for ${duration(oldestWaitingMs ?? 0)}</small>`
  const texts = limitTexts(limits).join(' · ')
  const actions = [
    pauseButton(scope, isPaused, 'quiet'),
    html`<a class="button" href="${scopeHref(scope, { edit: 'limits' })}">Limits</a>`,
    retryAllButton('Retry failed', scope, failed),
    clearButton(scope, 'waiting', waiting, readMs),
  ]
  return html`<tr data-own="row ${encodeURIComponent(name.toWellFormed())}">
    <td>
      <strong><a href="${scopeHref(scope)}">${named(name)}</a></strong>
      ${isPaused && html`<span class="badge warning">paused</span>`}
      ${hasOwnLimits && html`<span class="badge busy">own limits</span>`}
      <small>${texts || 'no limits'}</small>
    </td>
    ${cell('Waiting', waiting > 0 && [count('waiting'), oldest])}
    ${cell('Delayed', count('delayed'))} ${cell('Running', count('running'))}
    ${cell('Failed', count('failed'))}
    ${isWritable && html`<td class="actions">${actions.map((one) => [one, ' '])}</td>`}
  </tr>`
}
