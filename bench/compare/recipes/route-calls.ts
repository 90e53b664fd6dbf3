/** The calls that request routes of Fastify, on whichever stores: with a rate limit, with a session too, and with neither. */
import { once } from 'node:events'
import { connect, type AddressInfo, type Socket } from 'node:net'
import type { RateLimitPluginOptions } from '@fastify/rate-limit'
import type { SessionStore } from '@fastify/session'
import type { FastifyInstance } from 'fastify'
import type { Calls } from './callers.ts'
import { nextKey, rate } from './limit-calls.ts'

export interface RouteStores {
  /** The option of `@fastify/rate-limit` that names its store. */
  readonly limits: RateLimitPluginOptions
  readonly sessions: SessionStore
}

/** A connection to the server, with its cookie. */
interface Visitor {
  readonly socket: Socket
  readonly cookieLine: string
}

export function routeCallsOf(storesOf: () => RouteStores): Calls {
  return routeCallsAt(() => serveRoutes(storesOf()))
}

/** The same for a server that may be in another process. The first call asks for its port. */
export function routeCallsAt(findPort: () => Promise<number>): Calls {
  let port: Promise<number> | undefined
  const arrive = async (loginPath: string | undefined): Promise<Visitor> => {
    const socket = connect(await (port ??= findPort()), '127.0.0.1')
    if (loginPath === undefined) return { socket, cookieLine: '' }
    const [, cookie] =
      /set-cookie: ([^;]+)/.exec(await request({ socket, cookieLine: '' }, loginPath)) ?? []
    return { socket, cookieLine: `Cookie: ${String(cookie)}\r\n` }
  }
  const get = (path: string, loginPath?: string): (() => Promise<void>) => {
    // A visitor has one request in flight, and an answer is one packet.
    const idle: Visitor[] = []
    return async () => {
      const visitor = idle.pop() ?? (await arrive(loginPath))
      await request(visitor, path)
      idle.push(visitor)
    }
  }
  return {
    'route-limited': get('/limited'),
    'route-plain': get('/plain'),
    'route-session': get('/fixed/user', '/fixed/login'),
    'route-rolling': get('/rolling/user', '/rolling/login'),
  }
}

async function request({ socket, cookieLine }: Visitor, path: string): Promise<string> {
  socket.write(`GET ${path} HTTP/1.1\r\nHost: bench\r\nX-Key: ${nextKey()}\r\n${cookieLine}\r\n`)
  const answer = ((await once(socket, 'data')) as [Buffer])[0].toString('latin1')
  if (!answer.startsWith('200', 9)) throw new Error(answer)
  return answer
}

/** Loads Fastify only now, so that it is no part of the other lines' heaps. */
export async function serveRoutes({ limits, sessions }: RouteStores): Promise<number> {
  const { default: Fastify } = await import('fastify')
  const { default: rateLimit } = await import('@fastify/rate-limit')
  const { default: fastifyCookie } = await import('@fastify/cookie')
  const { default: fastifySession } = await import('@fastify/session')
  const server = Fastify({ keepAliveTimeout: 3_600_000 })
  await server.register(rateLimit, {
    max: rate.limit,
    timeWindow: rate.perMs,
    keyGenerator: ({ headers }) => String(headers['x-key']),
    ...limits,
  })
  server.get('/limited', () => 'ok')
  server.get('/plain', { config: { rateLimit: false } }, () => 'ok')
  for (const rolling of [false, true]) {
    const withSessions = async (scope: FastifyInstance): Promise<void> => {
      await scope.register(fastifyCookie)
      const cookie = { secure: false, maxAge: 3_600_000 }
      await scope.register(fastifySession, {
        store: sessions,
        secret: 'a'.repeat(32),
        saveUninitialized: false,
        rolling,
        cookie,
      })
      scope.get('/login', ({ session }) => Object.assign(session, { user: 'ada' }).user)
      scope.get('/user', ({ session }, reply) =>
        'user' in session ? 'ok' : reply.code(401).send(),
      )
    }
    await server.register(withSessions, { prefix: rolling ? '/rolling' : '/fixed' })
  }
  await server.listen({ port: 0, host: '127.0.0.1' })
  return (server.server.address() as AddressInfo).port
}
