/** The metrics of a peer in the registry of prom-client, and in the SDK of OpenTelemetry. */
import type { Peer } from 'conclave'
import { httpHandler } from 'conclave/http'
import { instrument, register } from '@conclave/adapters/metrics'
import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  MetricReader,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics'
import { Registry } from 'prom-client'
import { expect, onTestFinished, test } from 'vitest'
import { serve } from '../../conclave/test/http/http-client.ts'
import { openPeer, temporaryFolder } from '../../conclave/test/workspace.ts'

async function written(id: number): Promise<Peer> {
  const dir = await temporaryFolder()
  const peer = await openPeer({ id, dir, ensemble: 'standalone', zookeeper: { port: 0 } })
  const session = await peer.session()
  for (let index = 0; index < 5; index += 1) await session.create(`/n-${String(index)}`, 'abc')
  return peer
}

/** Returns the names and labels of all samples. */
function samplesOf(text: string): readonly string[] {
  const samples = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
  return samples.map((line) =>
    line.replace(/ \S+$/, '').replace(/\{(.*)\}/, (_, labels: string) => {
      return `{${labels.split(',').sort().join()}}`
    }),
  )
}

test('prom-client has the same samples as /metrics', async () => {
  const peer = await written(1)
  const registry = new Registry()
  register(peer, registry)
  const ask = await serve(httpHandler(peer))

  const own = samplesOf((await ask('GET', '/metrics')).body)
  expect(samplesOf(await registry.metrics())).toEqual(own)
  expect(own).toContain('conclave_commit_duration_seconds_bucket{le="+Inf",peer="1"}')
  expect(await registry.getMetricsAsJSON()).toHaveLength(
    new Set((await registry.metrics()).match(/^# TYPE \w+/gm)).size,
  )
})

test('two peers share a registry, and a closed one leaves it', async () => {
  const [first, second] = [await written(1), await written(2)]
  const registry = new Registry()
  register(first, registry)
  register(second, registry)
  const ready = async (): Promise<readonly string[]> =>
    (await registry.metrics()).split('\n').filter((line) => line.startsWith('conclave_peer_ready'))

  expect(await ready()).toEqual([
    'conclave_peer_ready{peer="1"} 1',
    'conclave_peer_ready{peer="2"} 1',
  ])
  await first.close()
  expect(await ready()).toEqual(['conclave_peer_ready{peer="2"} 1'])
})

test('OpenTelemetry receives each metric, and quantiles of the durations', async () => {
  const exporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE)
  const reader = new PeriodicExportingMetricReader({ exporter, exportIntervalMillis: 3_600_000 })
  const meterProvider = new MeterProvider({ readers: [reader] })
  onTestFinished(() => meterProvider.shutdown())
  const peer = await written(4)
  await instrument(peer, { meterProvider })

  await reader.forceFlush()

  const metrics = exporter
    .getMetrics()
    .flatMap(({ scopeMetrics }) => scopeMetrics[0]?.metrics ?? [])
  const valueOf = (name: string): unknown => {
    const [point] = metrics.find(({ descriptor }) => descriptor.name === name)?.dataPoints ?? []
    expect(point?.attributes, name).toEqual({ 'conclave.peer.id': 4 })
    return point?.value
  }
  expect(valueOf('conclave.peer.ready')).toBe(1)
  expect(valueOf('conclave.elections')).toBe(1)
  const median = valueOf('conclave.commit.duration.p50') as number
  expect(median).toBeGreaterThan(0)
  expect(valueOf('conclave.commit.duration.p99')).toBeGreaterThanOrEqual(median)
})

test('counters have their names in OpenMetrics too, and a cleared registry takes a peer again', async () => {
  const peer = await written(1)
  const registry = new Registry()
  registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE as never)
  register(peer, registry)
  registry.clear()
  register(peer, registry)

  expect(await registry.metrics()).toContain('\nconclave_elections_total{peer="1"} 1\n')
})

test('each of two readers of OpenTelemetry receives the durations', async () => {
  class Reader extends MetricReader {
    onForceFlush = (): Promise<void> => Promise.resolve()
    onShutdown = this.onForceFlush
  }
  const readers = [new Reader(), new Reader()]
  await instrument(await written(1), { meterProvider: new MeterProvider({ readers }) })

  for (const reader of readers) {
    const { metrics = [] } = (await reader.collect()).resourceMetrics.scopeMetrics[0] ?? {}
    const p99 = metrics.find(({ descriptor }) => descriptor.name === 'conclave.commit.duration.p99')
    expect(p99?.dataPoints[0]?.value).toBeGreaterThan(0)
  }
})
