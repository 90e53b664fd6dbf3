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

/** Returns how long the jobs that wait now will take at the current rate; `undefined` if none waits, or none moves. */
function leftMsOf({ waiting, workers, isPaused, throughput }: SurveyedQueue): number | undefined {
  const { perSecond = 0 } = throughput.rate ?? {}
  if (waiting === 0 || workers === 0 || isPaused || perSecond === 0) return undefined
  return Math.max(1_000, (1_000 * waiting) / perSecond)
}

/** Returns `120 a second, 25 s left` for a queue that is working off a backlog. */
export function paceOf(queue: SurveyedQueue): Content {
  const [leftMs, rate] = [leftMsOf(queue), queue.throughput.rate]
  if (leftMs === undefined || rate === undefined) return undefined
  return html` <small>${rateText(rate.perSecond)} a second, ${duration(leftMs)} left</small>`
}

/** Returns the card of a queue's page. */
export function activityCard(queue: SurveyedQueue, nowMs: number): Markup {
  const { waiting, workers, isPaused, throughput } = queue
  const { rate, sinceMs = nowMs } = throughput
  const leftMs = leftMsOf(queue)
  const obstacle = isPaused ? 'paused' : workers === 0 ? 'no worker' : 'no job is done yet'
  const backlog = leftMs === undefined ? obstacle : `for ${counted(waiting, 'waiting job')}`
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
          <small>${waiting === 0 ? 'no job waits' : backlog}</small>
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
