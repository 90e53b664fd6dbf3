/**
 * The dashboard's views of stored schedules: the summary table on the start page, the list
 * of one callback's schedules, and the page of a single schedule.
 */
import { CoordinationError, type Session } from '@conclave/core'
import {
  findScheduleKeys,
  listPlans,
  PlanControl,
  scheduleKeysByNextTime,
  type SchedulesState,
  type StoredPlan,
} from '@conclave/recipes'
import { attempts, buttons, type JobQuery } from './job-page.ts'
import { schedulesHref, shownName } from './links.ts'
import {
  cell,
  exact,
  hidden,
  html,
  moment,
  named,
  table,
  type Content,
  type Markup,
} from './markup.ts'
import { tones } from './overview-rows.ts'
import { paged } from './paging.ts'
import { searchedIn } from './search-text.ts'
import { counted, errorText, interval } from './words.ts'

const timeoutMs = 5_000
const pageSize = 25
/** A search lists at most this many keys, and only this many schedules are ordered: that reads them all, at each refresh. */
const maxChosen = 5_000
/** A scheduled time that has not begun after this time is overdue. */
const overdueMs = 60_000
const scheduleHeadings = ['Key', 'Last result', 'Began', 'Where', 'Next']

/** Returns the table of the functions with stored schedules. */
export function schedulesRows(all: readonly SchedulesState[], nowMs: number): Markup {
  const badge = (count: number, word: string, tone: string): Content =>
    count > 0 && html`<span class="badge ${tone}">${count} ${word}</span> `
  const rows = all.map(
    ({ name, group, path, planCount, failedCount, skippedCount, pausedCount, nextMs }) =>
      html`<tr>
        <td><a href="${schedulesHref(path)}">${named(name)}</a> <small>${group}</small></td>
        ${cell('Schedules', [counted(planCount, 'schedule'), ' ', badge(pausedCount, 'paused', 'warning')])}
        ${cell('Last runs', failedCount + skippedCount > 0 && [badge(failedCount, 'failed', 'bad'), badge(skippedCount, 'skipped', 'bad')])}
        ${cell('Next', dueTime(nextMs, nowMs))}
      </tr>`,
  )
  return table(['Name', 'Schedules', 'Last runs', 'Next'], rows)
}

/** Reads one schedule and returns its page. Rejects if there is none. */
export async function schedulePage(
  session: Session,
  key: string,
  { path, query, isWritable, nowMs }: JobQuery,
): Promise<Markup> {
  const control = new PlanControl(session, path, key)
  const [schedule, history] = await Promise.all([
    control.get({ read: 'local', timeoutMs }),
    control.history({ read: 'local', timeoutMs }),
  ])
  if (schedule === undefined)
    throw new CoordinationError('NO_NODE', `there is no schedule ${key} at ${path}`)
  return html`
    <section>
      <h2 class="title">
        ${named(key)} <a class="count" href="${schedulesHref(path)}">${named(shownName(path))}</a>
      </h2>
      ${table(scheduleHeadings, scheduleRow(path, schedule, nowMs))}
      ${isWritable && buttons({ znode: path, key }, schedule.isPaused)}
    </section>
    ${attempts(history, query, nowMs)}
  `
}

/** Reads a page of the schedules. The first page begins with those that have failed or were skipped. */
export async function schedulesPage(
  session: Session,
  { name, group, path, planCount, failedCount, failed, skippedCount, skipped }: SchedulesState,
  query: URLSearchParams,
  nowMs: number,
): Promise<Markup> {
  const [after, find] = [query.get('after') ?? undefined, query.get('find') ?? '']
  const canOrder = planCount <= maxChosen
  const isOrdered = canOrder && query.get('order') === 'next'
  const { schedules, links } = await (find !== '' || isOrdered
    ? chosenPage(session, path, query, isOrdered)
    : storedPage(session, path, after))
  const rows = schedules.map((schedule) => scheduleRow(path, schedule, nowMs))
  const none = html`<p class="empty">No key contains “${named(find)}”.</p>`
  const lost = [
    ...failed.map(
      ({ key, error }) => [key, error === undefined ? 'interrupted' : errorText(error)] as const,
    ),
    ...skipped.map((key) => [key, 'skipped'] as const),
  ]
  const lostCount = failedCount + skippedCount
  const failures = lost.map(
    ([key, reason]) =>
      html`<tr>
        <td>${scheduleLink(path, key)}</td>
        ${cell('Error', reason)}
      </tr>`,
  )
  return html`
    <section>
      <h2 class="title">${named(name)} <span class="count">${group}</span></h2>
    </section>
    ${
      after === undefined &&
      find === '' &&
      lostCount > 0 &&
      html`<section>
        <h2>
          Failed
          <span class="count">${lost.length < lostCount && `${lost.length} of `}${lostCount}</span>
        </h2>
        ${table(['Key', 'Error'], failures)}
      </section>`
    }
    <section id="page">
      <h2>Schedules <span class="count">${planCount}</span></h2>
      ${finder(path, find, isOrdered, canOrder)}
      ${find !== '' && rows.length === 0 ? none : table(scheduleHeadings, rows)} ${links}
    </section>
  `
}

