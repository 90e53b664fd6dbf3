/** The examples for better-auth and rate-limiter-flexible, with those libraries on two replicas. */
import { betterAuth } from 'better-auth'
import { memoryAdapter } from 'better-auth/adapters/memory'
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { expect, test } from 'vitest'
import { authStorage } from '../../../examples/libraries/better-auth.ts'
import { RateLimiterConclave } from '../../../examples/libraries/rate-limiter-flexible.ts'

function onTwo<T>(group: TestEnsemble, make: (app: App) => T): Promise<[T, T]> {
  const on = (id: number) => join(group.peer(id), '/shop', { clock: group.clock }).then(make)
  return Promise.all([on(1), on(2)])
}

test('better-auth shares its sessions and its rate limits', async () => {
  await using group = await ensemble({ peers: 2, realTime: true })
  const database = memoryAdapter({ user: [], account: [] })
  const [one, other] = await onTwo(group, (app) => {
    const auth = betterAuth({
      database,
      baseURL: 'http://127.0.0.1',
      secret: 'a secret of at least thirty-two characters',
      telemetry: { enabled: false },
      emailAndPassword: { enabled: true },
      secondaryStorage: authStorage(app),
      rateLimit: { enabled: true, storage: 'secondary-storage', window: 600, max: 3 },
    })
    return (path: string, cookie = '', body?: object): Promise<Response> => {
      const headers = {
        cookie,
        origin: 'http://127.0.0.1',
        'content-type': 'application/json',
        'x-forwarded-for': '192.0.2.1',
      }
      const init = body ? { method: 'POST', body: JSON.stringify(body) } : {}
      return auth.handler(new Request(`http://127.0.0.1/api/auth${path}`, { headers, ...init }))
    }
  })
  const ada = { name: 'Ada', email: 'ada@example.com', password: 'only-a-test' }
  const cookie = (await one('/sign-up/email', '', ada)).headers.getSetCookie()[0]?.split(';')[0]
  expect(await (await other('/get-session', cookie)).json()).toMatchObject({
    user: { name: 'Ada' },
  })
  await other('/sign-out', cookie, {})
  expect(await (await one('/get-session', cookie)).json()).toBeNull()

  expect([(await other('/get-session')).status, (await one('/get-session')).status]).toEqual([
    200, 429,
  ])
})

test('rate-limiter-flexible counts in a fixed window, which its calls do not renew', async () => {
  await using group = await ensemble({ peers: 2 })
  const [one, other] = await onTwo(
    group,
    (app) => new RateLimiterConclave({ storeClient: app.map('limits'), points: 2, duration: 10 }),
  )
  expect(await one.consume('ada')).toMatchObject({ remainingPoints: 1, isFirstInDuration: true })
  await group.advance(6_000)
  expect((await other.consume('ada')).msBeforeNext).toBeLessThanOrEqual(4_000)
  await expect(one.consume('ada')).rejects.toMatchObject({ consumedPoints: 3 })
  await group.advance(5_000)
  expect(await other.consume('ada')).toMatchObject({ consumedPoints: 1 })

  await one.block('ada', 0)
  expect(await other.get('ada')).toMatchObject({ remainingPoints: 0, msBeforeNext: -1 })
  expect([await other.delete('ada'), await one.get('ada')]).toEqual([true, null])
})

test("better-auth's requests are still counted when the map of its sessions is full", async () => {
  await using group = await ensemble({ peers: 2 })
  const [storage] = await onTwo(group, (app) => authStorage(app, 'auth', { maxKeys: 1 }))
  await storage.set('token', 'Ada', 60)

  await expect(storage.set('other', 'Bob', 60)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  expect([await storage.increment('192.0.2.1', 10), await storage.get('token')]).toEqual([1, 'Ada'])
})

test('rate-limiter-flexible takes numbers as text, and long keys', async () => {
  await using group = await ensemble({ peers: 2 })
  const [one, other] = await onTwo(
    group,
    (app) => new RateLimiterConclave({ storeClient: app.map('limits'), points: 5, duration: 10 }),
  )
  const token = 'a'.repeat(5_000)
  await one.set('ada', '3' as never, 10)

  expect(await other.consume('ada')).toMatchObject({ consumedPoints: 4 })
  expect(await one.consume(token, '2' as never)).toMatchObject({ isFirstInDuration: true })
  expect([(await other.get(token))?.consumedPoints, await one.delete(token)]).toEqual([2, true])
})
