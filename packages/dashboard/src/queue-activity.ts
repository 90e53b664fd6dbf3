/** Renders how fast a queue's jobs get done: the rate, the time left, and a chart of the last hour. */
import { html, moment, type Content, type Markup } from './markup.ts'
import type { SurveyedQueue } from './queue-surveys.ts'
import { chartMinutes } from './throughput.ts'
import { counted, duration, number } from './words.ts'

const chart = { height: 48, step: 10, gap: 2, minHeight: 1 }

/** Returns `1,250`, `12.5` or `0.05`. */
function rateText(perSecond: number): string {
  return number(perSecond >= 100 ? Math.round(perSecond) : Number(perSecond.toPrecision(2)))
}

/** Returns when the backlog will be gone, if jobs go on to arrive and leave as they do now. Otherwise it says why there is no such time. */
function outlookOf(queue: SurveyedQueue): { readonly leftMs?: number; readonly words: string } {
  const { waiting, backlog, workers, isPaused, throughput } = queue
  const { rate, shrinkage } = throughput
  if (waiting === 0) return { words: 'no job waits' }
  if (isPaused) return { words: 'paused' }
  if (workers === 0) return { words: 'no worker' }
  if (backlog === 0) return { words: 'only paused groups wait' }
  if (!rate?.perSecond) return { words: 'no job is done yet' }
  if (shrinkage === undefined) return { words: 'measuring' }
  if (shrinkage === 0) return { words: 'the backlog does not shrink' }
  if (shrinkage < 0) return { words: `the backlog grows by ${rateText(-shrinkage)} a second` }
  const leftMs = Math.max(1_000, (1_000 * backlog) / shrinkage)
  return { leftMs, words: `for ${counted(backlog, 'waiting job')}, and those that arrive` }
}

/** Returns `120 a second, 25 s left` for a queue that is working on a backlog. */
export function paceOf(queue: SurveyedQueue): Content {
  const { backlog, workers, isPaused, throughput } = queue
  const { perSecond = 0 } = throughput.rate ?? {}
  if (backlog === 0 || workers === 0 || isPaused || perSecond === 0) return undefined
  const { leftMs, words } = outlookOf(queue)
  const outlook = leftMs === undefined ? words : `${duration(leftMs)} left`
  return html` <small>${rateText(perSecond)} a second, ${outlook}</small>`
}

/** Returns the card of a queue's page. */
export function activityCard(queue: SurveyedQueue, nowMs: number): Markup {
  const { throughput } = queue
  const { rate, sinceMs = nowMs } = throughput
  const { leftMs, words } = outlookOf(queue)
  const minutes = throughput.minutes(nowMs)
  const doneCount = minutes.reduce((sum: number, count = 0) => sum + count, 0)
  const period = minutes.includes(undefined) ? ['since ', moment(sinceMs)] : 'in the last hour'
  return html`<div class="activity">
    <dl>
      <div id="rate">
        <dt>Jobs a second</dt>
        <dd>
          ${rate ? rateText(rate.perSecond) : '–'}
          <small>${rate ? `in the last ${duration(rate.overMs)}` : 'measuring'}</small>
        </dd>
      </div>
      <div id="left">
        <dt>Time left</dt>
        <dd>
          ${leftMs === undefined ? '–' : duration(leftMs)}
          <small>${words}</small>
        </dd>
      </div>
      <div id="done">
        <dt>Done</dt>
        <dd>${number(doneCount)} <small>${period}</small></dd>
      </div>
    </dl>
    ${barChart(minutes)}
  </div>`
}

function barChart(minutes: readonly (number | undefined)[]): Markup {
  const { height, step, gap, minHeight } = chart
  const most = Math.max(...minutes.map((count = 0) => count))
  const bars = minutes.map((count, at) => {
    const tall = count ? Math.max(2 * minHeight, Math.round((height * count) / most)) : minHeight
    const box = html`x="${at * step}" y="${height - tall}" width="${step - gap}" height="${tall}"`
    const title = count === undefined ? 'not measured' : counted(count, 'job')
    return html`<rect class="${count ? 'busy' : 'idle'}" ${box}><title>${title}</title></rect>`
  })
  return html`<figure>
    <svg
      viewBox="0 0 ${chartMinutes * step - gap} ${height}"
      preserveAspectRatio="none"
      role="img"
      aria-label="Jobs done in each minute of the last hour"
    >
      ${bars}
    </svg>
    <figcaption>
      <span>1 h ago</span> <span>${most > 0 && `up to ${number(most)} a minute`}</span>
      <span>now</span>
    </figcaption>
  </figure>`
}
