/** The session stores with `read: 'local'`. Replica 1 is cut off to make it stale. Times are virtual. */
import fastifyCookie from '@fastify/cookie'
import fastifySession from '@fastify/session'
import { join, type App } from 'conclave/recipes'
import {
  expressSessionStore,
  fastifySessionStore,
  type ExpressSessionStore,
  type SessionStoreOptions,
} from 'conclave/stores'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import session from 'express-session'
import { fastify } from 'fastify'
import { expect, onTestFinished, test, vi } from 'vitest'

interface Data {
  cookie: { originalMaxAge?: number }
  user?: string
  cart?: number
}
type Store = ExpressSessionStore<Data> & session.Store

const ada = { cookie: {}, user: 'ada' }

async function appOf(group: TestEnsemble, id: number): Promise<App> {
  return join(group.peer(id), '/shop', { clock: group.clock, onError: () => undefined })
}

function storeOf(app: App, options?: SessionStoreOptions): Store {
  return expressSessionStore(session, app, 'sessions', { read: 'local', ...options }) as Store
}

/** Returns a store on replica 1 and one on replica 2. Both have read the session `id` of Ada. */
async function storesOf(group: TestEnsemble, options?: SessionStoreOptions) {
  const app = await appOf(group, 1)
  const [here, there] = [storeOf(app, options), storeOf(await appOf(group, 2), options)]
  await there.set('id', { ...ada })
  await group.advance(1_000)
  await Promise.all([here.get('id'), there.get('id')])
  return { app, here, there }
}

async function durationOf(group: TestEnsemble, work: Promise<unknown>): Promise<number> {
  const fromMs = group.nowMs
  await work
  return group.nowMs - fromMs
}

test.each([false, true])(
  'an unchanged session is read and touched in the same tick, with hashKeys: %s',
  async (hashKeys) => {
    await using group = await ensemble()
    const { here } = await storesOf(group, { hashKeys })
    await here.touch('id', (await here.get('id'))!)
    await group.advance(100)
    await here.get('id')
    const events: unknown[] = []
    here.get('id', (_, found) => here.touch('id', found!, () => events.push(found)))

    expect(events).toEqual([ada])
  },
)

test('a read follows the writes in flight of its own store, and each request gets its own object', async () => {
  await using group = await ensemble()
  const { here } = await storesOf(group)
  Object.assign((await here.get('id'))!, { user: 'eve' })
  expect(await here.get('id')).toEqual(ada)

  const read = (): Promise<unknown> =>
    new Promise((resolve) => here.get('id', (_, one) => resolve(one)))
  void here.set('id', { cookie: {}, user: 'bob' })
  expect(await read()).toMatchObject({ user: 'bob' })
  void here.destroy('id')
  expect(await read()).toBeNull()
})

test('a session that the replica lacks, or has as expired, is read from a quorum', async () => {
  await using group = await ensemble()
  const { here, there } = await storesOf(group, { ttlMs: 8_000, timeoutMs: 60_000 })
  group.partition([1])
  await there.set('new', { ...ada })
  await there.touch('id', { cookie: { originalMaxAge: 1 } })
  await group.advance(6_000)
  await Promise.all(['new', 'id'].map((id) => there.set(id, { ...ada })))
  await group.advance(2_000)
  const reads = Promise.all([here.get('new'), here.get('id')])
  await group.advance(100)
  group.heal()

  expect(await reads).toEqual([ada, ada])
})

test.each([
  ['that is empty', {}, undefined],
  ['that isLoggedIn rejects', { cart: 1 }, (one: Data) => one.user !== undefined],
])('a session %s is read at its latest, and without a quorum too', async (_, data, isLoggedIn) => {
  await using group = await ensemble()
  const { here, there } = await storesOf(group, { isLoggedIn })
  await there.set('guest', { cookie: {}, ...data })
  expect(await here.get('guest')).toEqual({ cookie: {}, ...data })

  group.partition([1])
  await group.advance(500)
  expect(await here.get('guest')).toEqual({ cookie: {}, ...data })
})

