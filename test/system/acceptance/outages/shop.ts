/** A page with a session, a cache and a rate limit, under Express and under Fastify, all with default options. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import cookie from '@fastify/cookie'
import fastifyRateLimit from '@fastify/rate-limit'
import fastifySession from '@fastify/session'
import type { App } from 'conclave/recipes'
import * as stores from 'conclave/stores'
import express, { type ErrorRequestHandler } from 'express'
import { rateLimit } from 'express-rate-limit'
import session from 'express-session'
import { fastify } from 'fastify'

/** Requests the page as a user who is logged in, and returns the status. */
export type Visit = () => Promise<number>

const secret = 'only-a-test-'.repeat(3)
const limit = 1_000_000

/** Reads one key that is cached, and one that must be stored. A failure of the cache is a miss. */
async function render(app: App): Promise<string> {
  const cache = app.map<string>('pages', { direct: true, ttlMs: 600_000 })
  for (const key of ['home', randomUUID()])
    if ((await cache.get(key)) === undefined) await cache.set(key, 'page').catch(() => undefined)
  return 'page'
}

async function logIn(address: string): Promise<Visit> {
  const [login = ''] = (await fetch(`${address}/login`)).headers.getSetCookie()
  const headers = { cookie: login.replace(/;.*/, '') }
  return async () => {
    const response = await fetch(address, { headers })
    await response.arrayBuffer()
    return response.status
  }
}

export async function serveExpress(app: App): Promise<Visit> {
  const store = stores.expressSessionStore(session, app, 'express')
  const refuse: ErrorRequestHandler = (error, _, response, next) =>
    response.headersSent ? next(error) : void response.sendStatus(503)
  const server = express()
    .use(rateLimit({ limit, store: stores.expressRateLimitStore(app, 'express') }))
    .use(session({ store, secret, resave: true, saveUninitialized: false }))
    .get(
      '/login',
      (request, response) => void response.json(Object.assign(request.session, { user: 'ada' })),
    )
    .get('/', async (request, response) => {
      response.status('user' in request.session ? 200 : 401).send(await render(app))
    })
    .use(refuse)
    .listen(0, '127.0.0.1')
  await once(server, 'listening')
  return logIn(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
}

export async function serveFastify(app: App): Promise<Visit> {
  const server = fastify()
  const store = stores.fastifySessionStore(app, 'fastify')
  await server.register(cookie)
  await server.register(fastifySession, {
    store,
    secret,
    saveUninitialized: false,
    cookie: { secure: false },
  })
  await server.register(fastifyRateLimit, {
    max: limit,
    store: stores.fastifyRateLimitStore(app, 'fastify'),
  })
  server.get('/login', (request) => Object.assign(request.session, { user: 'ada' }).user)
  server.get('/', (request, reply) => {
    reply.status('user' in request.session ? 200 : 401)
    return render(app)
  })
  return logIn(await server.listen({ port: 0, host: '127.0.0.1' }))
}
