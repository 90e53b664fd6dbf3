/**
 * Reports the metrics of peers, jobs, queues and stores to OpenTelemetry. OpenTelemetry has no instrument for pre-aggregated
 * histograms, so each duration becomes two gauges, as for Node's event loop delay: the median and the 99th percentile
 * of about the last minute.
 */
import type { BatchObservableCallback, Meter, MeterProvider, Observable } from '@opentelemetry/api'
import type { App, Place } from '@conclave/recipes'
import { refuseUnknownKeys, requireBag, machineClock } from '@conclave/runtime'
import type { Peer, SharedPeer } from 'conclave'
import {
  bucketBoundsMs,
  checkHostVersion,
  inspected,
  isApp,
  metricDefinitions,
  readingsOf,
  sessionMetrics,
  sessionValues,
  type HistogramReading,
  type MetricDefinition,
  type Metrics,
  type MonitoredPeer,
  type SessionMetric,
} from 'conclave/internal-host'
import { jobMetrics, jobValues } from './job-metrics.ts'
import { itemsOf, type AppGauges } from './app-gauges.ts'
import { queueGauges } from './queue-metrics.ts'
import { storeGauges } from './store-metrics.ts'

/** Options of `instrument`. */
export interface InstrumentOptions {
  /** Where the metrics go. Default: the global provider of `@opentelemetry/api`. */
  readonly meterProvider?: MeterProvider | undefined
}

/**
 * The minimum window of a quantile, equal to the default export interval. The time since the last callback would not
 * do: several readers can share the callback, and each would miss the samples that the others have collected.
 */
const windowMs = 60_000

interface Reported {
  readonly atMs: number
  readonly values: Metrics['values']
}

const quantiles = { p50: 0.5, p99: 0.99 }

/**
 * Reports the metrics of a peer, or of the jobs, queues and stores of an `App`, to OpenTelemetry until `source` is closed. Call
 * this function after the SDK has started: without a provider, there is nowhere to report to.
 */
export async function instrument(
  source: Peer | SharedPeer | App,
  options: InstrumentOptions = {},
): Promise<void> {
  const bag = requireBag(options, 'the second argument of instrument()')
  refuseUnknownKeys(bag, ['meterProvider'])
  checkHostVersion('@opentelemetry/api')
  const known = isApp(source) ? source : inspected(source)
  const provider = options.meterProvider ?? (await globalProvider())
  const meter = provider.getMeter('conclave')
  if (isApp(known)) {
    instrumentJobs(known, meter)
    instrumentGauges(storeGauges, known, meter)
    instrumentGauges(queueGauges, known, meter)
    if (known.peer === undefined)
      for (const metric of sessionMetrics) instrumentSession(metric, known, meter)
  } else instrumentPeer(known, meter)
}

function instrumentSession(metric: SessionMetric, app: App, meter: Meter): void {
  const gauge = meter.createObservableGauge(metric.name, { description: metric.description })
  const report: BatchObservableCallback = (result) => {
    const value = sessionValues(metric, [app]).get(app.path)
    if (value === undefined) meter.removeBatchObservableCallback(report, [gauge])
    else result.observe(gauge, value, { 'conclave.group': app.path })
  }
  meter.addBatchObservableCallback(report, [gauge])
}

function instrumentGauges<Item extends Place>(
  gauges: AppGauges<Item>,
  app: App,
  meter: Meter,
): void {
  const instruments = gauges.metrics.flatMap((metric) =>
    instrumentsOf(meter, metric).map(([, instrument]) => ({ metric, instrument })),
  )
  const observed = instruments.map(({ instrument }) => instrument)
  const report: BatchObservableCallback = async (result) => {
    for (const item of await itemsOf(gauges, [app])) {
      const attributes = Object.fromEntries(
        gauges.labels.map(([field, attribute]) => [attribute, String(item[field])]),
      )
      for (const { metric, instrument } of instruments) {
        const value = metric.read(item)
        if (value !== undefined) result.observe(instrument, value, attributes)
      }
    }
    if (app.health().state === 'closed') meter.removeBatchObservableCallback(report, observed)
  }
  meter.addBatchObservableCallback(report, observed)
}