test('a change and a logout on another replica are seen once they are applied', async () => {
  await using group = await ensemble()
  const { here, there } = await storesOf(group)
  await there.set('id', { cookie: {}, user: 'bob' })
  await group.advance(50)
  expect(await here.get('id')).toMatchObject({ user: 'bob' })
  await there.destroy('id')
  await group.advance(50)
  expect(await here.get('id')).toBeNull()
})

test.each([
  [undefined, 120_000],
  [2_000, 2_000],
])('with maxStaleMs %s, a replica that is cut off reads for %i ms', async (maxStaleMs, limitMs) => {
  await using group = await ensemble()
  const { here, there } = await storesOf(group, { maxStaleMs })
  await group.advance(1.2 * limitMs)
  group.partition([1])
  const slackMs = Math.min(5_000, limitMs / 4) + 100
  await group.advance(limitMs - slackMs)
  expect(await here.get('id')).toEqual(ada)
  await group.advance(slackMs)
  await expect(here.get('id')).rejects.toMatchObject({ code: 'TIMEOUT' })

  await there.destroy('id')
  group.heal()
  await group.advance(20_000)
  expect(await here.get('id')).toBeNull()
})

test('without a quorum, reads and renewals succeed at once, and a save of changed data fails', async () => {
  await using group = await ensemble()
  const { app, here, there } = await storesOf(group, { ttlMs: 600_000 })
  await there.set('unseen', { ...ada })
  await group.advance(100)
  const own = await app.session()
  group.partition([1], [2], [3])
  const visit = async (id: string): Promise<void> => {
    const found = (await here.get(id))!
    expect(found).toEqual(ada)
    await here.touch(id, found)
    await here.set(id, found)
  }
  for (let count = 0; count < 10; count += 1) {
    expect(await durationOf(group, visit('id'))).toBe(0)
    await group.advance(10_000)
  }
  expect(own.state).toBe('suspended')
  await visit('unseen')

  const saving = here.set('id', Object.assign((await here.get('id'))!, { cart: 1 }))
  await Promise.all([expect(saving).rejects.toMatchObject({ code: 'TIMEOUT' }), visit('id')])
})

test('a session is read after the app has lost its own session, and cannot open another', async () => {
  await using group = await ensemble()
  const { app, here, there } = await storesOf(group)
  await there.set('unseen', { ...ada })
  const own = await app.session()
  own.alive.addEventListener('abort', () => group.partition([1], [2], [3]))
  await group.expireSession(own)
  await group.advance(70_000)

  expect(app.health().ok).toBe(false)
  expect(await here.get('unseen')).toEqual(ada)
})

test('every read succeeds while the survivor of three takes the service over', async () => {
  await using group = await ensemble({ bucket: true })
  const { app, here, there } = await storesOf(group)
  const ids = Array.from({ length: 240 }, (_, at) => `id-${at}`)
  await Promise.all(ids.map((id) => there.set(id, { ...ada })))
  await group.advance(1_000)
  const own = await app.session()
  for (const id of [2, 3]) group.crash(id)
  for (const id of ids) {
    expect(await here.get(id)).toEqual(ada)
    await group.advance(250)
  }

  expect(await app.session()).not.toBe(own)
})

test('a read waits for a peer that does not answer for a moment', async () => {
  await using group = await ensemble()
  const peer = group.peer(1) as unknown as { inspect(query: unknown): Promise<unknown> }
  let reopensAtMs = 0
  // Like a process that shares the peer, this source reaches it only by sessions and queries.
  const source = {
    hostKind: 'shared',
    session: () => group.peer(1).session(),
    inspect: (query: unknown) =>
      group.nowMs < reopensAtMs ? Promise.reject(new Error('closed')) : peer.inspect(query),
  }
  const here = storeOf(
    await join(source, '/shop', { clock: group.clock, onError: () => undefined }),
  )
  await storeOf(await appOf(group, 2)).set('id', { ...ada })
  await group.advance(1_000)
  group.partition([1])
  await group.advance(30_000)
  reopensAtMs = group.nowMs + 6_000

  expect(await here.get('id')).toEqual(ada)
})

