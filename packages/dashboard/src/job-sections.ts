/** Renders the errors and the list of jobs, on the page of a queue or of a group. */
import { ageIfOld } from './ages.ts'
import type { JobQuery } from './job-page.ts'
import { jobListHref, scopeHref, type JobScope } from './links.ts'
import { exact, hidden, html, named, type Content, type Markup } from './markup.ts'
import { paged } from './paging.ts'
import { clearButton, retryAllButton } from './queue-buttons.ts'
import type { CountedJobs, JobList, ListQuery } from './queue-readings.ts'
import { errorTable, jobTable } from './queue-tables.ts'
import { capitalized, errorText, number } from './words.ts'

/** Without a choice, the page lists the first state that has jobs. */
const states = ['failed', 'waiting', 'running', 'delayed', 'done'] as const
const errorsPerPage = 5
/** The parameters of a page's other sections. */
const otherParameters = ['errors', 'kind', 'groups']

/** Returns what the address asks for. */
export function listQueryOf(query: URLSearchParams, counts: CountedJobs): ListQuery {
  const given = (name: string): string | undefined => query.get(name) || undefined
  const [id, error] = [given('id'), given('error')]
  const chosen = states.find((one) => one === given('state'))
  const fallback = states.find((one) => counts[one] > 0) ?? 'waiting'
  const state = chosen ?? ((id ?? error) === undefined ? fallback : undefined)
  const order = given('order') === 'oldest' ? 'oldest' : 'newest'
  return {
    group: given('group'),
    state,
    error,
    order,
    after: given('after'),
    before: given('before'),
    id,
  }
}

/** Most queues keep no job that is done, and "0 done" would read as if none had run. */
export function shownStates({ done }: CountedJobs): readonly (typeof states)[number][] {
  return states.filter((one) => one !== 'done' || done > 0)
}

export function errorSection(
  scope: JobScope,
  { errors, failed }: CountedJobs,
  { query, isWritable }: JobQuery,
): Content {
  if (errors.length === 0) return undefined
  const { shown, links } = paged(errors, errorsPerPage, query, 'errors')
  return html`<section id="errors">
    <div class="heading">
      <h2>Errors</h2>
      ${isWritable && retryAllButton('Retry all', scope, failed)}
    </div>
    ${steady('errors', [errorTable(shown, scope, isWritable), links])}
  </section>`
}

/** The page's script leaves such a list as it is while the user points at it. */
export function steady(name: string, content: Content): Markup {
  return html`<div class="steady" data-own="${name}">${content}</div>`
}

/** `list` is `undefined` while it is being read. */
export function jobSection(
  scope: JobScope,
  counts: CountedJobs,
  asked: ListQuery,
  list: JobList | undefined,
  { query, isWritable, nowMs }: JobQuery,
): Markup {
  const { path } = scope
  const { state, error, id } = asked
  const tabs = shownStates(counts).map((one) => {
    const current = one === state && error === undefined && html`aria-current="page"`
    const href = jobListHref(scope, { state: one })
    return html`<a href="${href}" ${current}>${number(counts[one])} ${one}</a>`
  })
  const page =
    list?.after === undefined ? 1 : Math.max(2, Math.trunc(Number(query.get('page'))) || 2)
  const view = viewOf(asked)
  // The page's script keeps this address, so that a refresh lists the same state and the same page.
  const address = scopeHref(scope, {
    ...(id === undefined ? view : { id }),
    ...(list?.after !== undefined && { after: list.after, page: String(page) }),
    ...Object.fromEntries(query.entries().filter(([name]) => otherParameters.includes(name))),
  })
  const none =
    id === undefined
      ? `There are none${page > 1 ? ' on this page' : ''}.`
      : `No job has the id “${named(id)}”. An id is found only as a whole, and a job that is done only while it is kept.`
  const age = list?.readMs !== undefined && ageIfOld('Listed', list.readMs, nowMs)
  const rows = list && [
    list.jobs.length > 0
      ? jobTable(list.jobs, scope, { isWritable, showsState: state === undefined })
      : html`<p class="empty">${none}</p>`,
    pageLinks(scope, view, list, page),
  ]
  return html`<section id="queue-jobs" ${list && html`data-address="${address}"`}>
    <div class="heading">
      <nav class="tabs" aria-label="Jobs by state">${tabs}</nav>
      ${finder(path, id)}
    </div>
    ${listHeading(scope, counts, asked, isWritable)}
    ${age && html`<small class="warning">${age}</small>`}
    ${rows ? steady('jobs', rows) : html`<p class="empty" data-soon>Reading the jobs…</p>`}
  </section>`
}

/** Returns the parameters that all pages of a list share. */
function viewOf({ state, error, order }: ListQuery): Readonly<Record<string, string>> {
  return { ...(state && { state }), ...(error && { error }), ...(order === 'oldest' && { order }) }
}

function listHeading(
  scope: JobScope,
  counts: CountedJobs,
  asked: ListQuery,
  isWritable: boolean,
): Markup {
  const { state, error, order, id } = asked
  if (id !== undefined) return html`<div class="heading"><h2>Search by id</h2></div>`
  const other = order === 'newest' ? 'oldest' : 'newest'
  const reversed = jobListHref(scope, viewOf({ ...asked, order: other }))
  const example = counts.errors.find((one) => one.id === error)?.error
  return html`<div class="heading">
    <h2>
      ${state === undefined ? 'Jobs' : `${capitalized(state)} jobs`}
      ${error && 'with one kind of error'}
      ${example && html`<span class="count">such as ${errorText(example, 80)}</span>`}
    </h2>
    <p class="dim">The ${order} first · <a href="${reversed}">reverse</a></p>
    ${isWritable && state !== undefined && error === undefined && clearButton(scope, state, counts[state], counts.readMs)}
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
  scope: JobScope,
  view: Readonly<Record<string, string>>,
  { after, next }: JobList,
  page: number,
): Content {
  if ((after ?? next) === undefined) return undefined
  const link = (words: string, more: Readonly<Record<string, string>>): Markup =>
    html`<a href="${jobListHref(scope, { ...view, ...more })}">${words}</a>`
  return html`<nav class="pages" aria-label="Pages of jobs">
    ${page > 2 && link('First', {})}
    ${after !== undefined && link('← Previous', { before: after, page: String(page - 1) })}
    <span class="dim">Page ${page}</span>
    ${next !== undefined && link('Next →', { after: next, page: String(page + 1) })}
  </nav>`
}
