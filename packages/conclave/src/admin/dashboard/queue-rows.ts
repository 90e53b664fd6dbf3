/** Renders the dashboard's table of queues, and the state of one. */
import { queueCondition, type QueueCondition, type QueueState } from '@conclave/recipes'
import { queueHref } from './links.ts'
import { cell, html, named, type Content, type Markup } from './markup.ts'
import { counted, duration, number, size } from './words.ts'

const badges: Readonly<Record<QueueCondition, readonly [tone: string, words: string] | undefined>> =
  {
    unattended: ['bad', 'no worker'],
    full: ['bad', 'full'],
    failed: ['bad', 'failed jobs'],
    paused: ['warning', 'paused'],
    ok: undefined,
  }

/** Returns what is wrong with a queue, if anything is. */
export function conditionBadge(queue: QueueState): Content {
  const [tone, words] = badges[queueCondition(queue)] ?? []
  return words !== undefined && html`<span class="badge ${tone}">${words}</span>`
}

/** Returns `2 workers · 1.5 MiB of 64.0 MiB`. */
export function capacity({ workers, bytes, maxBytes }: QueueState): string {
  return `${counted(workers, 'worker')} · ${size(bytes)} of ${size(maxBytes)}`
}

/** Returns the table. */
export function queueRows(queues: readonly QueueState[]): Markup {
  return html`<table>
    <thead>
      <tr>
        <th>Name</th>
        <th>Waiting</th>
        <th>Delayed</th>
        <th>Running</th>
        <th>Failed</th>
      </tr>
    </thead>
    <tbody>
      ${queues.map(queueRow)}
    </tbody>
  </table>`
}

function queueRow(queue: QueueState): Markup {
  const { path, name, group, waiting, delayed, running, failed, oldestWaitingMs } = queue
  const age =
    oldestWaitingMs !== undefined &&
    html` <small>the oldest for ${duration(oldestWaitingMs)}</small>`
  return html`<tr>
    <td>
      <a href="${queueHref(path)}">${named(name)}</a> ${conditionBadge(queue)}
      <small>${group} · ${capacity(queue)}</small>
    </td>
    ${cell('Waiting', [number(waiting), age])} ${cell('Delayed', number(delayed))}
    ${cell('Running', number(running))} ${cell('Failed', number(failed))}
  </tr>`
}
