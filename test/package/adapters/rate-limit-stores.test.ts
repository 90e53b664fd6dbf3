/** The stores for rate limits, called as their frameworks call them. Times are virtual. */
import { join, type App } from 'conclave/recipes'
import { expressRateLimitStore, fastifyRateLimitStore, nestThrottlerStorage } from 'conclave/stores'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { describe, expect, test } from 'vitest'
import { storedText } from '../../support/stored-text.ts'

function appOf(group: TestEnsemble): Promise<App> {
  return join(group.peer(1), '/shop', { clock: group.clock })
}

/** Returns a function that counts a request, and answers with the count and the seconds that are left. */
async function fastifyAt(group: TestEnsemble, exact: boolean, options: object, ...rate: number[]) {
  const store = new (fastifyRateLimitStore(await appOf(group), 'api', { exact }))(options)
  return () =>
    new Promise((resolve, reject) => {
      store.incr(
        'k',
        (error, count) =>
          error ? reject(error) : resolve([count?.current, Math.round(Number(count?.ttl) / 1_000)]),
        ...rate,
      )
    }).finally(() => group.advance(50))
}

describe.each([true, false])('exact: %s', (exact) => {
  const expressAt = async (group: TestEnsemble, limit: unknown, hashKeys = false) => {
    const store = expressRateLimitStore(await appOf(group), 'api', { exact, hashKeys })
    store.init({ limit, windowMs: 4_000 })
    return store
  }

  test.each([0, () => 2])(
    'with the limit %s every hit counts, and the window ends at once',
    async (limit) => {
      await using group = await ensemble({ peers: 1 })
      const stores = [await expressAt(group, limit), await expressAt(group, limit)]
      const counts: number[] = []
      for (let at = 0; at < 7; at += 1) {
        counts.push((await stores[at % 2]!.increment('k')).totalHits)
        await group.advance(900)
      }
      expect(counts).toEqual([1, 2, 3, 4, 5, 1, 2])

      await stores[0]!.decrement('k')
      await group.advance(100)
      expect(await stores[1]!.get('k')).toMatchObject({ totalHits: 1 })
      await stores[1]!.resetKey('k')
      await group.advance(100)
      expect(await stores[0]!.get('k')).toBeUndefined()
    },
  )

  test.each([
    ['continueExceeding', [3, 3, 3, 3]],
    ['exponentialBackoff', [3, 3, 6, 12]],
  ])('%s lengthens the window, also for a new replica', async (option, seconds) => {
    await using group = await ensemble({ peers: 1 })
    const start = () => fastifyAt(group, exact, { [option]: true }, 3_000, 1)
    const first = await start()
    for (const [at, left] of seconds.entries()) {
      expect(await (at % 2 === 0 ? first : await start())()).toEqual([at + 1, left])
      await group.advance(left * 1_000 - 500)
    }
    await group.advance(600)

    expect(await first()).toEqual([1, 3])
  })

  test('hashKeys keeps the counts, and stores no new key', async () => {
    await using group = await ensemble({ peers: 1 })
    await (await expressAt(group, 5)).increment('old-key')
    await group.advance(100)
    await (await expressAt(group, 5, true)).increment('api-token')
    await group.advance(100)
    const store = await expressAt(group, 5, true)

    for (const key of ['old-key', 'api-token'])
      expect((await store.increment(key)).totalHits).toBe(2)
    expect(await storedText(await appOf(group))).not.toContain('api-token')
  })
})

test.each([
  ['8', { ban: null }, [2]],
  ['9', { ban: -1, onExceeded: null }, [2, -1]],
  ['9 with ban', { ban: 2, onExceeded: null }, [2, 2]],
  ['10 with ban', { ban: 2 }, [60_000, 2]],
])('the call of @fastify/rate-limit %s has its window', async (_, options, rate) => {
  await using group = await ensemble({ peers: 1 })
  const hit = await fastifyAt(group, false, { ...options, timeWindow: 60_000 }, ...rate)

  expect([await hit(), await hit(), await hit()]).toEqual([1, 2, 3].map((count) => [count, 60]))
})

