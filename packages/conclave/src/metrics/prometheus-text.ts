/** Metrics in the text format of Prometheus, version 0.0.4. */
import { bucketBoundsMs, type HistogramReading } from '../peer/driver/histogram.ts'
import {
  metricDefinitions,
  type MetricDefinition,
  type Metrics,
} from '../peer/monitoring/metrics.ts'

/** The content type of the format. */
export const prometheusType = 'text/plain; version=0.0.4; charset=utf-8'

/** Converts an OpenTelemetry metric name to Prometheus' conventions. */
export function prometheusName({ name, kind, unit }: MetricDefinition): string {
  const unitText = { s: '_seconds', By: '_bytes' }[unit] ?? ''
  return `${name.replace(/\./g, '_')}${unitText}${kind === 'counter' ? '_total' : ''}`
}

/** Returns all metrics of a peer. Its id is a label. */
export function prometheusText({ id, values }: Metrics): string {
  const label = `peer="${String(id)}"`
  const lines = metricDefinitions.flatMap((metric) => {
    const value = values.get(metric.name)
    if (value === undefined) return []
    const name = prometheusName(metric)
    const samples =
      typeof value === 'number'
        ? [`${name}{${label}} ${String(value)}`]
        : histogramSamples(value).map(
            ([suffix, le, count]) =>
              `${name}${suffix}{${label}${le === undefined ? '' : `,le="${le}"`}} ${String(count)}`,
          )
    return [`# HELP ${name} ${metric.description}`, `# TYPE ${name} ${metric.kind}`, ...samples]
  })
  return `${lines.join('\n')}\n`
}

/** Returns the samples of a histogram: the suffix of the name, the upper bound in seconds, and the value. */
export function histogramSamples({
  counts,
  sumMs,
}: HistogramReading): readonly (readonly [
  suffix: string,
  le: string | undefined,
  value: number,
])[] {
  let sum = 0
  const buckets = counts.map((count, index) => {
    sum += count
    const boundMs = bucketBoundsMs[index]
    return ['_bucket', boundMs === undefined ? '+Inf' : String(boundMs / 1_000), sum] as const
  })
  return [...buckets, ['_sum', undefined, sumMs / 1_000], ['_count', undefined, sum]]
}
