/** Jobs and stored schedules on the dashboard and in metrics, in virtual time. */
import { dashboard, type Dashboard } from '@conclave/dashboard'
import { instrument, register } from '@conclave/adapters/metrics'
import { join } from 'conclave/recipes'
import type { Peer } from 'conclave'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics'
import { Registry } from 'prom-client'
import { describe, expect, onTestFinished, test } from 'vitest'

const base = 'http://here/any/path'

async function read(pages: Dashboard, query: string): Promise<string> {
  return (await pages.fetch(new Request(`${base}?part=main&${query}`))).text()
}

test('a list of the dashboard has pages, which keep the search', async () => {
  await using group = await ensemble({ peers: 1 })
  const session = await group.peer(1).session()
  const create = (at: number): Promise<unknown> =>
    session.create(`/shop/jobs/a-${at + 10}`, '{"state":"idle"}', { parents: true })
  await Promise.all(Array.from({ length: 30 }, (_, at) => create(at)))
  const pages = dashboard(group.peer(1), { authorize: () => true })

  expect(await read(pages, 'find=a-')).toContain('href="?find=a-&amp;jobs=2#jobs"')
  for (const [page, count] of [
    ['x', 25],
    ['2', 5],
    ['7', 5],
  ] as const) {
    expect((await read(pages, `jobs=${page}`)).match(/>a-\d+</g)).toHaveLength(count)
  }
})

describe('the page of a job', () => {
  const path = '/shop/jobs/<b>'

  /** Returns a peer with a job that fails, and with a finished `once`. */
  async function peerWithJob(group: TestEnsemble): Promise<Peer> {
    const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
    const job = app.schedule('<b>', '0 3 1 1 *', () => Promise.reject(new Error('<script>')))
    await Promise.all([job.resume(), app.once('migration', () => 1)])
    return group.peer(1)
  }

  async function statusOf(to: Dashboard, action: string, znode = path): Promise<number> {
    const headers = { 'conclave-dashboard': 'change' }
    const body = new URLSearchParams({ action, znode })
    return (await to.fetch(new Request(base, { method: 'POST', headers, body }))).status
  }

  test('shows a pause and a requested run, with their texts escaped', async () => {
    await using group = await ensemble({ peers: 1 })
    const pages = dashboard(await peerWithJob(group), { authorize: () => true, writable: true })

    expect([await statusOf(pages, 'pause'), await statusOf(pages, 'runNow')]).toEqual([200, 200])
    await group.advance(100)

    const page = await read(pages, `job=${path}`)
    expect(page).toMatch(/paused.*Resume.*<rect class="bad".*on request.*Error: &lt;script&gt;/s)
    expect(page).not.toMatch(/<script|<b>/)
  })

  test('offers and accepts no action unless the dashboard is writable', async () => {
    await using group = await ensemble({ peers: 1 })
    const pages = dashboard(await peerWithJob(group), { authorize: () => true })

    expect(await statusOf(pages, 'runNow')).toBe(403)
    expect(await read(pages, `job=${path}`)).not.toContain('<button')
  })

  test('refuses a znode that is not a job', async () => {
    await using group = await ensemble({ peers: 1 })
    const pages = dashboard(await peerWithJob(group), { authorize: () => true, writable: true })

    expect(await statusOf(pages, 'pause', '/shop/once/migration')).toBe(409)
    expect(await read(pages, 'job=/shop')).toContain('There is no job at /shop')
  })
})

test('the dashboard has stored schedules page by page, and those that have failed before them', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  const reports = app.schedules('report', () => Promise.reject(new Error('<script>')))
  await Promise.all(Array.from({ length: 29 }, (_, at) => reports.set(`k${at}`, '0 3 1 1 *')))
  await reports.set('a/<b>', new Date(group.clock.now()))
  await group.advance(3_000)
  const pages = dashboard(group.peer(1), { authorize: () => true })
  const first = await read(pages, 'plans=/shop/schedules/report')
  const [, next = ''] = /href="\?([^"]*)">Next/.exec(first) ?? []
  const second = await read(pages, next.replace('&amp;', '&'))

  expect(await read(pages, '')).toMatch(/Stored schedules.*30 schedules.*1 failed/s)
  expect(first).toMatch(/Failed.*a\/&lt;b&gt;.*Error: &lt;script&gt;.*Schedules/s)
  expect(new Set((first + second).match(/>k\d+<\/a>/g)).size).toBe(29)
  expect(await read(pages, 'plans=/shop')).toContain('There are no stored schedules at /shop')
})

test('the jobs of an app have metrics in prom-client and OpenTelemetry, and a job that does not run is overdue', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  const registry = new Registry()
  register(app, registry)
  const reader = new PeriodicExportingMetricReader({
    exporter: new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE),
  })
  await instrument(app, { meterProvider: new MeterProvider({ readers: [reader] }) })
  onTestFinished(() => reader.shutdown())
  let count = 0
  app.schedule('a"b', { everyMs: 1_000 }, async () => {
    await group.clock.sleep((count += 1) === 3 ? 600_000 : 250)
    if (count === 2) throw new Error('no paper')
  })
  await group.advance(65_000)
  const samples = (await registry.metrics()).matchAll(
    /^conclave_job_(\w+)\{group="\/shop",name="a\\"b"\} (.+)$/gm,
  )

  expect(Object.fromEntries([...samples].map(([, name, value]) => [name, Number(value)]))).toEqual({
    runs_total: 2,
    failures_total: 1,
    duration_seconds_total: expect.closeTo(0.5) as number,
    last_success_timestamp_seconds: expect.closeTo(1_700_000_001.25, 0) as number,
    skipped_total: 0,
    last_loss_timestamp_seconds: expect.closeTo(1_700_000_002.25, 0) as number,
    overdue: 1,
    paused: 0,
  })
  const { metrics = [] } = (await reader.collect()).resourceMetrics.scopeMetrics[0] ?? {}
  const overdue = metrics.find(({ descriptor }) => descriptor.name === 'conclave.job.overdue')
  expect(overdue?.dataPoints).toMatchObject([
    { value: 1, attributes: { 'conclave.job.name': 'a"b' } },
  ])
})

test('a job that has never succeeded has failures and no time of a success, as its alert expects', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  const registry = new Registry()
  register(app, registry)
  await app.schedule('invoices', '@daily', () => Promise.reject(new Error('no paper'))).runNow()
  await group.advance(1_000)
  const text = await registry.metrics()

  expect(text).toContain('conclave_job_failures_total{group="/shop",name="invoices"} 1')
  expect(text).not.toContain('conclave_job_last_success_timestamp_seconds{')
})
