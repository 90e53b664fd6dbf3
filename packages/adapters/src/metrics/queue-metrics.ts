/** The metrics of the queues of an `App`. */
import type { App, QueueJobState, QueueState } from '@conclave/recipes'
import { machineClock } from '@conclave/runtime'
import { PacedReading } from 'conclave/internal-host'
import { scrapeMs, type AppGauges, type Gauge } from './app-gauges.ts'

/** Counting a large backlog can take longer than a scrape waits. It then continues for the next scrape. */
const countMs = 60_000

function gauge(
  name: string,
  unit: string,
  description: string,
  read: Gauge<QueueState>['read'],
): Gauge<QueueState> {
  return { name: `conclave.queue.${name}`, kind: 'gauge', unit, description, read }
}

function jobs(
  state: QueueJobState | 'sleeping' | 'retrying',
  description: string,
): Gauge<QueueState> {
  return gauge(`jobs.${state}`, '{job}', description, (queue) => queue[state])
}

const readings = new WeakMap<App, PacedReading<readonly QueueState[]>>()

export const queueGauges: AppGauges<QueueState> = {
  metrics: [
    jobs('waiting', 'Jobs that are due, and have not started.'),
    jobs('delayed', 'Jobs that wait for their time, a retry or a signal.'),
    jobs('sleeping', 'Delayed jobs that are in a sleep().'),
    gauge(
      'jobs.awaiting_signal',
      '{job}',
      'Delayed jobs that are in a waitFor().',
      (one) => one.awaitingSignal,
    ),
    jobs('retrying', 'Waiting and delayed jobs whose last attempt has thrown or crashed.'),
    jobs('running', 'Jobs that workers have claimed.'),
    jobs('failed', 'Jobs that have no attempt left.'),
    gauge(
      'oldest_waiting',
      's',
      'Time for which the oldest waiting job has been due, or 0.',
      ({ oldestWaitingMs = 0 }) => oldestWaitingMs / 1_000,
    ),
    gauge(
      'groups.waiting',
      '{group}',
      'Groups that have a waiting job.',
      (one) => one.waitingGroups,
    ),
    gauge(
      'groups.largest',
      '{job}',
      'Waiting jobs of the group that has the most.',
      (one) => one.largestGroup,
    ),
    gauge('workers', '{process}', 'Processes that work on the queue.', ({ workers }) => workers),
    gauge('paused', '', '1 while the queue is paused.', ({ isPaused }) => Number(isPaused)),
    gauge('size', 'By', 'Size of the jobs, as maxBytes counts it.', ({ bytes }) => bytes),
    gauge('limit', 'By', 'The option maxBytes.', ({ maxBytes }) => maxBytes),
  ],
  labels: [
    ['group', 'conclave.group'],
    ['name', 'conclave.queue.name'],
  ],
  async read(app) {
    const reading =
      readings.get(app) ?? new PacedReading(machineClock, () => app.queues({ timeoutMs: countMs }))
    readings.set(app, reading)
    return (await reading.within(scrapeMs).catch(() => undefined)) ?? []
  },
}
