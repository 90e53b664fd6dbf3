/** The metrics of the topics, maps and limiters of an `App`. */
import type { App, StoreState } from '@conclave/recipes'
import { scrapeMs, type AppGauges } from './app-gauges.ts'

/** The metrics of one scrape share a reading. */
const readings = new WeakMap<App, Promise<readonly StoreState[]>>()

export const storeGauges: AppGauges<StoreState> = {
  metrics: [
    {
      name: 'conclave.store.keys',
      kind: 'gauge',
      unit: '{key}',
      description: 'Keys of the map or limiter, with expired ones that are not swept yet.',
      read: ({ keyCount }) => keyCount,
    },
    {
      name: 'conclave.store.size',
      kind: 'gauge',
      unit: 'By',
      description: 'Size of the topic, map or limiter, as its maxBytes counts it.',
      read: ({ bytes }) => bytes,
    },
  ],
  labels: [
    ['group', 'conclave.group'],
    ['kind', 'conclave.store.kind'],
    ['name', 'conclave.store.name'],
  ],
  read(app) {
    const reading = readings.get(app) ?? app.stores({ timeoutMs: scrapeMs }).catch(() => [])
    readings.set(app, reading)
    return reading.finally(() => readings.delete(app))
  },
}
