/** Maps, as applications use them. Times are virtual. */
import { join, type App, type SharedMap } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test, vi } from 'vitest'

/** Returns an app at each peer. Their clocks are wrong by hours. */
function appsOf(group: TestEnsemble): Promise<App[]> {
  return Promise.all(
    group.peers.map((peer, at) => {
      const clock = { ...group.clock, now: () => group.clock.now() + (at - 1) * 7_200_000 }
      return join(peer, '/shop', { clock })
    }),
  )
}

async function entriesOf<T>(map: SharedMap<T>): Promise<Map<string, T>> {
  const found = new Map<string, T>()
  for await (const [key, value] of map.entries({ read: 'linearizable' })) found.set(key, value)
  return found
}

const linearizable = { read: 'linearizable' } as const

test('any string is a key, and a value comes back as it was written', async () => {
  await using group = await ensemble()
  const [one, other] = (await appsOf(group)).map((app) => app.map('things'))
  const keys = ['', '.', '..', 'a/b', '#x', '\0', '\ud800', '\udc00', '😀', 'k'.repeat(4_096), 'a']
  const value = { at: new Date(5), bytes: Buffer.of(0, 255), list: [null, 1.5, 2n ** 60n] }
  await Promise.all(keys.map((key) => one!.set(key, { ...value, key })))

  expect(await one!.get('a/b')).toEqual({ ...value, key: 'a/b' })
  expect([...(await entriesOf(other!)).keys()].sort()).toEqual(keys.toSorted())
  expect([await other!.delete(''), await other!.delete('')]).toEqual([true, false])
  await other!.clear()
  expect(await entriesOf(one!)).toEqual(new Map())
})

test('the calls of one process for a key take effect in their order, in one write', async () => {
  await using group = await ensemble()
  const [app] = await appsOf(group)
  const map = app!.map<number>('m')
  await map.set('k', 0)
  const session = await app!.session()
  const before = await session.sync()
  const results = await Promise.all([
    map.add('k', 1),
    map.delete('k'),
    map.add('k', 2),
    map.update('k', (old = 0) => old * 10),
    map.set('other', 1),
  ])

  expect(results).toEqual([false, true, true, 20, undefined])
  expect((await session.sync()) - before).toBe(1)
})

test('a key expires by the clock of the leader, before it is swept', async () => {
  await using group = await ensemble()
  const maps = (await appsOf(group)).map((app) => app.map<string>('codes', { ttlMs: 1_000 }))
  await maps[0]!.set('k', 'code')
  await group.advance(800)
  await maps[1]!.update('k', () => 'same expiry')
  for (const map of maps) expect(await map.get('k', linearizable)).toBe('same expiry')
  await group.advance(200)

  for (const map of maps) expect(await map.has('k')).toBe(false)
  expect(await entriesOf(maps[2]!)).toEqual(new Map())
  const winners = await Promise.all(maps.map((map) => map.add('k', 'again')))
  expect(winners.filter(Boolean)).toHaveLength(1)
})

test('the processes that remain sweep the keys and the receipt of one that has left', async () => {
  await using group = await ensemble()
  const [gone, app] = await appsOf(group)
  const keys = Array.from({ length: 600 }, (_, at) => `k${at}`)
  await Promise.all(keys.map((key) => gone!.map('m').set(key, 1, { ttlMs: 700_000 })))
  await gone!.map('m').set('lasting', 1)
  await gone!.close()
  await app!.map('m').get('lasting', linearizable)
  await group.advance(1_500_000)
  const session = await app!.session()
  const buckets = await session.children('/shop/maps/m/keys')

  expect(await session.countDescendants('/shop/maps/m/keys')).toBe(buckets.length + 1)
  expect(await session.children('/shop/maps/m/writers')).toHaveLength(1)
  await expect(app!.map('m', { maxKeys: 1 }).set('second', 1)).rejects.toThrow('1 keys (maxKeys)')
  await app!.map('m', { maxKeys: 2 }).set('second', 1)
})