function instrumentJobs(app: App, meter: Meter): void {
  const instruments = jobMetrics.flatMap((metric) =>
    instrumentsOf(meter, metric).map(([, instrument]) => ({ metric, instrument })),
  )
  const observed = instruments.map(({ instrument }) => instrument)
  const report: BatchObservableCallback = (result) => {
    for (const { metric, instrument } of instruments) {
      for (const { group, name, value } of jobValues(metric, [app])) {
        result.observe(instrument, value, { 'conclave.group': group, 'conclave.job.name': name })
      }
    }
    if (app.health().state === 'closed') meter.removeBatchObservableCallback(report, observed)
  }
  meter.addBatchObservableCallback(report, observed)
}

function instrumentPeer(peer: MonitoredPeer, meter: Meter): void {
  const instruments = new Map(metricDefinitions.flatMap((metric) => instrumentsOf(meter, metric)))
  /** Earlier readings, oldest first. Only the first can be older than the window. */
  const reported: Reported[] = []

  const report: BatchObservableCallback = async (result) => {
    const { id, values } = await readingsOf(peer)
    const attributes = { 'conclave.peer.id': id }
    const observe = (name: string, value: number): void => {
      const instrument = instruments.get(name)
      if (instrument !== undefined) result.observe(instrument, value, attributes)
    }
    const atMs = machineClock.nowMs()
    const isOld = (one: Reported | undefined): boolean => atMs - (one?.atMs ?? atMs) >= windowMs
    while (isOld(reported[1])) reported.shift()
    // Histograms are cumulative. Subtracting the newest reading from before the window leaves the recent samples.
    const before = isOld(reported[0]) ? reported[0]?.values : undefined
    if (atMs - (reported.at(-1)?.atMs ?? -Infinity) >= 1_000) reported.push({ atMs, values })
    for (const [name, value] of values) {
      if (typeof value === 'number') {
        observe(name, value)
        continue
      }
      const counts = countsSince(before?.get(name) as HistogramReading | undefined, value)
      if (counts.every((count) => count === 0)) continue
      for (const [suffix, share] of Object.entries(quantiles)) {
        observe(`${name}.${suffix}`, quantileMs(counts, share) / 1_000)
      }
    }
  }
  const observed = [...instruments.values()]
  meter.addBatchObservableCallback(report, observed)
  void peer.closed.then((error) => {
    // Keep the callback of a failed peer, so that the metrics show it as not ready.
    if (error === undefined) meter.removeBatchObservableCallback(report, observed)
  })
}

async function globalProvider(): Promise<MeterProvider> {
  // Import lazily: applications that use prom-client need not install the package.
  const { metrics } = await import('@opentelemetry/api')
  return metrics.getMeterProvider()
}

function instrumentsOf(
  meter: Meter,
  { name, kind, unit, description }: MetricDefinition,
): (readonly [string, Observable])[] {
  const options = { unit, description }
  if (kind === 'gauge') return [[name, meter.createObservableGauge(name, options)]]
  if (kind === 'counter') return [[name, meter.createObservableCounter(name, options)]]
  return Object.keys(quantiles).map((suffix) => {
    const full = `${name}.${suffix}`
    return [full, meter.createObservableGauge(full, options)]
  })
}

function countsSince(
  before: HistogramReading | undefined,
  { counts }: HistogramReading,
): readonly number[] {
  return counts.map((count, index) => count - (before?.counts[index] ?? 0))
}

/** Estimates a quantile as Prometheus does: by linear interpolation within its bucket, capped at the last bound. */
export function quantileMs(counts: readonly number[], share: number): number {
  let rank = share * counts.reduce((sum, count) => sum + count, 0)
  for (const [index, count] of counts.entries()) {
    const lowMs = bucketBoundsMs[index - 1] ?? 0
    const highMs = bucketBoundsMs[index]
    if (highMs === undefined) return lowMs
    if (rank <= count && count > 0) return lowMs + (highMs - lowMs) * (rank / count)
    rank -= count
  }
  return 0
}
