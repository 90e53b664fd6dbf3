/**
 * The dashboard page of one queue: its counts, its throughput, its errors, a list of jobs, and control buttons. A job's
 * data, results and progress can be credentials, so the page shows none, and replaces the pages of the queue's znodes.
 */
import { actionButton } from './action-button.ts'
import { ageIfOld, ageNotice } from './ages.ts'
import type { JobList, ListQuery } from './job-lists.ts'
import type { JobQuery } from './job-page.ts'
import { jobListHref, queueHref } from './links.ts'
import { exact, hidden, html, named, type Content, type Markup } from './markup.ts'
import { paged } from './paging.ts'
import { activityCard } from './queue-activity.ts'
import { capacity, conditionBadges } from './queue-rows.ts'
import type { SurveyedQueue } from './queue-surveys.ts'
import { errorTable, jobTable } from './queue-tables.ts'
import { capitalized, counted, duration, errorText, number } from './words.ts'

/** Without a choice, the page lists the first state that has jobs. */
const states = ['failed', 'waiting', 'running', 'delayed', 'done'] as const
const errorsPerPage = 5

/** Returns what the address asks for. */
export function listQueryOf(query: URLSearchParams, queue: SurveyedQueue): ListQuery {
  const given = (name: string): string | undefined => query.get(name) || undefined
  const [id, error] = [given('id'), given('error')]
  const chosen = states.find((one) => one === given('state'))
  const fallback = states.find((one) => queue[one] > 0) ?? 'waiting'
  const state = chosen ?? ((id ?? error) === undefined ? fallback : undefined)
  const order = given('order') === 'oldest' ? 'oldest' : 'newest'
  return { state, error, order, after: given('after'), before: given('before'), id }
}

/** `list` is `undefined` while it is being read. `notice` tells of a retry of many jobs. */
export function queuePage(
  queue: SurveyedQueue,
  asked: ListQuery,
  list: JobList | undefined,
  notice: Content,
  shown: JobQuery,
): Markup {
  const { path, isPaused } = queue
  const [words, action] = isPaused ? ['Resume', 'resumeQueue'] : ['Pause', 'pauseQueue']
  const pause = shown.isWritable && actionButton(words, action, { znode: path })
  return html`
    <section>${heading(queue, shown.nowMs, pause)} ${activityCard(queue, shown.nowMs)}</section>
    ${notice} ${errorSection(queue, shown)} ${jobSection(queue, asked, list, shown)}
  `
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
  const { name, group, oldestWaitingMs, waitingGroups, largestGroup, readMs } = queue
  const age = ageIfOld('counted', readMs, nowMs)
  return html`<div class="heading">
      <h2 class="title">${named(name)} <span class="count">${group}</span></h2>
      ${button}
    </div>
    <p class="facts">
      <span class="badges">${conditionBadges(queue)}</span> <span>${capacity(queue)}</span>
      ${oldestWaitingMs !== undefined && html`<span>the oldest job has waited for ${duration(oldestWaitingMs)}</span>`}
      ${waitingGroups > 0 && html`<span>groups that wait: ${number(waitingGroups)}, the largest with ${number(largestGroup)}</span>`}
      ${age && html`<span>${age}</span>`}
    </p>`
}

/** Most queues keep no job that is done, and "0 done" would read as if none had run. */
function shownStates({ done }: SurveyedQueue): readonly (typeof states)[number][] {
  return states.filter((one) => one !== 'done' || done > 0)
}

function errorSection(
  { path, errors, failed }: SurveyedQueue,
  { query, isWritable }: JobQuery,
): Content {
  if (errors.length === 0) return undefined
  const { shown, links } = paged(errors, errorsPerPage, query, 'errors')
  const question = `Retry all ${counted(failed, 'failed job')}, whatever their errors?`
  const button = actionButton('Retry all', 'retryAll', { znode: path }, { look: 'quiet', question })
  return html`<section id="errors">
    <div class="heading">
      <h2>Errors</h2>
      ${isWritable && failed > 0 && button}
    </div>
    ${steady('errors', [errorTable(shown, path, isWritable), links])}
  </section>`
}

