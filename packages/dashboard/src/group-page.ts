/** Renders the top of a group's page: its state and its limits. job-sections.ts has its errors and its jobs. */
import type { QueueGroupLimits } from '@conclave/recipes'
import { actionButton } from './action-button.ts'
import { ageIfOld } from './ages.ts'
import { limitTexts } from './group-table.ts'
import type { JobQuery } from './job-page.ts'
import { queueLink, type JobScope } from './links.ts'
import { hidden, html, named, type Markup } from './markup.ts'
import { fieldsOfScope, ofGroup, pauseButton } from './queue-buttons.ts'
import type { CountedGroup } from './queue-readings.ts'
import { duration } from './words.ts'

export function groupHeading(
  group: string,
  counts: CountedGroup,
  { path, query, isWritable, nowMs }: JobQuery,
): Markup {
  const { isPaused, hasOwnPause, limits, hasOwnLimits, oldestWaitingMs, readMs } = counts
  const scope = { path, group }
  const age = ageIfOld('counted', readMs, nowMs)
  const texts = limitTexts(limits).join(' · ')
  const question = `Delete the own limits${ofGroup(scope)} (${texts})?\n\nIt then follows perGroup of the queue.`
  const manner = { look: 'quiet', question } as const
  const reset = actionButton('Return to perGroup', 'resetLimits', fieldsOfScope(scope), manner)
  return html`<section>
      <p class="above">Group of the queue ${queueLink(path)}</p>
      <div class="heading">
        <h2 class="title">${named(group)}</h2>
        ${isWritable && pauseButton(scope, hasOwnPause)}
      </div>
      <p class="facts">
        ${isPaused && html`<span class="badges"><span class="badge warning">${hasOwnPause ? 'paused' : 'its queue is paused'}</span></span>`}
        ${oldestWaitingMs !== undefined && html`<span>the oldest job has waited for ${duration(oldestWaitingMs)}</span>`}
        ${age && html`<span>${age}</span>`}
      </p>
    </section>
    <section id="limits" class="card">
      <div class="heading">
        <h2>
          ${hasOwnLimits ? 'Own limits' : texts ? 'Limits of perGroup' : 'No limits'}
          <span class="count">${texts}</span>
        </h2>
        ${isWritable && hasOwnLimits && reset}
      </div>
      ${isWritable && limitsForm(scope, limits, query.get('edit') === 'limits')}
    </section>`
}

function limitsForm(
  scope: JobScope,
  { maxRunning, rate, maxBytes }: QueueGroupLimits,
  isOpen: boolean,
): Markup {
  const field = (label: string, name: string, step: string, value: number | undefined): Markup =>
    html`<label
      >${label}
      <input
        type="number"
        name="${name}"
        min="0"
        step="${step}"
        value="${value}"
        placeholder="no limit"
    /></label>`
  return html`<details data-own="limits" ${isOpen && html`open`}>
    <summary>Set its own limits</summary>
    <form class="change" data-own="set limits">
      ${hidden({ action: 'setLimits', ...fieldsOfScope(scope) })}
      <div class="fields">
        ${field('Jobs at a time', 'maxRunning', '1', maxRunning === Infinity ? undefined : maxRunning)}
        ${field('Size in KiB', 'maxKiB', 'any', maxBytes && maxBytes / 1_024)}
        ${field('Starts', 'limit', '1', rate?.limit)}
        ${field('in seconds', 'seconds', 'any', (rate?.windowMs ?? 1_000) / 1_000)}
      </div>
      <p class="dim">They replace perGroup as a whole, and stop no running job.</p>
      <p class="buttons"><button>Set limits</button> <output></output></p>
    </form>
  </details>`
}
