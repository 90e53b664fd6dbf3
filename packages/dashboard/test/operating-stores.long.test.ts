/** What operators see of topics, maps and limiters. */
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import { instrument, register } from '@conclave/adapters/metrics'
import { join, overview, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { Registry } from 'prom-client'
import { expect, test } from 'vitest'
import { storeRows } from '../src/store-rows.ts'

class Reader extends MetricReader {
  onShutdown = (): Promise<void> => Promise.resolve()
  onForceFlush = (): Promise<void> => Promise.resolve()
}

async function shop(group: TestEnsemble, keyCount: number): Promise<App> {
  const app = await join(group.peer(1), '/eu/shop', { clock: group.clock })
  const codes = app.map('login/codes')
  await Promise.all(Array.from({ length: keyCount }, (_, at) => codes.set(`${at}`, at)))
  await app.limiter('search', { limit: 5, perMs: 3_600_000 }).take('ip')
  await app.topic('rooms').publish('hello')
  return app
}

test('the overview has their sizes, and does not read the keys of a large map', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await shop(group, 1_200)
  const session = await app.session()
  const held = await app.acquire('invoice')
  // Not a map, although it is where one would be.
  const other = await join(group.peer(1), '/eu/maps/tiles', { clock: group.clock })
  await other.once('migration', () => 1)
  const found = await overview(session)
  await held.release()

  expect(found.stores).toMatchObject([
    { kind: 'limiter', name: 'search', group: '/eu/shop', keyCount: 1 },
    { kind: 'map', name: 'login/codes', keyCount: 1_200 },
    { kind: 'topic', name: 'rooms', keyCount: undefined },
  ])
  expect(found.stores).toEqual(await app.stores())
  expect(found).toMatchObject({ locks: [{ name: 'invoice' }], jobs: [{ name: 'migration' }] })
  expect(found).toMatchObject({ isComplete: true, unreadable: [], zxid: 0 })
  expect(found.znodeCount).toBeLessThan(40)
})

test('the dashboard gives a count that can include expired keys as an upper bound', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await shop(group, 2)
  await Promise.all(['a', 'b', 'c'].map((key) => app.map('carts').set(key, 1, { ttlMs: 1_000 })))
  await group.advance(2_000)
  const maps = (await app.stores()).filter(({ kind }) => kind === 'map')

  expect(maps.map(({ expiringCount }) => expiringCount)).toEqual([3, 0])
  expect(storeRows(maps).text.match(/(up to )?\d+ keys/g)).toEqual(['up to 3 keys', '2 keys'])
})

test('the sizes are metrics in prom-client and OpenTelemetry', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await shop(group, 2)
  const registry = new Registry()
  register(app, registry)
  const reader = new Reader()
  await instrument(app, { meterProvider: new MeterProvider({ readers: [reader] }) })
  const text = await registry.metrics()
  const [scope] = (await reader.collect()).resourceMetrics.scopeMetrics

  expect(text).toContain('conclave_store_keys{group="/eu/shop",kind="map",name="login/codes"} 2')
  expect(text).toMatch(/conclave_store_size_bytes\{.*kind="topic",name="rooms"\} [1-9]/)
  const keys = scope?.metrics.find(({ descriptor }) => descriptor.name === 'conclave.store.keys')
  expect(keys?.dataPoints.map(({ value }) => value)).toEqual([1, 2])
  await app.close()
  expect(await registry.metrics()).not.toContain('login/codes')
})
