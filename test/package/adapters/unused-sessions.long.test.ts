/** A full store of sessions without options, behind each framework. Crawlers get a CSRF secret, and never come back. */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { fastifyCookie } from '@fastify/cookie'
import fastifySession from '@fastify/session'
import { join, type App } from 'conclave/recipes'
import { expressSessionStore, fastifySessionStore, type SessionStoreOptions } from 'conclave/stores'
import { ensemble } from 'conclave/testing'
import express from 'express'
import session from 'express-session'
import fastify from 'fastify'
import { describe, expect, onTestFinished, test } from 'vitest'

const secret = 'only for this test, and long enough'
const host = '127.0.0.1'

/** `/NAME` stores that name in the session, `/regenerate` does so in a new one, and `/` returns it. Returns the port. */
type Serve = (app: App, options: SessionStoreOptions) => Promise<number>

const onExpress: Serve = async (app, options) => {
  const store = expressSessionStore(session, app, 'sessions', options)
  const server = express()
    .use(session({ store, secret, resave: false, saveUninitialized: false }))
    .get('/', (request, response) => response.send(Reflect.get(request.session, 'name') ?? ''))
    .all('/empty', (request, response) => request.session.save(() => response.end()))
    .get('/regenerate', (request, response) =>
      request.session.regenerate(() => {
        Object.assign(request.session, { name: 'regenerate' })
        response.end()
      }),
    )
    .all('/:name', (request, response) => {
      Object.assign(request.session, request.params)
      response.end()
    })
    .listen(0, host)
  await once(server, 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return (server.address() as AddressInfo).port
}

const onFastify: Serve = async (app, options) => {
  const server = fastify({ forceCloseConnections: true })
  const store = fastifySessionStore(app, 'sessions', options)
  await server.register(fastifyCookie)
  const cookie = { secure: false }
  await server.register(fastifySession, { store, secret, cookie, saveUninitialized: false })
  server.get('/', (request) => (Reflect.get(request.session, 'name') as string | undefined) ?? '')
  server.all('/empty', (request) => request.session.save().then(() => ''))
  server.get('/regenerate', (request) =>
    Object.assign(request.session, { name: 'regenerate' })
      .regenerate(['name'])
      .then(() => ''),
  )
  server.all('/:name', (request) => (Object.assign(request.session, request.params), ''))
  await server.listen({ port: 0, host })
  onTestFinished(() => server.close())
  return (server.server.address() as AddressInfo).port
}

describe.each([
  ['Express', onExpress, {}],
  ['Express with local reads', onExpress, { read: 'local' }],
  ['Fastify', onFastify, { hashKeys: true }],
] as const)('%s', (_, serve, options) => {
  async function shop(more?: SessionStoreOptions) {
    const group = await ensemble({ peers: 1 })
    const app = await join(group.peer(1), '/shop', { clock: group.clock })
    onTestFinished(() => app.close().then(() => group.close()))
    const port = await serve(app, { ...options, ...more, maxKeys: 20 })
    /** Makes a first request. Returns a function that reads the name in its session. */
    const visit = async (path: string, method = 'GET'): Promise<() => Promise<string>> => {
      const first = await fetch(`http://${host}:${port}/${path}`, { method })
      await first.text()
      await group.advance(10)
      const headers = { cookie: first.headers.get('set-cookie')?.split(';')[0] ?? '' }
      return async () => (await fetch(`http://${host}:${port}/`, { headers })).text()
    }
    const crawl = async (path: string, method?: string): Promise<void> => {
      for (let count = 0; count < 30; count += 1) await visit(path, method)
    }
    return { visit, crawl }
  }

  test('crawlers end the oldest unused sessions, and none that was read once or regenerated', async () => {
    const { visit, crawl } = await shop()
    const [unused, used] = [await visit('bot'), await visit('ada')]
    const regenerated = await visit('regenerate')
    expect(await used()).toBe('ada')
    await crawl('bot')
    const late = await visit('grace')
    await visit('bot')

    const names = await Promise.all([unused, used, regenerated, late].map((read) => read()))
    expect(names).toEqual(['', 'ada', 'regenerate', 'grace'])
  })

  test.each(['GET', 'HEAD', 'OPTIONS'])(
    'requests by %s end no login by POST or PUT',
    async (method) => {
      const { visit, crawl } = await shop()
      const logins = [await visit('ada', 'POST'), await visit('grace', 'PUT')]
      await crawl('bot', method)
      logins.push(await visit('alan', 'POST'))

      expect(await Promise.all(logins.map((read) => read()))).toEqual(['ada', 'grace', 'alan'])
    },
  )

  test('sessions without data end before an unused one', async () => {
    const { visit, crawl } = await shop()
    const unused = await visit('ada')
    await crawl('empty', 'POST')

    expect(await unused()).toBe('ada')
  })

  test('an unused session that isLoggedIn accepts stays', async () => {
    const { visit, crawl } = await shop({ isLoggedIn: ({ name }) => name === 'ada' })
    const unused = await visit('ada')
    await crawl('bot')

    expect(await unused()).toBe('ada')
  })
})

test.each<[string, SessionStoreOptions, string]>([
  ['a new visitor', {}, '/none'],
  ['a visitor with a session', { hashKeys: true }, '/form'],
  ['a new visitor, with isLoggedIn', { isLoggedIn: ({ name }) => name === 'ada' }, '/none'],
])('Fastify keeps a session between regenerate and the login of %s', async (_, options, first) => {
  await using group = await ensemble({ peers: 1 })
  await using app = await join(group.peer(1), '/shop', { clock: group.clock })
  const store = fastifySessionStore(app, 'sessions', { ...options, maxKeys: 5 })
  await using server = fastify()
  await server.register(fastifyCookie)
  const cookie = { secure: false }
  await server.register(fastifySession, { store, secret, cookie, saveUninitialized: false })
  const crawl = async (): Promise<void> => {
    for (let count = 0; count < 10; count += 1) await server.inject('/form')
  }
  server.get('/', (request) => (Reflect.get(request.session, 'name') as string | undefined) ?? '')
  server.get('/form', (request) => (Object.assign(request.session, { csrf: 'a' }), ''))
  server.get('/logout', (request) => request.session.regenerate().then(() => ''))
  server.get('/login', async (request) => {
    await request.session.regenerate()
    await crawl()
    Object.assign(request.session, { name: 'ada' })
    return ''
  })
  const cookies: Record<string, string> = {}
  const visit = async (url: string): Promise<string> => {
    const response = await server.inject({ url, cookies })
    for (const { name, value } of response.cookies) cookies[name] = value
    return response.body
  }
  await crawl()
  await visit(first)
  await visit('/login')
  expect(await visit('/')).toBe('ada')

  // Such a session does not keep its room if no login follows.
  for (let count = 0; count < 4; count += 1) await server.inject('/logout')
  await group.advance(61_000)
  expect((await server.inject('/form')).statusCode).toBe(200)
})
