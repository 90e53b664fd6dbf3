/** The sessions of docs/frameworks/stores.md, with the real frameworks on two replicas. */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { promisify } from 'node:util'
import fastifyCookie from '@fastify/cookie'
import fastifySession from '@fastify/session'
import { join, type App } from 'conclave/recipes'
import { destroySessions, expressSessionStore, fastifySessionStore } from 'conclave/stores'
import { ensemble } from 'conclave/testing'
import express from 'express'
import session from 'express-session'
import fastify from 'fastify'
import { describe, expect, onTestFinished, test } from 'vitest'

const secret = 'a secret of at least thirty-two characters'

interface Data {
  user?: string
}

/** Each route gets the data of its session, and ways to renew its id and to end it. */
type Route = (
  data: Data,
  renew: () => Promise<void>,
  end: () => Promise<void>,
  store: object,
  request: { session: Data },
) => unknown
/** Serves the routes, and returns the port. */
type Serve = (app: App, routes: Record<string, Route>) => Promise<number>

const withExpress: Serve = async (app, routes) => {
  const server = express()
  // import { expressSessionStore } from 'conclave/stores'
  // Redis: const store = new RedisStore({ client })
  const store = expressSessionStore(session, app, 'sessions', { hashKeys: true })
  server.use(session({ store, secret, resave: false, saveUninitialized: false }))
  server.get('/:route', async (request, response) => {
    const own = request.session
    const [renew, end] = [promisify(own.regenerate.bind(own)), promisify(own.destroy.bind(own))]
    response.json(
      (await routes[request.params.route]?.(
        own as object,
        renew,
        end,
        store,
        request as { session: object },
      )) ?? null,
    )
  })
  const http = server.listen(0, '127.0.0.1')
  onTestFinished(() => void http.close())
  await once(http, 'listening')
  return (http.address() as AddressInfo).port
}

const withFastify: Serve = async (app, routes) => {
  const server = fastify()
  // import { fastifySessionStore } from 'conclave/stores'
  const store = fastifySessionStore(app, 'sessions', { hashKeys: true })
  await server.register(fastifyCookie)
  await server.register(fastifySession, { store, secret, saveUninitialized: false })
  server.get<{ Params: { route: string } }>('/:route', async (request) => {
    const { params, session: own } = request
    own.options({ secure: false })
    const result = await routes[params.route]?.(
      own as object,
      () => own.regenerate(),
      () => own.destroy(),
      store,
      request as { session: object },
    )
    return JSON.stringify(result ?? null)
  })
  onTestFinished(() => server.close())
  await server.listen({ port: 0, host: '127.0.0.1' })
  return (server.server.address() as AddressInfo).port
}

async function visit(
  port: number,
  route: string,
  cookie = '',
): Promise<{ body: unknown; cookie: string }> {
  const response = await fetch(`http://127.0.0.1:${port}/${route}`, { headers: { cookie } })
  return {
    body: await response.json(),
    cookie: response.headers.get('set-cookie')?.split(';')[0] ?? '',
  }
}