test.each(['touch', 'resave', 'change'])(
  'a %s after a stale read does not bring a destroyed session back',
  async (kind) => {
    await using group = await ensemble()
    const { here, there } = await storesOf(group, { ttlMs: 60_000, timeoutMs: 60_000 })
    group.partition([1])
    await group.advance(3_000)
    await there.destroy('id')
    const stale = (await here.get('id'))!
    expect(stale).toEqual(ada)
    if (kind === 'change') stale.cart = 1
    const writing = kind === 'touch' ? here.touch('id', stale) : here.set('id', stale)
    group.heal()
    await writing
    await group.advance(5_000)

    expect([await there.length(), await here.get('id')]).toEqual([0, null])
  },
)

test('a save of an unchanged stale session renews it, and keeps the newer data', async () => {
  await using group = await ensemble()
  const { app, here, there } = await storesOf(group, { ttlMs: 60_000, timeoutMs: 60_000 })
  group.partition([1])
  await group.advance(3_000)
  await there.set('id', { cookie: {}, user: 'bob' })
  await group.advance(2_000)
  const stale = (await here.get('id'))!
  group.heal()
  await group.advance(5_000)
  await here.set('id', stale)
  await group.advance(100)

  expect(await there.get('id')).toMatchObject({ user: 'bob' })
  expect(await app.map('sessions').ttl('id')).toBeGreaterThan(59_000)
})

test('a touch that changes the cookie waits briefly for its write, and does not fail', async () => {
  await using group = await ensemble()
  const { app, here } = await storesOf(group)
  const touch = async (originalMaxAge: number): Promise<void> =>
    here.touch('id', Object.assign((await here.get('id'))!, { cookie: { originalMaxAge } }))
  await touch(5_000)
  expect(await app.map('sessions').get('id')).toContain('"originalMaxAge":5000')
  group.partition([1])
  expect(await durationOf(group, touch(9_000))).toBe(500)
})

test('an app without a peer uses the sessions that it has seen, for maxStaleMs since then', async () => {
  await using group = await ensemble()
  const open = () => group.peer(1).session()
  const app = await join(open, '/shop', { clock: group.clock, onError: () => undefined })
  const [here, there] = [storeOf(app), storeOf(await appOf(group, 2))]
  for (const id of ['old', 'read', 'ended', 'unseen']) await there.set(id, { ...ada })
  await here.get('old')
  await group.advance(110_000)
  await Promise.all([here.get('read'), here.get('ended'), here.set('saved', { ...ada })])
  await here.destroy('ended')
  group.partition([1])
  await group.advance(30_000)

  expect([await here.get('read'), await here.get('saved')]).toEqual([ada, ada])
  for (const id of ['old', 'ended', 'unseen'])
    await expect(here.get(id)).rejects.toMatchObject({ code: 'TIMEOUT' })
})

test('an app without a peer keeps a session that it has read right after its start', async () => {
  await using group = await ensemble()
  await storeOf(await appOf(group, 2)).set('id', { ...ada })
  const open = () => group.peer(1).session()
  const here = storeOf(await join(open, '/shop', { clock: group.clock, onError: () => undefined }))
  await here.get('id')
  await group.advance(1_000)
  group.partition([1])
  await group.advance(30_000)

  expect(await here.get('id')).toEqual(ada)
})

test('sessions under an ACL are read with and without a quorum', async () => {
  await using group = await ensemble()
  const app = await join(group.peer(1), '/shop', {
    clock: group.clock,
    onError: () => undefined,
    auth: [{ scheme: 'digest', proof: 'shop:secret' }],
    acl: [{ scheme: 'auth', id: '', permissions: 'all' }],
  })
  const here = storeOf(app)
  for (const id of ['id', 'unseen']) await storeOf(app).set(id, { ...ada })
  expect(await here.get('id')).toEqual(ada)
  group.partition([1])
  await group.advance(30_000)
  expect(await here.get('unseen')).toEqual(ada)
})

test('an idle store writes nothing, and a closed app reads nothing', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group, 1)
  const [store, own] = [storeOf(app), await app.session()]
  await group.advance(1_000)
  const before = await own.sync()
  await group.advance(600_000)
  expect(await own.sync()).toBe(before)

  await store.set('id', { ...ada })
  await store.get('id')
  await app.close()
  await expect(store.get('id')).rejects.toMatchObject({ code: 'SESSION_CLOSED' })
})

