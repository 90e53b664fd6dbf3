/** Renders the tables of a job's page: its calls, its children and its signals. */
import type { Workflow, WorkflowCall, WorkflowChild } from '@conclave/recipes'
import { foldedError } from './folded-error.ts'
import { queueLink, workflowLink } from './links.ts'
import { html, named, table, type Content, type Markup } from './markup.ts'
import { paged } from './paging.ts'
import { stateBadge, timeList } from './queue-tables.ts'
import { counted, number } from './words.ts'

const rowsPerPage = { calls: 50, children: 25, signals: 25 }
const typeWords = { step: 'step', sleep: 'sleep', waitFor: 'wait', run: 'children' }
const dueWords = { step: 'next try', sleep: 'due', waitFor: 'times out', run: '' }
/** The children that need attention come first. */
const childStates = ['failed', 'running', 'waiting', 'delayed', 'cancelled', 'done'] as const

function section<T>(
  id: keyof typeof rowsPerPage,
  title: Content,
  headings: readonly string[],
  query: URLSearchParams,
  items: readonly T[],
  rowOf: (item: T) => Markup,
): Markup {
  const { shown, links } = paged(items, rowsPerPage[id], query, id)
  return html`<section id="${id}" class="workflow">
    <h2>${title} <span class="count">${number(items.length)}</span></h2>
    ${table(headings, shown.map(rowOf))} ${links}
  </section>`
}

export function callSection({ job, calls, restarts }: Workflow, query: URLSearchParams): Markup {
  const title = restarts > 0 ? 'Calls since the last restart' : 'Calls'
  if (calls.length > 0)
    return section('calls', title, ['Call', 'State', 'Times', 'Details'], query, calls, callRow)
  const text =
    job.state === 'done'
      ? 'A job that is done no longer has its steps.'
      : 'This job has saved no step, sleep, wait or child.'
  return html`<section id="calls"><p class="empty">${text}</p></section>`
}

function callRow(call: WorkflowCall): Markup {
  const { type, name, state, startedAt, endedAt, dueAt, attempts, error, signal } = call
  const times = timeList([
    ['began', startedAt],
    [dueWords[type], endedAt === undefined && state !== 'done' ? dueAt : undefined],
    ['ended', endedAt],
  ])
  const details = [
    childCounts(call),
    signal !== undefined && `got the signal ${named(signal)}`,
    error && foldedError(error, `of ${type} ${name ?? ''}`),
  ].filter(Boolean)
  return html`<tr>
    <td>
      ${name === undefined ? html`<span class="dim">name not saved yet</span>` : html`<strong>${named(name)}</strong>`}
      <small>${typeWords[type]}</small>
    </td>
    <td>
      ${stateBadge(state)}
      ${attempts !== undefined && html`<small>${counted(attempts, 'failed attempt')}</small>`}
    </td>
    <td>${times}</td>
    <td>${details}</td>
  </tr>`
}

function childCounts({ children }: WorkflowCall): Content {
  if (children === undefined) return undefined
  const { path, count, added } = children
  const byState = Map.groupBy(added, ({ state }) => state)
  const texts = childStates.flatMap((state) => {
    const { length } = byState.get(state) ?? []
    return length === 0 ? [] : `${number(length)} ${state}`
  })
  if (count > added.length) texts.push(`${number(count - added.length)} not added`)
  return html`<p>
    ${counted(count, 'child', 'children')} in ${queueLink(path)} <small>${texts.join(' · ')}</small>
  </p>`
}

interface ChildRow {
  readonly call: string
  readonly path: string
  readonly child: WorkflowChild
}

export function childSection({ calls }: Workflow, query: URLSearchParams): Content {
  const rankOf = ({ child }: ChildRow): number => childStates.indexOf(child.state)
  const rows = calls
    .flatMap(({ name: call = '', children }) =>
      children ? children.added.map((child) => ({ call, path: children.path, child })) : [],
    )
    .sort((a, b) => rankOf(a) - rankOf(b))
  const headings = ['Child', 'State', 'Times', 'Error']
  return rows.length > 0 && section('children', 'Children', headings, query, rows, childRow)
}

function childRow({ call, path, child }: ChildRow): Markup {
  const { id, state, addedAt, startedAt, endedAt, error } = child
  const place = `no. ${number(child.number + 1)} of ${named(call)}`
  const times = timeList([
    ['added', addedAt],
    ['started', startedAt],
    ['ended', endedAt],
  ])
  return html`<tr>
    <td>
      ${id === undefined ? html`<span class="dim">no longer stored</span>` : html`<strong>${workflowLink(path, id)}</strong>`}
      <small>${place}</small>
    </td>
    <td>${stateBadge(state)}</td>
    <td>${times}</td>
    <td>${state !== 'cancelled' && error && foldedError(error, place)}</td>
  </tr>`
}

export function signalSection({ signals }: Workflow, query: URLSearchParams): Content {
  const rowOf = ({ name, id, sentAt, isTaken }: Workflow['signals'][number]): Markup =>
    html`<tr>
      <td>
        <strong>${named(name)}</strong> ${id !== undefined && html`<small>id ${named(id)}</small>`}
      </td>
      <td>
        <span class="badge ${isTaken ? 'good' : 'warning'}">${isTaken ? 'taken' : 'unread'}</span>
      </td>
      <td>${timeList([['sent', sentAt]])}</td>
    </tr>`
  const headings = ['Signal', 'State', 'Times']
  return signals.length > 0 && section('signals', 'Signals', headings, query, signals, rowOf)
}
