/** Renders the dashboard's table of queues, and the state of one. */
import { queueConditions, type QueueCondition, type QueueState } from '@conclave/recipes'
import { ageIfOld } from './ages.ts'
import { queueHref } from './links.ts'
import { cell, html, named, table, type Content, type Markup } from './markup.ts'
import { paceOf } from './queue-activity.ts'
import type { SurveyedQueue } from './queue-surveys.ts'
import { counted, duration, number, size } from './words.ts'

type Badge = readonly [tone: string, words: string]

const badges: Readonly<Record<QueueCondition, Badge | undefined>> = {
  unattended: ['bad', 'no worker'],
  full: ['bad', 'full'],
  failed: ['bad', 'failed jobs'],
  paused: ['warning', 'paused'],
  ok: undefined,
}

/** Returns everything that is wrong with a queue. */
export function troublesOf(queue: QueueState): Badge[] {
  const all = queueConditions(queue).map((one) => badges[one])
  if (queue.retrying > 0) all.push(['warning', `${number(queue.retrying)} retrying`])
  return all.filter((one) => one !== undefined)
}

export function conditionBadges(queue: QueueState): Content {
  return troublesOf(queue).map(
    ([tone, words]) => html`<span class="badge ${tone}">${words}</span> `,
  )
}

/** Returns `2 workers · 1.5 MiB of 64.0 MiB`. */
export function capacity({ workers, bytes, maxBytes }: QueueState): string {
  return `${counted(workers, 'worker')} · ${size(bytes)} of ${size(maxBytes)}`
}

/** Returns the table. */
export function queueRows(queues: readonly SurveyedQueue[], nowMs: number): Markup {
  return table(
    ['Name', 'Waiting', 'Delayed', 'Running', 'Failed'],
    queues.map((queue) => queueRow(queue, nowMs)),
  )
}

function queueRow(queue: SurveyedQueue, nowMs: number): Markup {
  const { path, name, group, waiting, delayed, running, failed, oldestWaitingMs } = queue
  const age =
    oldestWaitingMs !== undefined &&
    html` <small>the oldest for ${duration(oldestWaitingMs)}</small>`
  const counting = ageIfOld('counted', queue.readMs, nowMs)
  return html`<tr>
    <td>
      <a href="${queueHref(path)}">${named(name)}</a> ${conditionBadges(queue)}
      <small>${group} · ${capacity(queue)}</small>
      ${counting && html`<small class="warning">${counting}</small>`}
    </td>
    ${cell('Waiting', [number(waiting), age, paceOf(queue)])} ${cell('Delayed', number(delayed))}
    ${cell('Running', number(running))} ${cell('Failed', number(failed))}
  </tr>`
}
