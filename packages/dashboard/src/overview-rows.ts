/** Renders the tables of locks and jobs on the dashboard's start page. */
import { jobCondition, type JobCondition, type JobState, type LockState } from '@conclave/recipes'
import { jobHref, lockLink, znodeLink } from './links.ts'
import { cell, html, moment, named, table, type Content, type Markup } from './markup.ts'
import { duration, errorText } from './words.ts'

const kinds: Readonly<Record<LockState['kind'], string>> = {
  lock: 'lock',
  'read-write-lock': 'read/write lock',
  semaphore: 'semaphore',
  leadership: 'leader',
}
const layouts = { native: '', curator: ', of Curator', kazoo: ', of kazoo' }
/** The number of names in a cell, and of those that it unfolds. */
const maxNames = { shown: 5, folded: 500 }
const hourMs = 3_600_000
/** Why a job does not run at its scheduled times. */
const delays: Readonly<Partial<Record<JobCondition, string>>> = {
  held: 'held: a wrong clock ran it for a future time',
  blocked: 'overdue: the last run has not ended',
  overdue: 'overdue: no process runs it',
}

/** The colour of each state of a run. */
export const tones: Readonly<Record<JobState['state'], string>> = {
  done: 'good',
  failed: 'bad',
  interrupted: 'warning',
  running: 'busy',
  idle: '',
}

/** Returns the table of locks. */
export function lockRows(locks: readonly LockState[], nowMs: number): Markup {
  return table(
    ['Name', 'Held by', 'Since', 'Token', 'Waiting'],
    locks.map((lock) => lockRow(lock, nowMs)),
  )
}

/** Returns `lock`, `semaphore for 2` or `leader, of Curator`. */
export function kindOf({ kind, size, layout }: LockState): string {
  return `${kinds[kind]}${size === undefined ? '' : ` for ${size}`}${layouts[layout]}`
}

function lockRow(lock: LockState, nowMs: number): Markup {
  const { name, group, path, owners, waiters } = lock
  const [first] = owners
  const what = kindOf(lock)
  const [next] = waiters
  return html`<tr>
    <td>${lockLink(path, name)} <small>${group !== undefined && `${group} · `}${what}</small></td>
    <td data-label="Held by">
      <strong>${names(owners, path, 'owners')}</strong>${published(lock)}
    </td>
    <td data-label="Since">${first && moment(first.sinceMs)}</td>
    <td data-label="Token" class="number">${first?.token}</td>
    ${cell(
      'Waiting',
      next && [
        names(waiters, path, 'waiters'),
        html` <small>the first for ${duration(nowMs - next.sinceMs)}</small>`,
      ],
    )}
  </tr>`
}

/** Renders the data that a leader has published, unless that is just its name or session id. */
function published({ kind, owners }: LockState): Content {
  const [leader] = owners
  if (kind !== 'leadership' || leader === undefined) return undefined
  const { data, name, session } = leader
  if (data === '' || data === name || data === session) return undefined
  return html` <small>${data.slice(0, 120)}</small>`
}

function names(users: readonly { readonly name: string }[], path: string, role: string): Content {
  const all = users.map(({ name }) => named(name))
  const [first, rest] = [all.slice(0, maxNames.shown), all.slice(maxNames.shown)]
  if (rest.length === 0) return first.join(', ')
  const unfolded =
    rest.length > maxNames.folded ? lockLink(path, 'See all waiters') : rest.join(', ')
  return html`${first.join(', ')}
    <details data-fold="${role} ${encodeURIComponent(path)}">
      <summary>and ${rest.length} more</summary>
      ${unfolded}
    </details>`
}

/** Returns the table of jobs. */
export function jobRows(jobs: readonly JobState[], nowMs: number): Markup {
  return table(
    ['Name', 'Last result', 'Began', 'Where', 'Next'],
    jobs.map((job) => jobRow(job, nowMs)),
  )
}

function jobRow(job: JobState, nowMs: number): Markup {
  const { name, group, path, kind, by, startedMs, error } = job
  const link =
    kind === 'once' ? znodeLink(path, name) : html`<a href="${jobHref(path)}">${named(name)}</a>`
  const message = error && errorText(error, 200)
  return html`<tr>
    <td>${link} <small>${group !== undefined && `${group} · `}${kind}</small></td>
    <td data-label="Last result">
      ${resultBadge(job)} ${lasted(job, nowMs)}
      ${message !== undefined && html`<small class="bad">${message}</small>`}
    </td>
    ${cell('Began', startedMs !== undefined && moment(startedMs, 'seconds'))}
    ${cell('Where', by && named(by))} ${cell('Next', nextTime(job, nowMs))}
  </tr>`
}

function lasted({ state, startedMs, endedMs }: JobState, nowMs: number): Content {
  if (startedMs === undefined) return undefined
  if (state === 'running') return html`<span class="dim">for ${duration(nowMs - startedMs)}</span>`
  return endedMs !== undefined && html`<span class="dim">in ${duration(endedMs - startedMs)}</span>`
}

/** Returns how the last attempt of a job has ended. */
export function resultBadge({ state, attempt, attempts }: JobState): Markup {
  const count = attempts > 1 && (attempt > 1 || state !== 'done') && `, ${attempt} of ${attempts}`
  return html`<span class="badge ${tones[state]}"
    >${state === 'idle' ? 'not run yet' : state}${count}</span
  >`
}

/** Renders a job's next run time, and the reason for any delay. */
export function nextTime(job: JobState, nowMs: number): Content {
  const { kind, state, pausedMs, requestedMs, retryMs } = job
  if (kind === 'once') return state === 'done' && 'never again'
  const dueMs = job.skippedMs ?? retryMs ?? job.nextMs
  const isSkipped = job.skippedMs !== undefined && pausedMs === undefined
  const delay = isSkipped ? 'skipped: it was too late' : delays[jobCondition(job, nowMs)]
  const time =
    dueMs === undefined ? 'unknown' : moment(dueMs, dueMs - nowMs < hourMs ? 'seconds' : 'minutes')
  return [
    pausedMs === undefined
      ? time
      : html`<span class="badge warning">paused</span> since ${moment(pausedMs)}`,
    pausedMs === undefined && retryMs !== undefined && html` <small>another attempt</small>`,
    requestedMs !== undefined && html` <small>a run is requested</small>`,
    delay !== undefined && html` <small class="warning">${delay}</small>`,
  ]
}