/** The page's script leaves such a list as it is while the user points at it. */
function steady(name: string, content: Content): Markup {
  return html`<div class="steady" data-own="${name}">${content}</div>`
}

function jobSection(
  queue: SurveyedQueue,
  asked: ListQuery,
  list: JobList | undefined,
  { query, isWritable, nowMs }: JobQuery,
): Markup {
  const { path } = queue
  const { state, error, id } = asked
  const tabs = shownStates(queue).map((one) => {
    const current = one === state && error === undefined && html`aria-current="page"`
    const href = jobListHref(path, { state: one })
    return html`<a href="${href}" ${current}>${number(queue[one])} ${one}</a>`
  })
  const page =
    list?.after === undefined ? 1 : Math.max(2, Math.trunc(Number(query.get('page'))) || 2)
  const view = viewOf(asked)
  const errorPage = query.get('errors')
  // The page's script keeps this address, so that a refresh lists the same state and the same page.
  const address = queueHref(path, {
    ...(id === undefined ? view : { id }),
    ...(list?.after !== undefined && { after: list.after, page: String(page) }),
    ...(errorPage !== null && { errors: errorPage }),
  })
  const none =
    id === undefined
      ? `There are none${page > 1 ? ' on this page' : ''}.`
      : `No job has the id “${named(id)}”. An id is found only as a whole, and a job that is done only while it is kept.`
  const age = list?.readMs !== undefined && ageIfOld('Listed', list.readMs, nowMs)
  const rows = list && [
    list.jobs.length > 0
      ? jobTable(list.jobs, path, { isWritable, showsState: state === undefined })
      : html`<p class="empty">${none}</p>`,
    pageLinks(path, view, list, page),
  ]
  return html`<section id="queue-jobs" ${list && html`data-address="${address}"`}>
    <div class="heading">
      <nav class="tabs" aria-label="Jobs by state">${tabs}</nav>
      ${finder(path, id)}
    </div>
    ${listHeading(queue, asked)} ${age && html`<small class="warning">${age}</small>`}
    ${rows ? steady('jobs', rows) : html`<p class="empty" data-soon>Reading the jobs…</p>`}
  </section>`
}

/** Returns the parameters that all pages of a list share. */
function viewOf({ state, error, order }: ListQuery): Readonly<Record<string, string>> {
  return { ...(state && { state }), ...(error && { error }), ...(order === 'oldest' && { order }) }
}

function listHeading({ path, errors }: SurveyedQueue, asked: ListQuery): Markup {
  const { state, error, order, id } = asked
  if (id !== undefined) return html`<div class="heading"><h2>Search by id</h2></div>`
  const other = order === 'newest' ? 'oldest' : 'newest'
  const reversed = jobListHref(path, viewOf({ ...asked, order: other }))
  const example = errors.find((one) => one.id === error)?.error
  return html`<div class="heading">
    <h2>
      ${state === undefined ? 'Jobs' : `${capitalized(state)} jobs`} ${error && 'with one error'}
      ${example && html`<span class="count">${errorText(example, 80)}</span>`}
    </h2>
    <p class="dim">The ${order} first · <a href="${reversed}">reverse</a></p>
  </div>`
}

function finder(path: string, id: string | undefined): Markup {
  return html`<form method="get" role="search" data-own="job ${path}">
    ${hidden({ queue: path })}
    <input
      type="search"
      name="id"
      value="${exact(id ?? '')}"
      aria-label="Find a job by its id"
      placeholder="Find a job by its id"
    />
  </form>`
}

function pageLinks(
  path: string,
  view: Readonly<Record<string, string>>,
  { after, next }: JobList,
  page: number,
): Content {
  if ((after ?? next) === undefined) return undefined
  const link = (words: string, more: Readonly<Record<string, string>>): Markup =>
    html`<a href="${jobListHref(path, { ...view, ...more })}">${words}</a>`
  return html`<nav class="pages" aria-label="Pages of jobs">
    ${page > 2 && link('First', {})}
    ${after !== undefined && link('← Previous', { before: after, page: String(page - 1) })}
    <span class="dim">Page ${page}</span>
    ${next !== undefined && link('Next →', { after: next, page: String(page + 1) })}
  </nav>`
}
