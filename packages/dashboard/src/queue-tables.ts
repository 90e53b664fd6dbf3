/** Renders the two tables of a queue's page: its errors, and its jobs. */
import type { JobErrorGroup, ListedJob } from '@conclave/recipes'
import { actionButton } from './action-button.ts'
import { foldedError } from './folded-error.ts'
import { jobListHref } from './links.ts'
import { cell, html, moment, named, type Content, type Markup } from './markup.ts'
import { counted, errorText, number } from './words.ts'

const stepWords = {
  step: 'at step',
  sleep: 'sleeps in',
  waitFor: 'waits for signal',
  run: 'waits for the children of',
}
const tones = { failed: 'bad', waiting: '', running: 'busy', delayed: 'warning', done: 'good' }

export function errorTable(
  groups: readonly JobErrorGroup[],
  path: string,
  isWritable: boolean,
): Markup {
  const rows = groups.map(({ id, error, failed, retrying }) => {
    const link = (count: number, more: Readonly<Record<string, string>>): Content =>
      count > 0 && html`<a href="${jobListHref(path, { ...more, error: id })}">${number(count)}</a>`
    const question = `Retry ${counted(failed, 'failed job')} with an error like this? ${errorText(error, 200)}`
    const fields = { znode: path, error: id }
    const button = actionButton('Retry these', 'retryAll', fields, { look: 'quiet', question })
    return html`<tr>
      <td>${foldedError(error, id)}</td>
      ${cell('Failed', link(failed, { state: 'failed' }))} ${cell('Retrying', link(retrying, {}))}
      ${isWritable && html`<td class="actions">${failed > 0 && button}</td>`}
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
  path: string,
  { isWritable, showsState }: { readonly isWritable: boolean; readonly showsState: boolean },
): Markup {
  const hasErrors = jobs.some(({ error }) => error !== undefined)
  const rows = jobs.map((job) => {
    const { id, state, key, group, step, attempts, error, onFailed } = job
    return html`<tr>
      <td>
        <strong>${named(id)}</strong>
        ${showsState && html`<span class="badge ${tones[state]}">${state}</span>`}
        ${key !== undefined && html`<small>key ${named(key)}</small>`}
        ${group !== undefined && html`<small>group ${named(group)}</small>`}
        ${step && html`<small>${stepWords[step.type]} ${named(step.name)}</small>`}
        ${attempts > 0 && html`<small>${counted(attempts, 'attempt')}</small>`}
        ${onFailed && html`<small>onFailed ${onFailed}</small>`}
      </td>
      <td>${times(job)}</td>
      ${hasErrors && html`<td>${error && foldedError(error, `of ${id}`)}</td>`}
      ${isWritable && html`<td class="actions">${jobButtons(job, path)}</td>`}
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
  const line = (words: string, time: Date | undefined): Content =>
    time &&
    html`<dt>${words}</dt>
      <dd>${moment(time.getTime(), 'seconds')}</dd>`
  return html`<dl class="times">
    ${line('added', addedAt)}
    ${state === 'delayed' && step?.type !== 'run' && line(step?.type === 'waitFor' ? 'times out' : 'due', dueAt)}
    ${line('started', startedAt)} ${line('ended', endedAt)}
  </dl>`
}

function jobButtons({ id, state, step, addedAt }: ListedJob, znode: string): Markup {
  // As JSON, because a browser changes the line breaks and NULs of a field.
  const fields = { znode, id: JSON.stringify(id), state, added: String(addedAt.getTime()) }
  const delayed = step?.type === 'waitFor' || step?.type === 'run' ? undefined : 'Run now'
  const retry = { failed: 'Retry', delayed }[state as string]
  const question = `Remove the ${state} job ${named(id)}? It is deleted for good, with its data.`
  return html`${retry !== undefined && actionButton(retry, 'retryJob', fields, { look: 'quiet' })}
  ${actionButton('Remove', 'removeJob', fields, { look: 'quiet danger', question })}`
}
