/** Keys by prefix, `take`, `ttl`, and reads behind writes that nobody awaits. Times are virtual. */
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test, vi } from 'vitest'
import { memberOf } from '../members-of.ts'

const linearizable = { read: 'linearizable' } as const

test('a prefix selects plain keys and keys under digests, and is no pattern', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = (await memberOf(group)).app.map('things')
  const keys = ['', '#', 'a', 'a*', 'a/1', 'a:1', `a:${'x'.repeat(99)}`, 'b/a', 'ba', '😀']
  for (const prefix of ['', '#', 'a', 'a*', 'a/', 'a:', 'c', '\ud83d']) {
    await Promise.all(keys.map((key) => map.set(key, key)))
    const wanted = keys.filter((key) => key.startsWith(prefix))
    const values: unknown[] = []
    for await (const [, value] of map.entries({ prefix })) values.push(value)

    expect([(await map.keys({ prefix })).sort(), values.sort()]).toEqual([wanted, wanted])
    await map.clear(prefix === '' ? {} : { prefix })
    expect((await map.keys()).sort()).toEqual(keys.filter((key) => !wanted.includes(key)))
  }
})

test('clear by prefix reads no other plain key, and refuses a prefix that is no string', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const map = app.map('things')
  await Promise.all(Array.from({ length: 600 }, (_, at) => map.set(`${at % 2}:${at}`, at)))
  const find = vi.spyOn(await app.session(), 'find')
  await map.clear({ prefix: '0:' })
  await expect(map.clear({ prefix: null as never })).rejects.toMatchObject({ code: 'BAD_OPTION' })

  expect(find.mock.calls.filter(([path]) => path.includes('/1:'))).toEqual([])
  expect((await map.keys()).map((key) => key[0]).join('')).toBe('1'.repeat(300))
})

test('keys has no expired key, even after a search for others', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = (await memberOf(group)).app.map('things')
  await Promise.all([
    map.set('a1', 1),
    ...['a2', 'b'].map((key) => map.set(key, 1, { ttlMs: 500 })),
  ])
  await group.advance(1_000)

  expect([await map.keys({ prefix: 'a' }), await map.keys()]).toEqual([['a1'], ['a1']])
})

test('take gives a value to one caller, and an expired one to none', async () => {
  await using group = await ensemble()
  const apps = await Promise.all(
    group.peers.map((peer) => join(peer, '/shop', { clock: group.clock })),
  )
  const takeAll = (key: string) =>
    Promise.all([...apps, ...apps].map((app) => app.map('codes').take(key)))
  await apps[0]!.map('codes').set('old', 1, { ttlMs: 500 })
  await group.advance(501)
  await apps[0]!.map('codes').set('new', 2)

  expect([...(await takeAll('new')), ...(await takeAll('old'))].filter(Boolean)).toEqual([2])
})

test("ttl counts down by the leader's clock", async () => {
  await using group = await ensemble({ peers: 1 })
  const clock = { ...group.clock, now: () => group.clock.now() + 7_200_000 }
  const map = (await memberOf(group, { clock })).app.map('codes')
  await Promise.all([map.set('brief', 1, { ttlMs: 3_000 }), map.set('lasting', 1)])
  await group.advance(1_000)
  expect(await map.ttl('brief')).toBeCloseTo(1_950, -2)
  await group.advance(2_000)

  const times = await Promise.all(['brief', 'lasting', 'absent'].map((key) => map.ttl(key)))
  expect(times).toEqual([undefined, Infinity, undefined])
})

