/** Maps with `evict: true`. Times are virtual. */
import { join, type MapOptions, type SharedMap } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { chunkSizeOf } from '../../src/table/cursor.ts'

async function cacheOf<T>(group: TestEnsemble, options: MapOptions, id = 1): Promise<SharedMap<T>> {
  const app = await join(group.peer(id), '/shop', { clock: group.clock })
  return app.map<T>('m', { ...options, evict: true })
}

async function keysOf(map: SharedMap): Promise<string[]> {
  const keys: string[] = []
  for await (const [key] of map.entries({ read: 'linearizable' })) keys.push(key)
  return keys.sort()
}

function setAll(map: SharedMap, prefix: string, count: number): Promise<unknown> {
  return Promise.all(Array.from({ length: count }, (_, at) => map.set(`${prefix}${at}`, at)))
}

test('a full map drops the key that expires soonest, or else the one written longest ago', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = await cacheOf(group, { maxKeys: 4 })
  await map.set('old', 1)
  await map.set('renewed', 1)
  await map.set('late', 1, { ttlMs: 90_000 })
  await map.set('soon', 1, { ttlMs: 60_000 })
  const dropped: string[] = []
  for (const key of ['a', 'b', 'c', 'd']) {
    const before = await keysOf(map)
    await map.set(key, 1)
    await map.set('renewed', key)
    const after = await keysOf(map)
    dropped.push(...before.filter((one) => !after.includes(one)))
  }

  expect(dropped).toEqual(['soon', 'late', 'old', 'a'])
})

test('a key that another process has written since the sample stays', async () => {
  await using group = await ensemble({ peers: 1 })
  const [map, other] = [
    await cacheOf(group, { maxKeys: 10 }),
    await cacheOf(group, { maxKeys: 10 }),
  ]
  for (let at = 0; at <= 10; at += 1) await map.set(`k${at}`, at)
  await other.set('k1', 'again')
  await map.set('k11', 11)

  expect(await Promise.all(['k0', 'k1', 'k2'].map((key) => map.has(key)))).toEqual([
    false,
    true,
    false,
  ])
})

test('more writes at once than the map holds all succeed, and the last ones stay', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = await cacheOf(group, { maxKeys: 3 })
  await setAll(map, 'k', 9)

  expect(await keysOf(map)).toEqual(['k6', 'k7', 'k8'])
})

test('large values are sampled a few at a time', () => {
  const sizes = [0, 100, 10_000, 400_000].map((bytes) => ({
    keyCount: 300,
    bytes: 300 * bytes,
    expiringCount: 0,
  }))

  expect(sizes.map(chunkSizeOf)).toEqual([256, 256, 104, 8])
})

test('a large value drops many small ones, and one above maxBytes drops none', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = await cacheOf(group, { maxBytes: 5_000 })
  await setAll(map, 'k', 300)
  await expect(map.set('huge', 'x'.repeat(5_000))).rejects.toThrow('may have 5000 (maxBytes)')
  expect(await keysOf(map)).toHaveLength(300)
  await map.set('large', 'x'.repeat(4_980))

  expect(await keysOf(map)).toEqual(['large'])
})

test('an update that needs room sees its own value, although that is the oldest', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = await cacheOf<string>(group, { maxBytes: 100 })
  await map.set('a', 'a'.repeat(30))
  await map.set('b', 'b'.repeat(30))
  const double = (old = 'dropped'): string => old + old

  expect(await Promise.all([map.update('a', double), map.update('b', double)])).toEqual([
    'a'.repeat(60),
    'droppeddropped',
  ])
  expect(await map.get('a')).toHaveLength(60)
})

test('a map larger than a sample keeps its size and its newest keys', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = await cacheOf(group, { maxKeys: 400 })
  await setAll(map, 'old', 400)
  await setAll(map, 'new', 150)
  const keys = await keysOf(map)

  expect(keys).toHaveLength(400)
  expect(keys.filter((key) => key.startsWith('new'))).toHaveLength(150)
})

test('a lower limit takes effect with the next new key', async () => {
  await using group = await ensemble({ peers: 1 })
  await setAll(await cacheOf(group, {}), 'k', 20)
  const map = await cacheOf(group, { maxKeys: 1 })
  await map.set('only', 1)

  expect(await keysOf(map)).toEqual(['only'])
})

test('a map whose size is wrong still takes a write, and a bad option is refused', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const map = app.map('m', { maxKeys: 2, evict: true })
  await setAll(map, 'k', 2)
  await (await app.session()).delete('/shop/maps/m/keys', { recursive: true })
  await map.set('next', 1)

  expect(await keysOf(map)).toEqual(['next'])
  expect(() => app.map('m', { evict: 'lru' as never })).toThrow('expected true or false')
})

test('a small map of large values evicts in the exact order of the writes', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = await cacheOf(group, { maxKeys: 40 })
  const keys = Array.from({ length: 60 }, (_, at) => `k${at}`)
  for (const key of keys) await map.set(key, new Uint8Array(130_000))

  expect(await keysOf(map)).toEqual(keys.slice(20))
})

test('a full map of large values finds its only expired key', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const map = app.map('m', { maxKeys: 130 })
  for (let at = 1; at < 130; at += 1) await map.set(`k${at}`, new Uint8Array(130_000))

  for (let at = 0; at < 8; at += 1) {
    await expect(map.set(`brief${at}`, at, { ttlMs: 100 })).resolves.toBeUndefined()
    await group.clock.sleep(500)
  }
})

test('a new process clears large values, and reads only a few of them', async () => {
  await using group = await ensemble({ peers: 1 })
  const [map, other] = [await cacheOf(group, {}), await cacheOf(group, {})]
  for (let at = 0; at < 40; at += 1) await map.set(`k${at}`, new Uint8Array(130_000))
  const session = await group.peer(1).session()
  await other.clear()

  // The version of a writer's receipt counts its batches. The leader runs the second one.
  const writers = '/shop/maps/m/writers'
  const receipts = (await session.children(writers)).map((id) => session.get(`${writers}/${id}`))
  expect(new Set((await Promise.all(receipts)).map(({ stat }) => stat.version))).toEqual(
    new Set([40, 2]),
  )
  expect(await keysOf(map)).toEqual([])
})
