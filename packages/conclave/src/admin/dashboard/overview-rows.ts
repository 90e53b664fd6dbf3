/** The tables of locks and jobs. */
import type { JobState, LockState } from '@conclave/recipes'
import { znodeLink } from './links.ts'
import { cell, html, moment, type Content, type Markup } from './markup.ts'
import { duration } from './words.ts'

const kinds: Readonly<Record<LockState['kind'], string>> = {
  lock: 'lock',
  'read-write-lock': 'read/write lock',
  semaphore: 'semaphore',
  leadership: 'leader',
}
const layouts = { native: '', curator: ', of Curator', kazoo: ', of kazoo' }
/** The number of names in a cell. */
const maxNames = 5
const hourMs = 3_600_000
/** A scheduled time that has not begun after this time is overdue. */
const overdueMs = 60_000

/** Returns the table of locks. */
export function lockRows(locks: readonly LockState[], nowMs: number): Markup {
  return html`<table>
    <thead>
      <tr>
        <th>Name</th>
        <th>Held by</th>
        <th>Since</th>
        <th>Token</th>
        <th>Waiting</th>
      </tr>
    </thead>
    <tbody>
      ${locks.map((lock) => lockRow(lock, nowMs))}
    </tbody>
  </table>`
}

function lockRow(lock: LockState, nowMs: number): Markup {
  const { name, group, path, kind, layout, size, owners, waiters } = lock
  const [first] = owners
  const what = `${kinds[kind]}${size === undefined ? '' : ` for ${size}`}${layouts[layout]}`
  const [next] = waiters
  return html`<tr>
    <td>${znodeLink(path, name)} <small>${group !== undefined && `${group} · `}${what}</small></td>
    <td data-label="Held by"><strong>${names(owners)}</strong>${published(lock)}</td>
    <td data-label="Since">${first && moment(first.sinceMs)}</td>
    <td data-label="Token" class="number">${first?.token}</td>
    ${cell(
      'Waiting',
      next && [
        names(waiters),
        html` <small>the first for ${duration(nowMs - next.sinceMs)}</small>`,
      ],
    )}
  </tr>`
}

/** Returns what a leader has published, if that is not only its name. */
function published({ kind, owners }: LockState): Content {
  const [leader] = owners
  if (kind !== 'leadership' || leader === undefined) return undefined
  const { data, name, session } = leader
  if (data === '' || data === name || data === session) return undefined
  return html` <small>${data.slice(0, 120)}</small>`
}

function names(users: readonly { readonly name: string }[]): string {
  const shown = users.slice(0, maxNames).map(({ name }) => name)
  const rest = users.length - shown.length
  return `${shown.join(', ')}${rest > 0 ? ` and ${rest} more` : ''}`
}

/** Returns the table of jobs. */
export function jobRows(jobs: readonly JobState[], nowMs: number): Markup {
  return html`<table>
    <thead>
      <tr>
        <th>Name</th>
        <th>Last result</th>
        <th>Began</th>
        <th>Where</th>
        <th>Next</th>
      </tr>
    </thead>
    <tbody>
      ${jobs.map((job) => jobRow(job, nowMs))}
    </tbody>
  </table>`
}

function jobRow(job: JobState, nowMs: number): Markup {
  const { name, group, path, kind, state, by, startedMs, error } = job
  const tone = { done: 'good', failed: 'bad', interrupted: 'warning', running: 'busy', idle: '' }[
    state
  ]
  const message = error && `${error.name}: ${error.message.slice(0, 200)}`
  return html`<tr>
    <td>${znodeLink(path, name)} <small>${group !== undefined && `${group} · `}${kind}</small></td>
    <td data-label="Last result">
      <span class="badge ${tone}">${state === 'idle' ? 'not run yet' : state}</span>
      ${lasted(job, nowMs)} ${message !== undefined && html`<small class="bad">${message}</small>`}
    </td>
    ${cell('Began', startedMs !== undefined && moment(startedMs, 'seconds'))} ${cell('Where', by)}
    ${cell('Next', nextTime(job, nowMs))}
  </tr>`
}

function lasted({ state, startedMs, endedMs }: JobState, nowMs: number): Content {
  if (startedMs === undefined) return undefined
  if (state === 'running') return html`<span class="dim">for ${duration(nowMs - startedMs)}</span>`
  return endedMs !== undefined && html`<span class="dim">in ${duration(endedMs - startedMs)}</span>`
}

function nextTime(job: JobState, nowMs: number): Content {
  const { kind, nextMs, state } = job
  if (kind === 'once') return state === 'done' && 'never again'
  if (nextMs === undefined) return 'unknown'
  const delay = delayOf(job, nowMs)
  return [
    moment(nextMs, nextMs - nowMs < hourMs ? 'seconds' : 'minutes'),
    delay !== undefined && html` <small class="warning">${delay}</small>`,
  ]
}

/** Returns why a job does not run at its scheduled times; `undefined` if it does. */
export function delayOf({ state, plannedMs, nextMs }: JobState, nowMs: number): string | undefined {
  if ((plannedMs ?? nowMs) - nowMs > overdueMs)
    return 'held: a wrong clock ran it for a future time'
  if (nowMs - (nextMs ?? nowMs) <= overdueMs) return undefined
  return state === 'running' ? 'overdue: the last run has not ended' : 'overdue: no process runs it'
}
