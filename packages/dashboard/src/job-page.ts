/** The dashboard page of one job: its state, a timeline of its attempts with their errors, and control buttons. */
import { CoordinationError, type Session } from '@conclave/core'
import { JobControl, overview, type JobRecord, type JobState } from '@conclave/recipes'
import { actionButton } from './action-button.ts'
import { foldedError } from './folded-error.ts'
import { znodeLink } from './links.ts'
import { cell, html, moment, named, type Content, type Markup } from './markup.ts'
import { nextTime, resultBadge, tones } from './overview-rows.ts'
import { paged } from './paging.ts'
import { duration } from './words.ts'

/** What to show of a job. */
export interface JobQuery {
  readonly path: string
  readonly query: URLSearchParams
  readonly isWritable: boolean
  readonly nowMs: number
}

const timeoutMs = 5_000
const pageSize = 25
/** The height of the longest attempt in the timeline, and that of the shortest. */
const barHeights = { from: 6, upTo: 56 }
const barStep = 14

/** Reads the job of `schedule` at a path. Rejects with `NO_NODE` if there is none. */
export async function readJob(session: Session, path: string): Promise<JobState> {
  // Limit the scan: a job has few znodes, but the path is user input and could name a large subtree.
  const { jobs } = await overview(session, { path, timeoutMs, maxZnodes: 100 })
  const job = jobs.find((one) => one.path === path && one.kind === 'schedule')
  if (job !== undefined) return job
  throw new CoordinationError('NO_NODE', `there is no job at ${path}`, { path })
}

/** Reads a job and returns its page. Rejects if there is none, or it may not be read. */
export async function jobPage(
  session: Session,
  { path, query, isWritable, nowMs }: JobQuery,
): Promise<Markup> {
  const job = await readJob(session, path)
  const history = await new JobControl(session, path).history({ read: 'local', timeoutMs })
  return html`
    <section>
      <h2 class="title">${named(job.name)} <span class="count">${job.group}</span></h2>
      <p class="facts">
        <span>${resultBadge(job)}</span>
        <span>next: ${nextTime(job, nowMs)}</span>
        <span>${znodeLink(path, 'znode')}</span>
      </p>
      ${isWritable && buttons({ znode: path }, job.pausedMs !== undefined)}
    </section>
    ${attempts(history, query, nowMs)}
  `
}

/** Returns the timeline and the table of the attempts of a job or a stored schedule. */
export function attempts(
  history: readonly JobRecord[],
  query: URLSearchParams,
  nowMs: number,
): Markup {
  const { shown, links } = paged(history, pageSize, query, 'attempts')
  return html`<section id="attempts">
    <h2>Attempts ${history.length > 0 && html`<span class="count">${history.length}</span>`}</h2>
    ${
      history.length === 0
        ? html`<p class="empty">This job has not run yet.</p>`
        : [timeline(history, nowMs), attemptTable(shown, nowMs), links]
    }
  </section>`
}

/** Returns the buttons of the job at `znode`, or of its stored schedule with this `key`. */
export function buttons(
  job: { readonly znode: string; readonly key?: string },
  isPaused: boolean,
): Markup {
  const question =
    'Run this job now?\n\nIt starts as soon as no other run is in progress, even if it is paused.'
  return html`<div class="buttons">
    ${actionButton('Run now', 'runNow', job, { question })}
    ${isPaused ? actionButton('Resume', 'resume', job) : actionButton('Pause', 'pause', job)}
  </div>`
}

function tookMs(
  { state, startedAt, endedAt, skipped }: JobRecord,
  nowMs: number,
): number | undefined {
  if (skipped !== undefined) return undefined
  const endedMs = state === 'running' ? nowMs : endedAt?.getTime()
  return endedMs === undefined ? undefined : Math.max(0, endedMs - startedAt.getTime())
}

/**
 * Renders one bar for each attempt, oldest first. Uses SVG, because the Content Security Policy forbids inline styles.
 */
function timeline(history: readonly JobRecord[], nowMs: number): Markup {
  const longestMs = Math.max(1, ...history.map((record) => tookMs(record, nowMs) ?? 0))
  const { from, upTo } = barHeights
  const bars = history.toReversed().map((record, at) => {
    const ms = tookMs(record, nowMs)
    const height = Math.round(from + ((upTo - from) * (ms ?? 0)) / longestMs)
    const box = html`x="${at * barStep}" y="${upTo - height}" width="${barStep - 3}"`
    const title = [
      record.skipped ? 'skipped' : record.state,
      ms !== undefined && `, ${duration(ms)}`,
    ]
    return html`<rect class="${tones[record.state]}" ${box} height="${height}" rx="2">
      <title>${title}${record.error && `: ${record.error.message.slice(0, 200)}`}</title>
    </rect>`
  })
  const width = history.length * barStep
  return html`<figure class="timeline">
    <svg width="${width}" viewBox="0 0 ${width} ${upTo}" role="img" aria-label="Timeline">
      ${bars}
    </svg>
    <figcaption class="dim">
      Since ${moment(history.at(-1)?.startedAt.getTime() ?? nowMs)}. The highest bar is
      ${duration(longestMs)}.
    </figcaption>
  </figure>`
}

function attemptTable(history: readonly JobRecord[], nowMs: number): Markup {
  return html`<table class="attempts">
    <thead>
      <tr>
        <th>Began</th>
        <th>Result</th>
        <th>Took</th>
        <th>Where</th>
      </tr>
    </thead>
    <tbody>
      ${history.map((record) => attemptRow(record, nowMs))}
    </tbody>
  </table>`
}

function attemptRow(record: JobRecord, nowMs: number): Markup {
  const { state, by, startedAt, plannedAt, isManual, attempt, error } = record
  const ms = tookMs(record, nowMs)
  const cause: Content = isManual ? 'on request' : ['for ', moment(plannedAt.getTime(), 'seconds')]
  return html`<tr>
    <td>
      ${moment(startedAt.getTime(), 'seconds')}
      <small>${cause}${attempt > 1 && `, attempt ${attempt}`}</small>
    </td>
    <td data-label="Result">
      <span class="badge ${tones[state]}">${record.skipped ? 'skipped' : state}</span>
      ${error && foldedError(error, startedAt.toISOString())}
    </td>
    ${cell('Took', ms !== undefined && duration(ms))} ${cell('Where', by)}
  </tr>`
}