test('a linearizable read follows earlier writes, even if the last one is cancelled', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const map = app.map('streams')
  void app.map('streams').set('state', 1)
  map.set('state', 2, { signal: AbortSignal.abort() }).catch(() => undefined)
  expect(await map.get('state', linearizable)).toBe(1)
  void map.take('state')
  expect(await map.has('state', linearizable)).toBe(false)
  const stopping = new AbortController()
  void map.set('state', 3)
  map.set('state', 4, { signal: stopping.signal }).catch(() => undefined)
  const reading = map.get('state', linearizable)
  stopping.abort()
  expect(await reading).toBe(3)

  void app.map('listed').set('a', 1)
  expect(await app.map('listed').keys()).toEqual(['a'])
  void app.map('cleared').set('a', 1)
  await app.map('cleared').clear()
  expect(await app.map('cleared').keys()).toEqual([])
})

test('a linearizable read from within an update of its key follows that update', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = (await memberOf(group)).app.map('streams')
  let reading: Promise<unknown> | undefined
  await map.update('state', () => {
    reading = map.get('state', linearizable)
    return 1
  })
  expect(await reading).toBe(1)

  const awaiting = map.update('state', () => map.get('state', linearizable))
  await expect(awaiting).rejects.toMatchObject({ code: 'BAD_ARGUMENT' })
})

test('a read behind a write without a quorum keeps its own timeout, and a local one takes what the replica has', async () => {
  await using group = await ensemble()
  const map = (await memberOf(group)).app.map('streams')
  await map.set('state', 1)
  group.partition([1], [2, 3])
  map.set('state', 2, { timeoutMs: Infinity }).catch(() => undefined)

  expect(await map.get('state', { read: 'local' })).toBe(1)
  const limits = { timeoutMs: 100 }
  await expect(map.get('state', limits)).rejects.toMatchObject({ code: 'TIMEOUT' })
  await expect(map.keys(limits)).rejects.toMatchObject({ code: 'TIMEOUT' })
})

test('a linearizable read between two writes of its key sees only the first', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = (await memberOf(group)).app.map('codes')
  const results = await Promise.all([
    map.set('ada', 1, { ttlMs: 60_000 }),
    map.get('ada', linearizable),
    map.ttl('ada', linearizable),
    map.delete('ada'),
    map.has('ada', linearizable),
    map.set('ada', 2),
  ])

  expect(results).toEqual([undefined, 1, expect.closeTo(60_000, -3), true, false, undefined])
  expect(await map.get('ada')).toBe(2)
})

test('a linearizable read neither waits for later writes of other keys, nor lets its key overtake them', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = (await memberOf(group)).app.map('prices')
  let writtenCount = 0
  void map.set('first', 1)
  for (let at = 0; at < 3_000; at += 1) void map.set(`k${at}`, 1).then(() => (writtenCount += 1))
  void map.set('last', 1)
  const reads = ['first', 'last'].map((key) => map.get(key, linearizable).then(() => writtenCount))
  void map.set('last', 2)

  expect(await reads[0]).toBeLessThan(3_000)
  expect(await reads[1]).toBe(3_000)
})

test('a read between two writes without a quorum times out as not applied', async () => {
  await using group = await ensemble()
  const map = (await memberOf(group)).app.map('streams')
  await map.set('state', 1)
  group.partition([1], [2, 3])
  const [, read] = await Promise.allSettled([
    map.set('state', 2),
    map.get('state', { ...linearizable, timeoutMs: 100 }),
    map.delete('state'),
  ])

  expect(read).toMatchObject({ reason: { code: 'TIMEOUT', outcome: 'not-applied' } })
})

test('reads between writes do not count as pending writes', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = (await memberOf(group)).app.map('files')
  const value = 'x'.repeat(500_000)
  const stop = new AbortController()
  const { signal } = stop
  const writes = Array.from({ length: 140 }, () => {
    map.has('a', { ...linearizable, signal }).catch(() => undefined)
    return map.set('a', value, { signal }).catch(String)
  })
  stop.abort()
  const errors = await Promise.all(writes)
  const acceptedCount = errors.findIndex((text) => text?.includes('was refused'))

  expect(errors[acceptedCount]).toContain(`refused: ${acceptedCount} changes`)
})
