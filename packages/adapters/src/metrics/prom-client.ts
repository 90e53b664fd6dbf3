/**
 * Registers the metrics of peers, jobs, queues and stores with prom-client. The metrics are plain objects with a `get` method,
 * because prom-client's own classes cannot take a pre-aggregated histogram.
 */
import type { App, Place } from '@conclave/recipes'
import type { Peer, SharedPeer } from 'conclave'
import {
  checkHostVersion,
  histogramSamples,
  inspected,
  isApp,
  isShared,
  lockTimeouts,
  lockWaits,
  metricDefinitions,
  prometheusName,
  readingsOf,
  sessionMetrics,
  sessionValues,
  type MetricDefinition,
  type Metrics,
  type MonitoredPeer,
} from 'conclave/internal-host'
import type { Metric, Registry } from 'prom-client'
import { jobMetrics, jobValues } from './job-metrics.ts'
import { itemsOf, type AppGauges } from './app-gauges.ts'
import { queueGauges } from './queue-metrics.ts'
import { storeGauges } from './store-metrics.ts'

/** The peers of a registry. Their ids are a label of each value. */
class RegisteredPeers {
  readonly #peers = new Set<MonitoredPeer>()
  readonly #failed = new WeakSet<MonitoredPeer>()
  #reading: Promise<readonly Metrics[]> | undefined

  /** Adds a peer until it is closed. A failed peer stays registered, and is shown as not ready. */
  add(peer: Peer | SharedPeer): void {
    const added = inspected(peer)
    // A reopened peer replaces its failed predecessor of the same id. With discovery the id is still 0, so drop all
    // failed peers instead.
    for (const other of this.#peers) {
      if (peer.id === 0 ? this.#failed.has(other) : other.id === peer.id) this.#peers.delete(other)
    }
    this.#peers.add(added)
    void peer.closed.then((error) => {
      if (error === undefined) this.#peers.delete(added)
      else this.#failed.add(added)
    })
  }

  /** True if other processes report the same peer. */
  get hasShared(): boolean {
    return [...this.#peers].some(isShared)
  }

  /** Reads all peers. The metrics of one scrape are collected concurrently, and share one reading. */
  read(): Promise<readonly Metrics[]> {
    this.#reading ??= Promise.all(Array.from(this.#peers.values(), readingsOf)).finally(() => {
      this.#reading = undefined
    })
    return this.#reading
  }
}

const registered = new WeakMap<Registry, RegisteredPeers>()
const registeredApps = new WeakMap<Registry, Set<App>>()

/**
 * Adds the metrics of a peer, or of the jobs, queues and stores of an `App`, to a registry of prom-client, until `source` is
 * closed. Several sources can share a registry. Throws if the registry has another metric with one of the names.
 */
export function register(source: Peer | SharedPeer | App, registry: Registry): void {
  checkHostVersion('prom-client')
  if (isApp(source)) addApp(source, registry)
  else peersOf(registry).add(source)
}

function addApp(app: App, registry: Registry): void {
  const apps = appsOf(registry).add(app)
  if (app.peer !== undefined || !lacks(registry, sessionMetrics)) return
  for (const metric of sessionMetrics) {
    const values = (): object[] =>
      Array.from(sessionValues(metric, apps), ([group, value]) => ({ value, labels: { group } }))
    registry.registerMetric(metricOf(metric, ['group'], values))
  }
}

function peersOf(registry: Registry): RegisteredPeers {
  let peers = registered.get(registry)
  if (peers === undefined || lacks(registry, metricDefinitions)) {
    const added = (peers = new RegisteredPeers())
    for (const metric of metricDefinitions) {
      const values = async (): Promise<object[]> =>
        (await added.read()).flatMap((readings) => valuesOf(metric, readings))
      const isRepeated = (): boolean =>
        added.hasShared && metric !== lockWaits && metric !== lockTimeouts
      registry.registerMetric(metricOf(metric, ['peer'], values, isRepeated))
    }
    registered.set(registry, peers)
  }
  return peers
}

function appsOf(registry: Registry): Set<App> {
  const apps = registeredApps.get(registry) ?? new Set()
  for (const app of apps) if (app.health().state === 'closed') apps.delete(app)
  if (registeredApps.has(registry) && !lacks(registry, jobMetrics)) return apps
  for (const metric of jobMetrics) {
    const values = (): object[] =>
      jobValues(metric, apps).map(({ value, ...labels }) => ({ value, labels }))
    registry.registerMetric(metricOf(metric, ['group', 'name'], values))
  }
  addGauges(storeGauges, apps, registry)
  addGauges(queueGauges, apps, registry)
  registeredApps.set(registry, apps)
  return apps
}

function addGauges<Item extends Place>(
  gauges: AppGauges<Item>,
  apps: ReadonlySet<App>,
  registry: Registry,
): void {
  const fields = gauges.labels.map(([field]) => field)
  for (const metric of gauges.metrics) {
    const values = async (): Promise<object[]> =>
      (await itemsOf(gauges, apps)).flatMap((item) => {
        const labels = Object.fromEntries(fields.map((field) => [field, item[field]]))
        const value = metric.read(item)
        return value === undefined ? [] : [{ value, labels }]
      })
    registry.registerMetric(metricOf(metric, fields, values))
  }
}

/** Returns true if none of the metrics is there, as after `clear()`. */
function lacks(registry: Registry, metrics: readonly MetricDefinition[]): boolean {
  return metrics.every((metric) => registry.getSingleMetric(prometheusName(metric)) === undefined)
}

/**
 * Builds a prom-client metric. `isRepeated` returns true if all processes report the same values, which must not be
 * summed.
 */
function metricOf(
  metric: MetricDefinition,
  labelNames: readonly string[],
  values: () => object[] | Promise<object[]>,
  isRepeated = (): boolean => false,
): Metric {
  const name = prometheusName(metric)
  const { kind: type, description: help } = metric
  // When a cluster aggregates its processes, the sum of a gauge would be wrong.
  const shape = { name, help, type, aggregator: type === 'gauge' ? 'max' : 'sum' }
  const registeredMetric = {
    ...shape,
    labelNames,
    // For OpenMetrics, the registry takes `_total` off the name, and adds it to the samples.
    get: async (): Promise<object> => ({
      ...shape,
      name: registeredMetric.name,
      aggregator: isRepeated() ? 'max' : shape.aggregator,
      values: await values(),
    }),
    /** The peer or app owns the counters, so only its restart resets them. */
    reset: () => undefined,
  }
  return registeredMetric as unknown as Metric
}

function valuesOf(metric: MetricDefinition, { id, values }: Metrics): object[] {
  const name = prometheusName(metric)
  const value = values.get(metric.name)
  const labels = { peer: String(id) }
  if (value === undefined) return []
  if (typeof value === 'number') return [{ value, labels }]
  return histogramSamples(value).map(([suffix, le, count]) => ({
    value: count,
    metricName: `${name}${suffix}`,
    labels: le === undefined ? labels : { le, ...labels },
  }))
}