test('a full map refuses what makes it larger, and has room again when keys expire', async () => {
  await using group = await ensemble()
  const maps = (await appsOf(group)).map((app) => app.map('m', { maxKeys: 2, maxBytes: 100 }))
  await maps[0]!.set('a', 1, { ttlMs: 500 })
  await maps[1]!.set('b', 1)
  await maps[2]!.get('b', linearizable)

  await expect(maps[2]!.set('c', 1)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  await expect(maps[2]!.set('b', 'x'.repeat(100))).rejects.toThrow('100 bytes (maxBytes)')
  await maps[2]!.set('b', 2)
  await group.advance(500)
  await maps[2]!.set('c', 1)
})

test('more large values than fit into a frame are written in several parts', async () => {
  await using group = await ensemble()
  const map = (await appsOf(group))[0]!.map<Uint8Array>('m')
  const keys = Array.from({ length: 10 }, (_, at) => `k${at}`)
  await Promise.all(keys.map((key) => map.set(key, new Uint8Array(500_000))))

  expect((await entriesOf(map)).size).toBe(10)
})

test('a burst that rewrites some large values writes only the last value of each', async () => {
  await using group = await ensemble()
  const [app] = await appsOf(group)
  const map = app!.map<Uint8Array>('m')
  const write = (at: number) => map.set(`k${at % 20}`, new Uint8Array(100_000).fill(at))
  for (let at = 0; at < 20; at += 1) await write(at)
  const session = await app!.session()
  const before = await session.sync()

  await Promise.all(Array.from({ length: 200 }, (_, at) => write(at)))

  // Three of these values fill a transaction.
  expect((await session.sync()) - before).toBeLessThan(10)
  expect((await map.get('k7'))?.[0]).toBe(187)
})

test.each([
  ['small values beside large ones takes one commit', 'n', 1],
  ['large values writes each once', 'k', 10],
])('a burst of updates of %s', async (_, prefix, commitCount) => {
  await using group = await ensemble()
  const [app] = await appsOf(group)
  const map = app!.map<{ count: number; page?: Uint8Array }>('m')
  for (let at = 0; at < 30; at += 1)
    await map.set(`k${at}`, { count: 0, page: new Uint8Array(100_000) })
  // The writer caches the map's size, and reads it again with this write.
  await group.advance(100)
  await map.set('other', { count: 0 })
  const session = await app!.session()
  const before = await session.sync()

  await Promise.all(
    Array.from({ length: 300 }, (_one, at) =>
      map.update(`${prefix}${at % 30}`, (old) => ({ ...old, count: (old?.count ?? 0) + 1 })),
    ),
  )

  expect((await session.sync()) - before).toBe(commitCount)
  expect((await map.get(`${prefix}7`))?.count).toBe(10)
})

test('processes that update one key without pause lose nothing, and none waits long', async () => {
  await using group = await ensemble()
  const maps = (await appsOf(group)).map((app) => app.map<number>('m'))
  const untilMs = group.nowMs + 150
  const counts = await Promise.all(
    maps.map(async (map) => {
      let count = 0
      for (; group.nowMs < untilMs; count += 1) {
        const beganMs = group.nowMs
        await map.update('n', (old = 0) => old + 1)
        expect(group.nowMs - beganMs).toBeLessThan(40)
      }
      return count
    }),
  )
  const sum = counts.reduce((a, b) => a + b)

  expect(await maps[0]!.get('n', linearizable)).toBe(sum)
  for (const count of counts) expect(count).toBeGreaterThan(sum / 8)
})

test('an update sees that its key was deleted and added again meanwhile', async () => {
  await using group = await ensemble()
  const other = (await appsOf(group))[0]!.map<string>('m')
  const session = await group.peer(2).session()
  const map = (
    await join(() => Promise.resolve(session), '/shop', { clock: group.clock })
  ).map<string>('m')
  await map.set('k', 'first')
  const txn = session.txn()
  const commit = txn.commit.bind(txn)
  txn.commit = async (call) => {
    await other.delete('k')
    await other.add('k', 'second')
    return commit(call)
  }
  vi.spyOn(session, 'txn').mockReturnValueOnce(txn)

  expect(await map.update('k', (old = '') => `${old}!`)).toBe('second!')
})

// The leader runs a delete, and a take reads first.
test.each([
  ['delete', true],
  ['take', 1],
] as const)(
  '%s at a peer that lags removes what another process has just set',
  async (verb, result) => {
    await using group = await ensemble()
    const maps = (await appsOf(group)).map((app) => app.map('m'))
    const at = group.peers.findIndex(({ role }) => role === 'follower')
    const [lagging, other] = [maps[at]!, maps[(at + 1) % 3]!]
    await lagging.set('warm', 1)
    group.partition([group.peers[at]!.id])
    await other.set('k', 1)
    const deleted = lagging[verb]('k', { timeoutMs: 30_000 })
    await group.advance(10)
    group.heal()

    expect(await deleted).toBe(result)
  },
)

test('bad input is refused at the call, and harms no other call', async () => {
  await using group = await ensemble()
  const [app] = await appsOf(group)
  const map = app!.map('m')
  const circle: unknown[] = []
  circle.push(circle)
  const refusals: [Promise<unknown>, string][] = [
    [map.get(7 as never), 'expected a string'],
    [map.set('k'.repeat(4_097), 1), 'the limit is 4096'],
    [map.set('k', undefined), 'delete the key instead'],
    [map.set('k', { run: () => 1 }), 'its field run is a function'],
    [map.set('k', new Set()), 'the class Set'],
    [map.set('k', circle), 'circular'],
    [map.set('k', new Uint8Array(600_000)), 'the limit is 524288'],
    [map.set('k', 1, { ttlMs: 0 }), 'option ttlMs is 0'],
    [
      map.set('k', 1, { ttlMs: Temporal.Duration.from('PT1H') as never }),
      'is a Temporal.Duration:',
    ],
    [map.set('k', 1, { ttl: 5 } as never), 'known are ttlMs'],
    [map.get('k', { read: 'fresh' as never }), 'option read'],
    [map.update('k', () => Promise.resolve(1)), 'make it synchronous'],
    [map.update('k', () => JSON.parse('{') as unknown), 'JSON'],
    [map.set('k', 1, { signal: AbortSignal.abort() }), 'its signal aborted'],
  ]
  const added = map.add('k', 'good')
  await Promise.all(refusals.map(([call, text]) => expect(call).rejects.toThrow(text)))

  expect(await added).toBe(true)
  expect(() => app!.map('m', { maxKeys: 2e6 })).toThrow('from 1 to 1000000')
})

test('without a quorum calls fail with that reason, and one that was not sent has no effect', async () => {
  await using group = await ensemble()
  const [app] = await appsOf(group)
  const map = app!.map('m')
  await map.set('first', 0)
  group.partition([group.peers[0]!.id])
  const beganMs = group.nowMs
  const timeout = { code: 'TIMEOUT', waitedFor: 'quorum' }
  const sent = expect(map.set('sent', 1)).rejects.toMatchObject({ ...timeout, outcome: 'unknown' })
  await group.advance(10)
  await Promise.all([
    sent,
    expect(map.set('held', 1)).rejects.toMatchObject({ ...timeout, outcome: 'not-applied' }),
    expect(map.get('first', linearizable)).rejects.toThrow('the ensemble has no quorum'),
    expect(map.get('first', { timeoutMs: 50 })).rejects.toThrow('within 50 ms'),
  ])
  expect(group.nowMs - beganMs).toBeLessThan(5_000)
  await expect(app!.stores({ timeoutMs: 50 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  group.heal()
  await map.set('later', 1, { timeoutMs: 60_000 })

  expect(await map.has('held')).toBe(false)
})

test('a function that close() waits for can still write, and later calls are refused', async () => {
  await using group = await ensemble()
  const [app, other] = await appsOf(group)
  const map = app!.map('m')
  let closed = Promise.resolve()
  await app!.lock('l', async () => {
    closed = app!.close()
    await map.set('last', 'word')
  })
  await closed

  expect(await other!.map('m').get('last', linearizable)).toBe('word')
  await expect(map.get('last')).rejects.toMatchObject({ code: 'SESSION_CLOSED' })
  await expect(map.set('last', 1)).rejects.toMatchObject({ code: 'SESSION_CLOSED' })
})

test('close() lets earlier writes end, and gives up on them without a quorum', async () => {
  await using group = await ensemble()
  const [app, other] = await appsOf(group)
  const keys = Array.from({ length: 600 }, (_, at) => `k${at}`)
  await Promise.all([...keys.map((key) => app!.map('m').set(key, 1)), app!.close()])
  expect((await entriesOf(other!.map('m'))).size).toBe(keys.length)

  // Its close() reports the missing quorum.
  const lonely = await join(group.peer(3), '/shop', { clock: group.clock, onError: vi.fn() })
  await lonely.map('m').set('first', 1)
  group.partition([3])
  const sent = lonely.map('m').set('last', 1, { timeoutMs: Infinity })
  await Promise.all([
    expect(sent).rejects.toMatchObject({ code: 'SESSION_CLOSED', outcome: 'unknown' }),
    lonely.close(),
  ])
})

test('calls fail fast during a known outage, and wait again after it', async () => {
  await using group = await ensemble()
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  const [map, limiter] = [app.map('a'), app.limiter('a', { limit: 100, perMs: 1_000 })]
  const failsAfterMs = async (call: Promise<unknown>): Promise<number> => {
    const beganMs = group.clock.now()
    await expect(call).rejects.toMatchObject({ code: 'TIMEOUT', waitedFor: 'quorum' })
    return Math.round(group.clock.now() - beganMs)
  }
  for (let outage = 0; outage < 2; outage += 1) {
    await map.get('key', { timeoutMs: 30_000 })
    group.partition([1])
    await group.advance(12_000)

    expect(await failsAfterMs(map.get('key'))).toBeGreaterThanOrEqual(4_000)
    expect(await failsAfterMs(map.set('key', 1))).toBe(50)
    expect(await failsAfterMs(limiter.take('key'))).toBe(50)
    expect(await failsAfterMs(limiter.wait('key'))).toBeGreaterThanOrEqual(4_000)
    expect(await failsAfterMs(map.get('key', { timeoutMs: 700 }))).toBe(700)
    group.heal()
    await app.ready()
  }
})

test('a ttlMs of Infinity overrides the default of the map, and the expiry of the key', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const [map, never] = [app.map('m', { ttlMs: 1_000 }), { ttlMs: Infinity }]
  await map.set('updated', 1)
  await map.update('updated', () => 2, never)
  await map.set('set', 1, never)
  await map.add('added', 1, never)
  await app.map('m', never).set('by default', 1)
  await map.set('expired', 1)
  const session = await app.session()
  await session.create('/znode', '', { mode: never })
  await group.advance(2_000)

  const left = await Promise.all((await map.keys()).map((key) => map.ttl(key)))
  expect(left).toEqual([Infinity, Infinity, Infinity, Infinity])
  expect(await session.exists('/znode')).toBeDefined()
})

test('increments of all processes count once each, and only the first sets the expiry', async () => {
  await using group = await ensemble()
  const maps = (await appsOf(group)).map((app) => app.map<number>('hits'))
  const incrementAll = (): Promise<number[]> =>
    Promise.all([...maps, ...maps].map((map) => map.increment('ada', 2, { ttlMs: 10_000 })))
  expect((await incrementAll()).sort((a, b) => a - b)).toEqual([2, 4, 6, 8, 10, 12])
  await group.advance(6_000)
  expect(Math.max(...(await incrementAll()))).toBe(24)
  await group.advance(5_000)

  expect(await maps[0]!.increment('ada')).toBe(1)
  expect(await maps[0]!.increment('ada', -3, { ttlMs: 10_000 })).toBe(-2)
  expect(await maps[0]!.ttl('ada')).toBe(Infinity)
})

test('an increment refuses an amount or a value that is no number', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = (await appsOf(group))[0]!.map('hits')
  await map.set('text', '7')

  await expect(map.increment('text')).rejects.toThrow('store a number under this key')
  for (const by of [NaN, '1', { ttlMs: 1 }])
    await expect(map.increment('ada', by as number)).rejects.toThrow('expected a finite number')
  expect(await map.keys()).toEqual(['text'])
})

test('a slip in the options of clear, or in an update, deletes nothing', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const carts = app.map<string[]>('carts')
  await carts.set('ada', ['book'])
  const unknown = [{ startsWith: 'bob' }, { startsWith: undefined }]
  for (const options of [...unknown, { prefix: '' }, { prefix: undefined }, /bob/]) {
    await expect(carts.clear(options as never)).rejects.toMatchObject({ code: 'BAD_OPTION' })
  }
  const withoutReturn = carts.update('ada', (cart) => void cart?.push('pen'))

  await expect(withoutReturn).rejects.toThrow('has changed its argument')
  expect(await carts.get('ada')).toEqual(['book'])
  await carts.update('ada', (cart) => (cart?.length === 1 ? undefined : cart))
  expect(await carts.keys({ prefix: undefined })).toEqual([])
})

test.each([1, -1])('increment by %i refuses a sum that is not exact', async (by) => {
  await using group = await ensemble({ peers: 1 })
  const map = (await join(group.peer(1), '/shop', { clock: group.clock })).map('numbers')
  await map.set('n', by * (Number.MAX_SAFE_INTEGER - 1))
  await map.increment('n', by)

  await expect(map.increment('n', by)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  expect(await map.get('n')).toBe(by * Number.MAX_SAFE_INTEGER)
})
