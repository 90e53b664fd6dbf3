/** The metrics of the topics, maps and limiters of an `App`. prom-client.ts and open-telemetry.ts report them. */
import type { App, StoreState } from '@conclave/recipes'
import type { MetricDefinition } from '../peer/monitoring/metrics.ts'

/** A scrape continues without the sizes after this time. */
const timeoutMs = 1_000

/** A metric with one value for each store; none if `read` returns `undefined`. */
export interface StoreMetric extends MetricDefinition {
  readonly kind: 'gauge'
  read(store: StoreState): number | undefined
}

export const storeMetrics: readonly StoreMetric[] = [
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
]

/** The metrics of one scrape share a reading. */
const readings = new WeakMap<App, Promise<readonly StoreState[]>>()

/** Returns the stores of these apps without duplicates. Skips apps that are disconnected or time out. */
export async function storesOf(apps: Iterable<App>): Promise<readonly StoreState[]> {
  const all = await Promise.all(Array.from(apps, read))
  return [...new Map(all.flat().map((store) => [store.path, store])).values()]
}

async function read(app: App): Promise<readonly StoreState[]> {
  if (app.health().state !== 'connected') return []
  const reading = readings.get(app) ?? app.stores({ timeoutMs }).catch(() => [])
  readings.set(app, reading)
  return reading.finally(() => readings.delete(app))
}