describe.each([
  ['express-session', withExpress],
  ['@fastify/session', withFastify],
])('%s', (_, serve) => {
  test.each(['logout', 'renew'])(
    'a %s counts at once, also against a request that is under way',
    async (ending) => {
      await using group = await ensemble({ realTime: true })
      const slow = new EventTarget()
      const routes: Record<string, Route> = {
        login: (data) => (data.user = 'ada'),
        user: (data) => data.user,
        logout: (_data, _renew, end) => end(),
        renew: (_data, renew) => renew(),
        async slow(data) {
          slow.dispatchEvent(new Event('loaded'))
          await once(slow, 'go')
          data.user = 'ada, again'
        },
      }
      const at = async (id: number): Promise<number> =>
        serve(await join(group.peer(id), '/shop', { clock: group.clock }), routes)
      const [a, b] = [await at(1), await at(2)]
      const { cookie } = await visit(a, 'login')
      expect((await visit(b, 'user', cookie)).body).toBe('ada')

      const late = visit(a, 'slow', cookie)
      await once(slow, 'loaded')
      await visit(b, ending, cookie)
      expect((await visit(a, 'user', cookie)).body).toBeNull()
      slow.dispatchEvent(new Event('go'))
      await late
      expect((await visit(b, 'user', cookie)).body).toBeNull()
    },
  )

  test('a user ends their other sessions, and keeps the current one', async () => {
    await using group = await ensemble({ peers: 1, realTime: true })
    const port = await serve(await join(group.peer(1), '/shop', { clock: group.clock }), {
      ada: (data) => (data.user = 'ada'),
      bob: (data) => (data.user = 'bob'),
      renew: (_data, renew, _end, _store, request) =>
        renew().then(() => (request.session.user = 'ada')),
      user: (data) => data.user,
      async others(_data, _renew, _end, store, request) {
        // import { destroySessions } from 'conclave/stores'
        const { user } = request.session
        await destroySessions(store, (other: Data) => other.user === user, {
          except: request.session,
        })
      },
    })
    const laptop = await visit(port, 'renew', (await visit(port, 'ada')).cookie)
    const devices = [laptop, await visit(port, 'ada'), await visit(port, 'bob')]
    await visit(port, 'others', laptop.cookie)
    const users = devices.map(async ({ cookie }) => (await visit(port, 'user', cookie)).body)

    expect(await Promise.all(users)).toEqual(['ada', null, 'bob'])
  })
})

/** Returns a function that calls a method of the store, and resolves with what its callback gets. */
function callerOf(store: object): (method: string, ...values: unknown[]) => Promise<unknown> {
  return (method, ...values) =>
    promisify(Reflect.get(store, method) as (...all: unknown[]) => void)(...(values as []))
}

test('a session expires with its cookie, or after ttlMs, and a touch renews only its time', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const call = callerOf(expressSessionStore(session, app, 'sessions', { ttlMs: 100_000 }))
  const lasting = (ms: number): object => ({ cookie: { expires: new Date(Date.now() + ms) } })
  for (const id of ['idle', 'touched', 'ended']) await call('set', id, { cookie: {}, user: id })
  await call('set', 'short', lasting(60_000))
  await call('set', 'ended', lasting(-1))
  await call('touch', 'ended', { cookie: {} })
  expect(await call('length')).toBe(3)
  await group.advance(70_000)
  await call('touch', 'touched', { cookie: {}, user: 'stale' })
  expect(await call('get', 'short')).toBeNull()
  await group.advance(70_000)

  expect(await call('all')).toEqual([{ id: 'touched', cookie: {}, user: 'touched' }])
  await call('clear')
  expect(await call('ids')).toEqual([])
})

test('a touch stores the renewed cookie, from which a later save takes its expiry', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const call = callerOf(expressSessionStore(session, app, 'sessions'))
  const cookieFor = (ms: number) => ({ expires: new Date(Date.now() + ms).toISOString() })
  const renewed = cookieFor(600_000)
  await call('set', 'id', { cookie: cookieFor(60_000), user: 'ada' })
  await call('touch', 'id', { cookie: renewed, user: 'stale' })

  expect(await call('get', 'id')).toEqual({ cookie: renewed, user: 'ada' })
})

test('a replica that is cut off fails instead of trusting its copy', async () => {
  await using group = await ensemble()
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  const call = callerOf(fastifySessionStore(app, 'sessions', { timeoutMs: 500 }))
  await call('set', 'id', { user: 'ada' })
  group.partition([1])

  await expect(call('get', 'id')).rejects.toThrow('within 500 ms')
  expect(() => fastifySessionStore(app, 'sessions', { ttl: 1 } as never)).toThrow('ttlMs')
  expect(() => expressSessionStore(app as never, app, 'a')).toThrow('the module express-session')
})

test('with local reads, a replica that is cut off keeps its users logged in', async () => {
  await using group = await ensemble()
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  // import { fastifySessionStore } from 'conclave/stores'
  const store = fastifySessionStore(app, 'sessions', { read: 'local' })
  const call = callerOf(store)
  await call('set', 'id', { user: 'ada' })
  group.partition([1])
  await group.advance(60_000)

  expect(await call('get', 'id')).toEqual({ user: 'ada' })
})
