/** Services with sessions or a cache. The path names an operation, and the answer is its result. */
import { promisify } from 'node:util'
import type fastifyCookie from '@fastify/cookie'
import type fastifySession from '@fastify/session'
import { KeyvConclave } from 'conclave/keyv'
import { expressSessionStore, fastifySessionStore } from 'conclave/stores'
import type express from 'express'
import type expressSession from 'express-session'
import type Fastify from 'fastify'
import type { Keyv } from 'keyv'
import { exportOf, load, userOf, type Backend, type Service } from './backend.ts'

const timeoutMs = 60_000
const options = {
  secret: 'a secret of at least thirty-two characters',
  saveUninitialized: false,
  cookie: { secure: false, maxAge: 3_600_000 },
}

interface Session {
  visits?: number
  cookie: { maxAge?: number | undefined; originalMaxAge?: number | null }
  destroy(done: (error?: Error) => void): unknown
  regenerate(done: (error?: Error) => void): unknown
}

async function operate(operation: string, session: Session): Promise<string> {
  if (operation === 'logout') await promisify(session.destroy.bind(session))()
  if (operation === 'renew') await promisify(session.regenerate.bind(session))()
  if (operation === 'remember') session.cookie.maxAge = 36_000_000
  if (['visit', 'remember', 'overtaken'].includes(operation))
    session.visits = (session.visits ?? 0) + 1
  return JSON.stringify([
    session.visits,
    Math.round(Number(session.cookie.originalMaxAge) / 60_000),
  ])
}

async function connectRedis({ name, redisUrl }: Backend): Promise<expressSession.Store> {
  const createClient = exportOf('redis', 'createClient') as (options: object) => {
    connect(): Promise<unknown>
  }
  const RedisStore = exportOf('connect-redis', 'RedisStore') as new (
    options: object,
  ) => expressSession.Store
  return new RedisStore({ client: await createClient({ url: redisUrl }).connect(), prefix: name })
}

const withExpress: Service = async (backend) => {
  const { kind, app, name, hashing } = backend
  const session = load('express-session') as typeof expressSession
  const store =
    kind === 'redis'
      ? await connectRedis(backend)
      : expressSessionStore(session, app, name, { timeoutMs, ...hashing })
  return (load('express') as typeof express)()
    .use(session({ ...options, store, resave: false }))
    .get('/length', (_, response) => store.length?.((_error, length) => response.json(length)))
    .get('/:operation', async ({ params: { operation }, session: own }, response) => {
      // As if another request had logged out meanwhile.
      if (operation === 'overtaken') await new Promise((resolve) => store.destroy(own.id, resolve))
      response.send(await operate(operation, own))
    })
}

const withFastify: Service = async (backend) => {
  const { kind, app, name, hashing } = backend
  const redisStore = async (): Promise<unknown> => {
    const store = await connectRedis(backend)
    // Version 11.2 requires this, and connect-redis lacks it. No two requests of the comparison share a session.
    const compareAndSet = (id: string, _: string, session: never, done: () => void) =>
      store.set(id, session, done)
    return Object.assign(store, { compareAndSet })
  }
  const store =
    kind === 'redis'
      ? ((await redisStore()) as never)
      : fastifySessionStore(app, name, { timeoutMs, ...hashing })
  const server = (load('fastify') as typeof Fastify)()
  await server.register(load('@fastify/cookie') as typeof fastifyCookie)
  await server.register(load('@fastify/session') as typeof fastifySession, { ...options, store })
  server.get('/*', ({ url, session }) => operate(url.slice(1), session))
  await server.ready()
  return (request, response) => server.routing(request, response)
}

const cacheOperations: Record<string, (keyv: Keyv) => Promise<unknown>> = {
  set: async (keyv) => keyv.set('a', ((await keyv.get<number>('a')) ?? 0) + 1),
  'set-lasting': (keyv) => keyv.set('b', Buffer.from('b'), 3_600_000),
  'set-brief': (keyv) => keyv.set('b', 'b', 1),
  delete: (keyv) => keyv.delete('a'),
  'delete-many': (keyv) => keyv.delete(['a', 'absent']),
  clear: (keyv) => keyv.clear(),
  has: async (keyv) => Boolean(await (keyv.has('b') as Promise<unknown>)),
  get: (keyv) => keyv.get(['a', 'b']),
}

const withKeyv: Service = ({ kind, app, name, redisUrl }) => {
  const Cache = exportOf('keyv', 'Keyv') as typeof Keyv
  const RedisStore = exportOf('@keyv/redis', 'default') as new (url: string) => object
  return (load('express') as typeof express)().get('/:operation', async (request, response) => {
    const store =
      kind === 'redis' ? new RedisStore(redisUrl) : new KeyvConclave(app, name, { timeoutMs })
    const keyv = new Cache({ store, namespace: userOf(request) })
    response.json(await cacheOperations[request.params.operation]?.(keyv))
    await keyv.disconnect()
  })
}

export const dataServices = {
  'express-session': withExpress,
  'fastify-session': withFastify,
  keyv: withKeyv,
}
