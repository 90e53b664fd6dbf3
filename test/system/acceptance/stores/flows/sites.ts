/** The same small shop on Express and on Fastify, with passport, flash messages and CSRF tokens. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import type { Server } from 'node:http'
import { createRequire } from 'node:module'
import fastifyCookie from '@fastify/cookie'
import fastifyCsrf from '@fastify/csrf-protection'
import fastifySession from '@fastify/session'
import type { App } from 'conclave/recipes'
import { expressSessionStore, fastifySessionStore } from 'conclave/stores'
import flash from 'connect-flash'
import { csrfSync } from 'csrf-sync'
import express, { type RequestHandler } from 'express'
import session from 'express-session'
import { fastify, type FastifyPluginAsync, type preValidationAsyncHookHandler } from 'fastify'
import expressPassport from 'passport'
import { Strategy } from 'passport-local'

/** The used part of @fastify/passport. Its own types would change those of every session in the repository. */
interface Authenticator {
  use(name: string, strategy: Strategy): this
  registerUserSerializer(serialize: (user: object) => Promise<object>): void
  registerUserDeserializer(deserialize: (user: object) => Promise<object>): void
  initialize(): FastifyPluginAsync
  secureSession(): FastifyPluginAsync
  authenticate(name: string): preValidationAsyncHookHandler
}
interface Decorated {
  readonly user?: object
  logOut(): Promise<void>
  flash(type: string, message?: string): unknown
}
const { Authenticator } = createRequire(import.meta.url)('@fastify/passport') as {
  readonly Authenticator: new () => Authenticator
}
const decorated = (one: object): Decorated => one as Decorated

/** The options of docs/start/web-api.md. A save that timed out on a busy machine would look like a lost one. */
const storeOptions = { read: 'local', hashKeys: true, timeoutMs: 60_000 } as const
const secret = 'a secret of at least thirty-two characters'
const maxAge = 86_400_000

interface Data {
  cart?: string[]
  state?: string
}

/** The routes that need nothing but their session and the last part of their path. */
const plainRoutes: Record<string, (data: Data, value: string) => unknown> = {
  add: (data, item) => (data.cart = [...(data.cart ?? []), item]),
  cart: (data) => data.cart ?? [],
  authorize: (data) => (data.state = randomUUID()),
  callback: (data, state) => data.state === state,
}

const passwords = (): Strategy => new Strategy((name, _, done) => done(null, { name }))

async function serveExpress(app: App): Promise<Server> {
  const passport = new expressPassport.Passport().use(passwords())
  passport.serializeUser((user, done) => done(null, user))
  passport.deserializeUser((user: object, done) => done(null, user))
  const { generateToken, csrfSynchronisedProtection } = csrfSync()
  const store = expressSessionStore(session, app, 'express', storeOptions)
  const web = express().set('env', 'test')
  web.use(session({ store, secret, resave: false, saveUninitialized: false, cookie: { maxAge } }))
  web.use(express.json(), flash(), passport.session() as RequestHandler)
  web.get('/form', (request, response) => response.json(generateToken(request, true)))
  web.post('/submit', csrfSynchronisedProtection, (_, response) => response.json(true))
  web.post('/login', passport.authenticate('local') as RequestHandler, (_, response) =>
    response.json(true),
  )
  web.post('/logout', (request, response) => request.logout((error) => response.json(!error)))
  web.get('/user', (request, response) => response.json(request.user ?? null))
  web.post('/notify', (request, response) => response.json(request.flash('info', 'saved')))
  web.get('/messages', (request, response) => response.json(request.flash('info')))
  web.all('/:route/:value', ({ params, session: own }, response) =>
    response.json(plainRoutes[params.route]?.(own as Data, params.value)),
  )
  const server = web.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return server
}

async function serveFastify(app: App): Promise<Server> {
  const passport = new Authenticator().use('local', passwords())
  passport.registerUserSerializer((user) => Promise.resolve(user))
  passport.registerUserDeserializer((user) => Promise.resolve(user))
  const store = fastifySessionStore(app, 'fastify', storeOptions)
  const cookie = { secure: false, maxAge }
  const web = fastify()
  const json = JSON.stringify
  await web.register(fastifyCookie)
  await web.register(fastifySession, { store, secret, saveUninitialized: false, cookie })
  await web.register(passport.initialize())
  await web.register(passport.secureSession())
  await web.register(fastifyCsrf, { sessionPlugin: '@fastify/session' })
  web.get('/form', (_, reply) => json(reply.generateCsrf()))
  web.post('/submit', { onRequest: web.csrfProtection.bind(web) }, () => true)
  web.post('/login', { preValidation: passport.authenticate('local') }, () => true)
  web.post('/logout', (request) =>
    decorated(request)
      .logOut()
      .then(() => true),
  )
  web.get('/user', (request) => json(decorated(request).user ?? null))
  web.post('/notify', (request) => decorated(request).flash('info', 'saved'))
  web.get('/messages', (_, reply) => decorated(reply).flash('info'))
  web.all<{ Params: { route: string; value: string } }>('/:route/:value', (request) =>
    json(plainRoutes[request.params.route]?.(request.session as Data, request.params.value)),
  )
  await web.listen({ port: 0, host: '127.0.0.1' })
  return web.server
}

export const sites = { express: serveExpress, fastify: serveFastify }
export type Framework = keyof typeof sites
