/**
 * The dashboard page of one queue: its counts, the jobs in one state with their errors, and control buttons. A job's
 * data, results and progress can be credentials, so the page shows none, and replaces the pages of the queue's znodes.
 */
import { CoordinationError, type Session } from '@conclave/core'
import {
  countQueues,
  openQueue,
  type JobPage,
  type ListedJob,
  type QueueJobState,
  type QueueState,
} from '@conclave/recipes'
import type { Clock } from '@conclave/runtime'
import { PacedReading } from '../paced-reading.ts'
import { actionButton, type JobQuery } from './job-page.ts'
import { queueHref } from './links.ts'
import { cell, html, moment, named, type Content, type Markup } from './markup.ts'
import { capacity, conditionBadge } from './queue-rows.ts'
import { capitalized, duration, errorText, number } from './words.ts'

interface Reading {
  readonly queue: QueueState
  readonly state: QueueJobState
  readonly page: JobPage
}

/** Without a choice, the page lists the first state that has jobs. */
const states = ['failed', 'waiting', 'running', 'delayed', 'done'] as const
const stepWords = { step: 'at step', sleep: 'sleeps in', waitFor: 'waits for signal' }
const pageSize = 25
const timeoutMs = 30_000
/** After this time, the page comes with its last reading or without one. Its script fetches the rest. */
const waitMs = 1_000
/** The number of different pages whose readings are kept. */
const maxReadings = 16

export class QueuePages {
  readonly #clock: Clock
  readonly #session: () => Promise<Session>
  readonly #readings = new Map<string, PacedReading<Reading>>()

  constructor(clock: Clock, session: () => Promise<Session>) {
    this.#clock = clock
    this.#session = session
  }

  /** Rejects if there is no such queue, or it may not be read. */
  async render(shown: JobQuery): Promise<Markup> {
    const { path, query } = shown
    const state = states.find((one) => one === query.get('state'))
    const after = query.get('after') ?? undefined
    const key = JSON.stringify([path, state, after])
    let paced = this.#readings.get(key)
    if (paced === undefined) {
      if (this.#readings.size >= maxReadings) this.forget()
      paced = new PacedReading(this.#clock, () => this.#read(path, state, after))
      this.#readings.set(key, paced)
    }
    const reading = await paced.within(waitMs)
    if (reading !== undefined) return queuePage(reading, shown)
    return html`<section data-soon><p class="empty">Counting the jobs…</p></section>`
  }

  /** Makes the next pages show the effect of a change. */
  forget(): void {
    this.#readings.clear()
  }

  async #read(
    path: string,
    chosen: QueueJobState | undefined,
    after: string | undefined,
  ): Promise<Reading> {
    const session = await this.#session()
    const [queue] = await countQueues(session, [path], this.#clock.wallMs(), { timeoutMs })
    if (queue === undefined)
      throw new CoordinationError('NO_NODE', `there is no queue at ${path}`, { path })
    const state = chosen ?? states.find((one) => queue[one] > 0) ?? 'waiting'
    if (queue[state] === 0) return { queue, state, page: { jobs: [], next: undefined } }
    const control = await openQueue(session, path, { timeoutMs })
    return { queue, state, page: await control.list({ state, after, limit: pageSize, timeoutMs }) }
  }
}

function queuePage({ queue, state, page }: Reading, { query, isWritable }: JobQuery): Markup {
  const { path, name, group, isPaused, oldestWaitingMs, waitingGroups, largestGroup } = queue
  const tabs = states.map((one) => {
    const words = `${number(queue[one])} ${one}`
    return one === state
      ? html`<strong aria-current="page">${words}</strong>`
      : html`<a href="${queueHref(path, { state: one })}">${words}</a>`
  })
  const isFirst = !query.has('after')
  const pause = isPaused
    ? actionButton('Resume', 'resumeQueue', { znode: path })
    : actionButton('Pause', 'pauseQueue', { znode: path })
  const table = jobTable(page.jobs, isWritable ? path : undefined)
  return html`
    <section>
      <h2 class="title">${named(name)} <span class="count">${group}</span></h2>
      <p class="facts">
        ${conditionBadge(queue)} <span>${capacity(queue)}</span>
        ${oldestWaitingMs !== undefined && html`<span>the oldest job has waited for ${duration(oldestWaitingMs)}</span>`}
        ${waitingGroups > 0 && html`<span>groups that wait: ${number(waitingGroups)}, the largest with ${number(largestGroup)}</span>`}
      </p>
      <nav class="facts" aria-label="Jobs by state">${tabs}</nav>
      ${isWritable && html`<div class="buttons">${pause}</div>`}
    </section>
    <section id="queue-jobs">
      <h2>${capitalized(state)} jobs</h2>
      ${page.jobs.length > 0 ? table : html`<p class="empty">There are none${!isFirst && ' on this page'}.</p>`}
      <nav class="pages" aria-label="Pages of jobs">
        ${!isFirst && html`<a href="${queueHref(path, { state })}">← First</a>`}
        ${page.next !== undefined && html`<a href="${queueHref(path, { state, after: page.next })}">Next →</a>`}
      </nav>
    </section>
  `
}

/** With `writablePath`, each job gets its buttons. */
function jobTable(jobs: readonly ListedJob[], writablePath: string | undefined): Markup {
  const rows = jobs.map((job) => {
    const { id, key, group, step, attempts, addedAt, error, onFailed } = job
    const hook = onFailed && html` <small>onFailed ${onFailed}</small>`
    return html`<tr>
      <td>
        ${named(id)} ${key !== undefined && html`<small>key ${named(key)}</small>`}
        ${group !== undefined && html`<small>group ${named(group)}</small>`}
        ${step && html`<small>${stepWords[step.type]} ${named(step.name)}</small>`}
      </td>
      ${cell('Added', [moment(addedAt.getTime(), 'seconds'), laterTime(job)])}
      ${cell('Attempts', [attempts, error && html` <small class="bad">${errorText(error)}</small>`, hook])}
      ${writablePath !== undefined && html`<td>${jobButtons(job, writablePath)}</td>`}
    </tr>`
  })
  return html`<table>
    <thead>
      <tr>
        <th>Job</th>
        <th>Added</th>
        <th>Attempts</th>
        ${writablePath !== undefined && html`<th>Actions</th>`}
      </tr>
    </thead>
    <tbody>
      ${rows}
    </tbody>
  </table>`
}

function laterTime({ state, step, dueAt, endedAt }: ListedJob): Content {
  const due = step?.type === 'waitFor' ? 'times out' : 'due'
  const [words, time] = state === 'delayed' ? [due, dueAt] : ['ended', endedAt]
  return time && html` <small>${words} ${moment(time.getTime(), 'seconds')}</small>`
}

function jobButtons({ id, state, step }: ListedJob, znode: string): Markup {
  // As JSON, because a browser changes the line breaks and NULs of a field.
  const fields = { znode, id: JSON.stringify(id), state }
  const delayed = step?.type === 'waitFor' ? undefined : 'Run now'
  const retry = { failed: 'Retry', delayed }[state as string]
  return html`<div class="buttons">
    ${retry !== undefined && actionButton(retry, 'retryJob', fields)}
    ${actionButton('Remove', 'removeJob', fields)}
  </div>`
}
