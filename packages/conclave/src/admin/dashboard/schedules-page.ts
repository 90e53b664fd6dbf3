/**
 * The dashboard's views of stored schedules: the summary table on the start page, the list
 * of one callback's schedules, and the page of a single schedule.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { listPlans, PlanControl, type SchedulesState, type StoredPlan } from '@conclave/recipes'
import { attempts, buttons, type JobQuery } from './job-page.ts'
import { schedulesHref, shownName } from './links.ts'
import { cell, html, moment, type Content, type Markup } from './markup.ts'
import { tones } from './overview-rows.ts'
import { counted, errorText, interval } from './words.ts'

const timeoutMs = 5_000
const pageSize = 25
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
        <td><a href="${schedulesHref(path)}">${name}</a> <small>${group}</small></td>
        ${cell('Plans', [counted(planCount, 'plan'), ' ', badge(pausedCount, 'paused', 'warning')])}
        ${cell('Last runs', failedCount + skippedCount > 0 && [badge(failedCount, 'failed', 'bad'), badge(skippedCount, 'skipped', 'bad')])}
        ${cell('Next', dueTime(nextMs, nowMs))}
      </tr>`,
  )
  return table(['Name', 'Plans', 'Last runs', 'Next'], rows)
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
    throw new CoordinationError('NO_NODE', `there is no plan ${key} at ${path}`)
  return html`
    <section>
      <h2 class="title">
        ${key} <a class="count" href="${schedulesHref(path)}">${shownName(path)}</a>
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
  after: string | undefined,
  nowMs: number,
): Promise<Markup> {
  const { plans: schedules, next } = await listPlans(session, path, {
    after,
    limit: pageSize,
    read: 'local',
    timeoutMs,
  })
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
      <h2 class="title">${name} <span class="count">${group}</span></h2>
    </section>
    ${
      after === undefined &&
      lostCount > 0 &&
      html`<section>
        <h2>
          Failed
          <span class="count">${lost.length < lostCount && `${lost.length} of `}${lostCount}</span>
        </h2>
        ${table(['Key', 'Error'], failures)}
      </section>`
    }
    <section>
      <h2>Plans <span class="count">${planCount}</span></h2>
      ${table(
        scheduleHeadings,
        schedules.map((schedule) => scheduleRow(path, schedule, nowMs)),
      )}
      <nav class="pages" aria-label="Pages of plans">
        ${after !== undefined && html`<a href="${schedulesHref(path)}">← First</a>`}
        ${next !== undefined && html`<a href="${schedulesHref(path, { after: next })}">Next →</a>`}
      </nav>
    </section>
  `
}

export function scheduleLink(path: string, key: string): Markup {
  return html`<a href="${schedulesHref(path, { key })}">${key}</a>`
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

function table(headings: readonly string[], rows: Content): Markup {
  return html`<table>
    <thead>
      <tr>
        ${headings.map((heading) => html`<th>${heading}</th>`)}
      </tr>
    </thead>
    <tbody>
      ${rows}
    </tbody>
  </table>`
}