interface Page {
  readonly schedules: readonly StoredPlan[]
  readonly links: Content
}

/** Reads a page in the order of the znodes, which works for any number of schedules. */
async function storedPage(
  session: Session,
  path: string,
  after: string | undefined,
): Promise<Page> {
  const options = { after, limit: pageSize, read: 'local', timeoutMs } as const
  const { plans: schedules, next } = await listPlans(session, path, options)
  const links = html`<nav class="pages" aria-label="Pages of schedules">
    ${after !== undefined && html`<a href="${schedulesHref(path)}">← First</a>`}
    ${next !== undefined && html`<a href="${schedulesHref(path, { after: next })}">Next →</a>`}
  </nav>`
  return { schedules, links }
}

/** Reads a page of the schedules that match the search, or of all by their next time. */
async function chosenPage(
  session: Session,
  path: string,
  query: URLSearchParams,
  isOrdered: boolean,
): Promise<Page> {
  const wanted = searchedIn(query.get('find') ?? '').toLowerCase()
  const keys = isOrdered
    ? (await scheduleKeysByNextTime(session, path, { timeoutMs })).filter((key) =>
        key.toLowerCase().includes(wanted),
      )
    : await findScheduleKeys(session, path, wanted, maxChosen, { timeoutMs })
  const { shown, links } = paged(keys, pageSize, query, 'page', 'plans')
  const found = await Promise.all(
    shown.map((key) => new PlanControl(session, path, key).get({ read: 'local', timeoutMs })),
  )
  return { schedules: found.filter((one) => one !== undefined), links }
}

function finder(path: string, find: string, isOrdered: boolean, canOrder: boolean): Markup {
  const ordered = schedulesHref(path, { ...(find !== '' && { find }), order: 'next' })
  const order = isOrdered
    ? html`<span class="dim">ordered by next time</span>`
    : canOrder && html`<a href="${ordered}">Order by next time</a>`
  return html`<form class="finder" method="get" role="search" data-own="plans ${path}">
    ${hidden({ plans: path, ...(isOrdered && { order: 'next' }) })}
    <input
      type="search"
      name="find"
      value="${exact(find)}"
      aria-label="Search by key"
      placeholder="Search by key"
    />
    ${order}
  </form>`
}

export function scheduleLink(path: string, key: string): Markup {
  return html`<a href="${schedulesHref(path, { key })}">${named(key)}</a>`
}

function dueTime(ms: number | undefined, nowMs: number): Content {
  if (ms === undefined) return undefined
  return [moment(ms), nowMs - ms > overdueMs && html` <small class="warning">overdue</small>`]
}

function scheduleRow(path: string, schedule: StoredPlan, nowMs: number): Markup {
  const { key, when, timeZone, nextAt, lastRun, skippedAt, isPaused } = schedule
  const { state, error, startedAt, by } = lastRun ?? {}
  const times =
    typeof when === 'string'
      ? when
      : when instanceof Date
        ? 'once'
        : `every ${interval(when.everyMs)}`
  return html`<tr>
    <td>${scheduleLink(path, key)} <small>${times} ${timeZone}</small></td>
    <td data-label="Last result">
      <span class="badge ${tones[state ?? 'idle']}">${state ?? 'not run yet'}</span>
      ${error && html`<small class="bad">${errorText(error, 200)}</small>`}
      ${skippedAt && html`<small class="bad">skipped its run of ${moment(skippedAt.getTime())}</small>`}
    </td>
    ${cell('Began', startedAt && moment(startedAt.getTime(), 'seconds'))} ${cell('Where', by)}
    ${cell('Next', isPaused ? html`<span class="badge warning">paused</span>` : dueTime(nextAt?.getTime(), nowMs))}
  </tr>`
}
