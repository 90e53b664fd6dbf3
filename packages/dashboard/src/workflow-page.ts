/** Renders the page of one job of a queue, with its calls, signals and parent. Results and values can be credentials, so it has none. */
import type { Workflow, WorkflowCall } from '@conclave/recipes'
import { ageIfOld } from './ages.ts'
import { foldedError } from './folded-error.ts'
import type { JobQuery } from './job-page.ts'
import { queueLink, scopeHref, workflowLink } from './links.ts'
import { hidden, html, moment, named, type Content, type Markup } from './markup.ts'
import { cancelButton, fieldsOfJob, removeButton, retryButton } from './queue-buttons.ts'
import type { FoundWorkflow } from './queue-readings.ts'
import { stateBadge } from './queue-tables.ts'
import { callSection, childSection, signalSection } from './workflow-tables.ts'
import { counted } from './words.ts'

/** `found` is `undefined` while it is being read. */
export function workflowPage(
  id: string,
  found: FoundWorkflow | undefined,
  shown: JobQuery,
): Markup {
  const { path, query, isWritable, nowMs } = shown
  const workflow = found?.workflow
  const top = html`<p class="above">Job of the queue ${queueLink(path)}</p>
    <div class="heading">
      <h2 class="title">${named(id)}</h2>
      ${workflow && isWritable && buttons(path, workflow)}
    </div>`
  if (found === undefined)
    return html`<section data-soon>
      ${top}
      <p class="empty">Reading the job…</p>
    </section>`
  if (workflow === undefined) {
    const text =
      'The queue has no job with this id. A job that is done stays only while it is kept.'
    return html`<section>
      ${top}
      <p class="empty">${text}</p>
    </section>`
  }
  const { error, state } = workflow.job
  return html`<section id="job">
      ${top} ${facts(path, workflow, ageIfOld('read', found.readMs, nowMs))}
      ${error && html`<div class="card">${foldedError(error, 'of the job')}</div>`}
    </section>
    ${waitSection(workflow, shown)} ${callSection(workflow, query)} ${childSection(workflow, query)}
    ${signalSection(workflow, query)}
    ${isWritable && state !== 'done' && openCalls(workflow, 'waitFor').length === 0 && html`<section>${signalForm(path, workflow)}</section>`}`
}

function openCalls({ calls }: Workflow, type: WorkflowCall['type']): WorkflowCall[] {
  return calls.filter((call) => call.type === type && call.state === 'waiting')
}

function buttons(path: string, workflow: Workflow): Markup {
  const { job, parent, isCancelled } = workflow
  const sleeps = openCalls(workflow, 'sleep').map(({ name = '' }) => name)
  const isFailedChild = job.state === 'failed' && parent !== undefined
  const isFinished = job.state === 'failed' || job.state === 'done'
  return html`<div class="buttons">
    ${!isFailedChild && retryButton(path, job, sleeps)}
    ${!isFinished && !isCancelled && cancelButton(path, job)} ${removeButton(path, job)}
  </div>`
}

function facts(path: string, workflow: Workflow, age: Content): Markup {
  const { job, parent, isCancelled, restarts } = workflow
  const { state, group, key, priority, attempts, onFailed, step } = job
  const time = (words: string, date: Date | undefined): Content =>
    date && [`${words} `, moment(date.getTime(), 'seconds')]
  const ofParent =
    parent === 'gone'
      ? 'a child of a job that is gone'
      : parent && [
          'a child of ',
          workflowLink(parent.path, parent.id),
          ' in ',
          queueLink(parent.path),
        ]
  const all = [
    ofParent,
    group !== undefined && html`group <a href="${scopeHref({ path, group })}">${named(group)}</a>`,
    key !== undefined && `key ${named(key)}`,
    priority !== 0 && `priority ${priority}`,
    attempts > 0 && counted(attempts, 'attempt'),
    restarts > 0 && counted(restarts, 'restart'),
    onFailed && `onFailed ${onFailed}`,
    time('added', job.addedAt),
    state === 'delayed' && step === undefined && time('due', job.dueAt),
    time('started', job.startedAt),
    time('ended', job.endedAt),
    age,
  ]
  return html`<p class="facts">
      <span class="badges">${stateBadge(state)} ${isCancelled && stateBadge('cancelled')}</span>
      ${all.map((fact) => fact && html`<span>${fact}</span>`)}
    </p>
    ${state === 'failed' && parent !== undefined && html`<p class="facts">A failed child cannot be retried, because its parent may have compensated. Only a retry of the parent continues it.</p>`}`
}

/** They have a section of their own, because a long table of calls can hide them. */
function waitSection(workflow: Workflow, { path, isWritable }: JobQuery): Content {
  const waits = openCalls(workflow, 'waitFor').map(
    ({ name = '', dueAt, hasSignalList }) =>
      html`<li>
        <strong>${named(name)}</strong>
        <span class="dim">times out ${dueAt && moment(dueAt.getTime(), 'seconds')}</span>
        ${hasSignalList && html`<small>It takes the names in its option signals, which only the job's code has.</small>`}
      </li>`,
  )
  if (waits.length === 0) return undefined
  return html`<section id="waits">
    <h2>Open waits</h2>
    <div class="card">
      <ul>
        ${waits}
      </ul>
      ${isWritable && signalForm(path, workflow)}
    </div>
  </section>`
}

function signalForm(path: string, workflow: Workflow): Markup {
  const { job } = workflow
  const names = openCalls(workflow, 'waitFor')
    .filter(({ hasSignalList }) => hasSignalList !== true)
    .map(({ name = '' }) => named(name))
  const question = `Send this signal to the job ${named(job.id)}?\n\nThe job acts on it as if your service had sent it, and it cannot be taken back.`
  const plain = html`autocomplete="off" spellcheck="false" data-confirmed`
  return html`<details data-own="signal">
    <summary>Send a signal</summary>
    <form class="change" data-own="send signal" data-question="${question}">
      ${hidden({ action: 'signalJob', ...fieldsOfJob(path, job) })}
      <label
        >Name
        <input name="name" value="${names.length === 1 && names[0]}" list="names" required ${plain}
      /></label>
      <datalist id="names">
        ${names.map((name) => html`<option value="${name}"></option>`)}
      </datalist>
      <label
        >Value <textarea name="value" rows="2" placeholder="JSON, or nothing" ${plain}></textarea>
      </label>
      <label
        >Id <input name="signalId" placeholder="Only for signals that queue up" ${plain}
      /></label>
      <p class="buttons"><button>Send signal</button> <output></output></p>
    </form>
  </details>`
}
