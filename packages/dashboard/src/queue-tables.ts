/** Renders the two tables of a queue's page: its errors, and its jobs. */
import type { JobErrorGroup, ListedJob } from '@conclave/recipes'
import { foldedError } from './folded-error.ts'
import { jobListHref, scopeHref, workflowLink, type JobScope } from './links.ts'
import { cell, html, moment, named, type Content, type Markup } from './markup.ts'
import { removeButton, retryAllButton, retryButton } from './queue-buttons.ts'
import { counted, number } from './words.ts'

const stepWords = {
  step: 'at step',
  sleep: 'sleeps in',
  waitFor: 'waits for signal',
  run: 'waits for the children of',
}
const tones = {
  failed: 'bad',
  waiting: '',
  running: 'busy',
  delayed: 'warning',
  done: 'good',
  retrying: 'warning',
  timedOut: 'warning',
  cancelled: 'warning',
  stopped: '',
}

export function errorTable(
  groups: readonly JobErrorGroup[],
  scope: JobScope,
  isWritable: boolean,
): Markup {
  const rows = groups.map((alike) => {
    const { id, error, failed, retrying } = alike
    const link = (count: number, more: Readonly<Record<string, string>>): Content =>
      count > 0 &&
      html`<a href="${jobListHref(scope, { ...more, error: id })}">${number(count)}</a>`
    const example =
      failed + retrying > 1 &&
      html`<small>An example. The numbers and ids in the others may differ.</small>`
    return html`<tr>
      <td>${foldedError(error, id)} ${example}</td>
      ${cell('Failed', link(failed, { state: 'failed' }))} ${cell('Retrying', link(retrying, {}))}
      ${isWritable && html`<td class="actions">${retryAllButton('Retry these', scope, failed, alike)}</td>`}
    </tr>`
  })
  return html`<table class="errors">
    <thead>
      <tr>
        <th>Error</th>
        <th class="figure">Failed</th>
        <th class="figure">Retrying</th>
        ${isWritable && html`<th class="actions">Actions</th>`}
      </tr>
    </thead>
    <tbody>
      ${rows}
    </tbody>
  </table>`
}

/** With `showsState`, each job has a badge. */
export function jobTable(
  jobs: readonly ListedJob[],
  scope: JobScope,
  { isWritable, showsState }: { readonly isWritable: boolean; readonly showsState: boolean },
): Markup {
  const { path } = scope
  const hasErrors = jobs.some(({ error }) => error !== undefined)
  const rows = jobs.map((job) => {
    const { id, state, key, group, step, attempts, error, onFailed } = job
    return html`<tr>
      <td>
        <strong>${workflowLink(path, id)}</strong>
        ${showsState && stateBadge(state)}
        ${key !== undefined && html`<small>key ${named(key)}</small>`}
        ${group !== undefined && group !== scope.group && html`<small>group <a href="${scopeHref({ path, group })}">${named(group)}</a></small>`}
        ${step && html`<small>${stepWords[step.type]} ${named(step.name)}</small>`}
        ${attempts > 0 && html`<small>${counted(attempts, 'attempt')}</small>`}
        ${onFailed && html`<small>onFailed ${onFailed}</small>`}
      </td>
      <td>${times(job)}</td>
      ${hasErrors && html`<td>${error && foldedError(error, `of ${id}`)}</td>`}
      ${isWritable && html`<td class="actions">${retryButton(path, job, [])} ${removeButton(path, job)}</td>`}
    </tr>`
  })
  return html`<table class="jobs ${hasErrors && 'with-errors'}">
    <thead>
      <tr>
        <th>Job</th>
        <th>Times</th>
        ${hasErrors && html`<th>Error</th>`} ${isWritable && html`<th class="actions">Actions</th>`}
      </tr>
    </thead>
    <tbody>
      ${rows}
    </tbody>
  </table>`
}

function times({ state, step, addedAt, dueAt, startedAt, endedAt }: ListedJob): Markup {
  const isDue = state === 'delayed' && step?.type !== 'run'
  return timeList([
    ['added', addedAt],
    [step?.type === 'waitFor' ? 'times out' : 'due', isDue ? dueAt : undefined],
    ['started', startedAt],
    ['ended', endedAt],
  ])
}

/** Leaves out the times that are missing. */
export function timeList(
  all: readonly (readonly [words: string, time: Date | undefined])[],
): Markup {
  const lines = all.map(
    ([words, time]) =>
      time &&
      html`<dt>${words}</dt>
        <dd>${moment(time.getTime(), 'seconds')}</dd>`,
  )
  return html`<dl class="times">${lines}</dl>`
}

/** Returns the badge for the state of a job or of a call. */
export function stateBadge(state: keyof typeof tones): Markup {
  return html`<span class="badge ${tones[state]}"
    >${state === 'timedOut' ? 'timed out' : state}</span
  >`
}
