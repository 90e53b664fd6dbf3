/** Gauges that an app reads from the tree at each scrape. prom-client.ts and open-telemetry.ts report them. */
import type { App, Place } from '@conclave/recipes'
import type { MetricDefinition } from 'conclave/internal-host'

/** A scrape continues without the values after this time. */
export const scrapeMs = 1_000

/** A metric with one value for each item; none if `read` returns `undefined`. */
export interface Gauge<Item> extends MetricDefinition {
  readonly kind: 'gauge'
  read(item: Item): number | undefined
}

/** The gauges of one kind of item, such as queues. */
export interface AppGauges<Item extends Place> {
  readonly metrics: readonly Gauge<Item>[]
  /** The fields that are labels, with their names in OpenTelemetry. */
  readonly labels: readonly (readonly [field: keyof Item & string, attribute: string])[]
  /** Never rejects. The metrics of one scrape call it concurrently. */
  read(app: App): Promise<readonly Item[]>
}

/** Returns the items of these apps without duplicates. Skips apps that are disconnected or time out. */
export async function itemsOf<Item extends Place>(
  gauges: AppGauges<Item>,
  apps: Iterable<App>,
): Promise<readonly Item[]> {
  const connected = [...apps].filter((app) => app.health().state === 'connected')
  const all = await Promise.all(connected.map((app) => gauges.read(app)))
  return [...new Map(all.flat().map((item) => [item.path, item])).values()]
}