test.each([
  [{ read: 'stale' }, `option read is "stale": expected 'local' or 'linearizable'`],
  [{ maxStaleMs: 999 }, /option maxStaleMs is 999: .*1,?000/],
  [{ isLoggedIn: 'user' }, 'option isLoggedIn is "user": expected a function'],
  [{ read: undefined, maxStaleMs: 5_000 }, "add read: 'local', or remove the option"],
])('the options %j are refused', async (options, message) => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group, 1)
  expect(() => storeOf(app, options as SessionStoreOptions)).toThrow(message)
})

/** Returns a function that sends a request to a Fastify server. `/NAME` logs in as that user, and `/` only reads. */
async function fastifyOn(app: App, options?: SessionStoreOptions) {
  const server = fastify()
  onTestFinished(() => server.close())
  await server.register(fastifyCookie)
  await server.register(fastifySession, {
    secret: 'a secret of at least thirty-two characters',
    saveUninitialized: false,
    cookie: { secure: false, maxAge: 600_000 },
    store: fastifySessionStore(app, 'sessions', { read: 'local', ...options }),
  })
  server.get('/', ({ session: own }) => (own as Partial<Data>).user ?? 'nobody')
  server.get('/logout', ({ session: own }) => own.destroy().then(() => 'nobody'))
  server.get('/regenerate', ({ session: own }) => own.regenerate(['user']).then(() => 'ok'))
  server.get<{ Params: { user: string } }>(
    '/:user',
    ({ session: own, params }) => Object.assign(own, params).user,
  )
  return async (url: string, cookie = '') => {
    const { statusCode, body, headers } = await server.inject({ url, headers: { cookie } })
    return { statusCode, body, cookie: String(headers['set-cookie']).split(';')[0] }
  }
}

test.each([false, true])(
  'the rolling save of Fastify writes rarely, and needs no quorum, with hashKeys: %s',
  async (hashKeys) => {
    await using group = await ensemble({ realTime: true })
    const app = await appOf(group, 1)
    const here = await fastifyOn(app, { hashKeys, timeoutMs: 1_000 })
    const { cookie } = await here('/ada')
    const map = app.map<string>('sessions')
    const [key = ''] = await map.keys()
    const ttlMs = async () => (await map.ttl(key))!
    await vi.waitFor(async () => {
      await here('/', cookie)
      expect(await ttlMs()).toBeGreaterThan(601_000)
    })
    const text = (await map.get(key))!
    for (let count = 0; count < 20; count += 1) await here('/', cookie)
    expect(await map.get(key, { read: 'linearizable' })).toBe(text)
    // The plugin would end the session at the expiry of its stored cookie.
    const { expires } = (JSON.parse(text) as { cookie: { expires: string } }).cookie
    expect(Date.parse(expires) - Date.now()).toBeGreaterThan(601_000)

    group.partition([1], [2], [3])
    expect(await here('/', cookie)).toEqual({ statusCode: 200, body: 'ada', cookie })
    expect(await here('/bob', cookie)).toMatchObject({ statusCode: 500 })
    expect(await here('/regenerate', cookie)).toMatchObject({ statusCode: 500 })
    expect(await here('/', cookie)).toEqual({ statusCode: 200, body: 'ada', cookie })
  },
)

test('a rolling save of Fastify after a logout on the same replica fails with ENOENT', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = fastifySessionStore(await appOf(group, 1), 'sessions', { read: 'local' })
  const unchanged = { ...ada, isModified: () => false, isPersisted: () => true }
  const save = () => new Promise((done) => store.compareAndSet('id', 'id', unchanged, done))
  await new Promise((done) => store.set('id', unchanged, done))
  expect(await save()).toBeNull()
  await new Promise((done) => store.destroy('id', done))

  expect(await save()).toMatchObject({ code: 'ENOENT' })
})

test('a session of @fastify/session before 11.2 is refused', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = fastifySessionStore(await appOf(group, 1), 'sessions', { read: 'local' })
  const error = await new Promise((done) => store.set('id', { isModified: () => true }, done))

  expect(String(error)).toContain('needs @fastify/session 11.2 or later')
})
