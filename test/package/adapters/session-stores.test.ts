/** The stores for sessions, called as their frameworks call them. Times are virtual. */
import { promisify } from 'node:util'
import { join, type App } from 'conclave/recipes'
import {
  expressSessionStore,
  fastifySessionStore,
  type ExpressSessionStore,
  type SessionStoreOptions,
} from 'conclave/stores'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import session from 'express-session'
import { expect, test } from 'vitest'
import { storedText } from '../../support/stored-text.ts'

interface Data {
  cookie: { originalMaxAge?: number }
  user?: string
}

const ada = { cookie: {}, user: 'ada' }

function appOf(group: TestEnsemble): Promise<App> {
  return join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
}

function storeOf(app: App, options?: SessionStoreOptions): ExpressSessionStore<Data> {
  return expressSessionStore(session, app, 'sessions', options) as ExpressSessionStore<Data> &
    session.Store
}

test('without a callback each method returns a promise, and a read follows the writes in flight', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = storeOf(await appOf(group))
  void store.set('an id', ada)

  expect(await Promise.all([store.get('an id'), store.ids(), store.length()])).toEqual([
    ada,
    ['an id'],
    1,
  ])
  void store.destroy('an id')
  expect(await store.get('an id')).toBeNull()
})

test.each(['touch', 'set'] as const)(
  '%s of an unchanged session waits for no commit, unless the session is about to expire',
  async (method) => {
    await using group = await ensemble({ peers: 1 })
    const app = await appOf(group)
    const store = storeOf(app, { ttlMs: 600_000 })
    const leftMs = async () => (await app.map('sessions').ttl('an id')) ?? 0
    await store.set('an id', ada)
    for (const [idleMs, isAwaited] of [
      [300_000, false],
      [570_000, true],
    ] as const) {
      await group.advance(idleMs)
      await store[method]('an id', (await store.get('an id'))!)
      expect((await leftMs()) > 590_000).toBe(isAwaited)
      await group.advance(1_000)
      expect(await leftMs()).toBeGreaterThan(590_000)
    }
  },
)

test('the methods for @fastify/session also return a promise without a callback', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = fastifySessionStore(await appOf(group), 'sessions') as unknown as Record<
    'get' | 'set' | 'compareAndSet',
    (...args: unknown[]) => Promise<unknown>
  >
  await store.set('an id', { cookie: {} })
  await store.compareAndSet('an id', 'an id', ada)

  expect(await store.get('an id')).toEqual(ada)
  await expect(store.compareAndSet('gone', 'gone', ada)).rejects.toHaveProperty('code', 'ENOENT')
})

test('a session that expires during its request is saved until it is swept, and never after a logout', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = storeOf(await appOf(group), { ttlMs: 1_000 })
  const load = async (id: string) => (await store.set(id, { ...ada }).then(() => store.get(id)))!
  const [kept, ended, swept] = [await load('kept'), await load('ended'), await load('swept')]
  await store.destroy('ended')
  await store.set('ended', ended)
  await group.advance(1_500)
  await store.set('kept', kept)

  await expect(store.set('ended', ended)).rejects.toThrow('expired during its request')
  expect(await store.ids()).toEqual(['kept'])
  await group.advance(25_000)
  await expect(store.set('swept', swept)).rejects.toThrow('expired during its request')
})

test('touches in quick succession write once, and the session does not end early', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  const [store, own] = [storeOf(app, { ttlMs: 8_000 }), await app.session()]
  await store.set('id', { ...ada })
  await group.advance(1_000)
  const before = await own.sync()
  for (let count = 0; count < 10; count += 1)
    await group.advance(3).then(() => store.touch('id', ada))

  expect((await own.sync()) - before).toBe(1)
  await group.advance(7_995)
  expect(await store.get('id')).toEqual(ada)
  await storeOf(app, { disableTouch: true }).touch('id', ada)
  await group.advance(100)
  expect(await store.get('id')).toBeNull()
})

test('a touch stores the cookie that its request has changed, and keeps the one that another has', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = storeOf(await appOf(group))
  await store.set('id', { cookie: { originalMaxAge: 1_000 } })
  const [poll, login] = [(await store.get('id'))!, (await store.get('id'))!]
  login.cookie.originalMaxAge = 90_000
  await store.touch('id', login)
  await store.touch('id', poll)

  expect(await store.get('id')).toEqual({ cookie: { originalMaxAge: 90_000 } })
})

test('stores with and without hashKeys share sessions, and a digest can only end one', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  const [plain, hashing] = [storeOf(app), storeOf(app, { hashKeys: true })]
  await hashing.set('new-id', { ...ada })
  const [digest = ''] = await hashing.ids()
  await plain.set('old-id', { ...ada })
  await plain.set('new-id', Object.assign((await plain.get('new-id'))!, { user: 'bob' }))

  expect(
    await Promise.all(['old-id', 'new-id', digest].map((id) => hashing.get(id))),
  ).toMatchObject([ada, { user: 'bob' }, null])
  expect(await storedText(app)).not.toContain('new-id')
  for (const id of [digest, 'old-id']) await hashing.destroy(id)
  expect(await plain.length()).toBe(0)
})

test('with hashKeys, the id in the metadata of @fastify/session is not stored either', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  const store = fastifySessionStore(app, 'sessions', { hashKeys: true })
  const of = (generation: string) => ({ __fastifySessionMetadata: { generation } })
  const replace = promisify(store.compareAndSet.bind(store))
  await promisify(store.set.bind(store))('token-1', of('token-1'))
  await replace('token-1', 'token-1', of('token-2'))

  await expect(replace('token-1', 'token-1', of('token-3'))).rejects.toThrow('regenerated')
  expect(await promisify(store.get.bind(store))('token-1')).toEqual(of('token-2'))
  expect(await storedText(app)).not.toContain('token-')
})

test('isSameSession finds a session among all, whether it is stored under its id or its digest', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  const store = storeOf(app, { hashKeys: true })
  await storeOf(app).set('old', { cookie: {}, user: 'old' })
  for (const id of ['laptop', 'phone']) await store.set(id, { cookie: {}, user: id })
  const all = await store.all()

  for (const id of ['old', 'laptop', 'phone'])
    expect(all.filter((one) => store.isSameSession(one.id, id))).toMatchObject([{ user: id }])
})

test('with a ttlMs of Infinity, a session outlasts the default of a day', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  await storeOf(app, { ttlMs: Infinity }).set('an id', ada)

  expect(await app.map('sessions').ttl('an id')).toBeGreaterThan(9_999 * 86_400_000)
})
