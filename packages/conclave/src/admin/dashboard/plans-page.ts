/** Stored plans: their table on the first page, and the page with the plans of one function. */
import type { Session } from '@conclave/core'
import { listPlans, type SchedulesState, type StoredPlan } from '@conclave/recipes'
import { plansHref } from './links.ts'
import { cell, html, moment, type Content, type Markup } from './markup.ts'
import { tones } from './overview-rows.ts'
import { counted, duration } from './words.ts'

const timeoutMs = 5_000
const pageSize = 25
/** A scheduled time that has not begun after this time is overdue. */
const overdueMs = 60_000

/** Returns the table of the functions with stored plans. */
export function schedulesRows(all: readonly SchedulesState[]): Markup {
  const rows = all.map(
    ({ name, group, path, planCount, failedCount }) =>
      html`<tr>
        <td><a href="${plansHref(path)}">${name}</a> <small>${group}</small></td>
        ${cell('Plans', counted(planCount, 'plan'))}
        ${cell('Failed', failedCount > 0 && html`<span class="badge bad">${failedCount} failed</span>`)}
      </tr>`,
  )
  return table(['Name', 'Plans', 'Last runs'], rows)
}

/** Reads a page of the plans. The first page begins with those that have failed. */
export async function plansPage(
  session: Session,
  { name, group, path, planCount, failedCount, failed }: SchedulesState,
  after: string | undefined,
  nowMs: number,
): Promise<Markup> {
  const { plans, next } = await listPlans(session, path, { after, limit: pageSize, timeoutMs })
  const failures = failed.map(
    ({ key, error }) =>
      html`<tr>
        <td>${key}</td>
        ${cell('Error', error === undefined ? 'interrupted' : `${error.name}: ${error.message}`)}
      </tr>`,
  )
  return html`
    <section>
      <h2 class="title">${name} <span class="count">${group}</span></h2>
    </section>
    ${
      after === undefined &&
      failedCount > 0 &&
      html`<section>
        <h2>
          Failed
          <span class="count"
            >${failed.length < failedCount && `${failed.length} of `}${failedCount}</span
          >
        </h2>
        ${table(['Key', 'Error'], failures)}
      </section>`
    }
    <section>
      <h2>Plans <span class="count">${planCount}</span></h2>
      ${table(
        ['Key', 'Last result', 'Began', 'Where', 'Next'],
        plans.map((plan) => planRow(plan, nowMs)),
      )}
      <nav class="pages" aria-label="Pages of plans">
        ${after !== undefined && html`<a href="${plansHref(path)}">← First</a>`}
        ${next !== undefined && html`<a href="${plansHref(path, { after: next })}">Next →</a>`}
      </nav>
    </section>
  `
}

function planRow({ key, when, timeZone, nextAt, lastRun }: StoredPlan, nowMs: number): Markup {
  const { state, error, startedAt, by } = lastRun ?? {}
  const times =
    typeof when === 'string'
      ? when
      : when instanceof Date
        ? 'once'
        : `every ${duration(when.everyMs)}`
  const nextMs = nextAt?.getTime()
  const isOverdue = nowMs - (nextMs ?? nowMs) > overdueMs
  return html`<tr>
    <td>${key} <small>${times} ${timeZone}</small></td>
    <td data-label="Last result">
      <span class="badge ${tones[state ?? 'idle']}">${state ?? 'not run yet'}</span>
      ${error && html`<small class="bad">${error.name}: ${error.message.slice(0, 200)}</small>`}
    </td>
    ${cell('Began', startedAt && moment(startedAt.getTime(), 'seconds'))} ${cell('Where', by)}
    ${cell('Next', nextMs !== undefined && [moment(nextMs), isOverdue && html` <small class="warning">overdue</small>`])}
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