test('a hit that can be refunded has its own reset time', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = expressRateLimitStore(await appOf(group), 'api')
  const options = { limit: 5, windowMs: 5_000, skipSuccessfulRequests: true }
  store.init(options)
  await store.increment('k')
  await group.advance(4_900)
  const beforeMs = Date.now()

  expect((await store.increment('k')).resetTime.getTime()).toBeGreaterThanOrEqual(beforeMs + 5_000)
})

test('after a block, a client gets its whole limit while the replicas still share its room', async () => {
  await using group = await ensemble({ peers: 1 })
  const all = await Promise.all(
    [1, 2, 3].map(async () => nestThrottlerStorage(await appOf(group), 'api')),
  )
  const isAllowed = async (at: number) =>
    !(await all[at % 3]!.increment('k', 10_000, 30, 10_000, 'default')).isBlocked
  for (let at = 0; at < 60; at += 1) await isAllowed(at).then(() => group.advance(2))
  await group.advance(10_000)

  const page = await Promise.all(Array.from({ length: 20 }, () => isAllowed(0)))
  expect(page).not.toContain(false)
})

test('a refund without a quorum is reported, and does not reject: express-rate-limit 7 would not catch that', async () => {
  await using group = await ensemble()
  const errors: unknown[] = []
  const onError = (error: unknown, work: string): number => errors.push([work, error])
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError })
  const store = expressRateLimitStore(app, 'login', { exact: true })
  store.init({ limit: 5, windowMs: 60_000 })
  await store.increment('k')
  group.partition([1])
  await store.decrement('k')

  expect(errors).toMatchObject([['limiter login', { code: 'TIMEOUT' }]])
})

test('a full exact store counts further keys as the default store does, and evicts nothing', async () => {
  await using group = await ensemble({ peers: 1 })
  const errors: unknown[] = []
  const onError = (error: unknown) => errors.push(error)
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError })
  const store = expressRateLimitStore(app, 'logins', { exact: true, maxKeys: 2 })
  store.init({ limit: 2, windowMs: 60_000 })
  const hitsOf = async (key: string) => (await store.increment(key)).totalHits
  const hits: number[] = []
  for (const key of ['a', 'b', 'ada', 'ada', 'a']) hits.push(await hitsOf(key))
  await store.resetKey('b')
  hits.push(await hitsOf('ada'))
  await store.resetKey('ada')
  hits.push(await hitsOf('ada'))

  expect(hits).toEqual([1, 1, 1, 2, 2, 3, 1])
  expect(errors).toMatchObject([{ code: 'LIMIT_EXCEEDED' }])
})

test('without a relay, a store must be exact, and rejects the keys beyond maxKeys', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(() => group.peer(1).session(), '/shop', { clock: group.clock })
  expect(() => expressRateLimitStore(app, 'api')).toThrow('pass exact: true')
  const store = expressRateLimitStore(app, 'api', { exact: true, maxKeys: 1 })
  store.init({ limit: 2, windowMs: 60_000 })
  await store.increment('ada')

  await expect(store.increment('alan')).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
})

test.each([5, () => 5])(
  'simultaneous requests at two replicas stop at the limit %s',
  async (limit) => {
    await using group = await ensemble({ peers: 1 })
    const stores = [await appOf(group), await appOf(group)].map((app) =>
      expressRateLimitStore(app, 'api'),
    )
    for (const store of stores) store.init({ limit, windowMs: 60_000 })
    const counts = await Promise.all(
      Array.from({ length: 20 }, (_, at) => stores[at % 2]!.increment('k')),
    )

    expect(counts.filter(({ totalHits }) => totalHits <= 5)).toHaveLength(5)
  },
)
