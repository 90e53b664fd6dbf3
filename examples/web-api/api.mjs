// One replica of the API. docs/start/web-api.md explains it.
import { addAbortSignal, finished } from 'node:stream'
import { promisify } from 'node:util'
import { CoordinationError, isWaitTimeout, join } from 'conclave'
import { httpHandler } from 'conclave/http'
import { expressRateLimitStore, expressSessionStore } from 'conclave/stores'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import session from 'express-session'
import { database, options } from './service.mjs'

const { COOKIE_SECRET, PORT = 3000 } = process.env
// Otherwise this replica would be ready, and fail every login.
if (!COOKIE_SECRET) throw new Error('COOKIE_SECRET is not set: create it with openssl rand -hex 32')

// The server listens before the replicas have met, so that /livez keeps the platform from restarting it.
const app = await join(options, '/shop', { waitForSession: false })
const probes = httpHandler(app.peer)
const web = express().set('trust proxy', 1).get('/livez', probes)
web.listen(PORT)

// Call your migration tool here. It runs in one replica at a time, also on the first deploy.
await app.lock('migrations', () =>
  database.query('CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY, buyer text NOT NULL)'),
)

const users = app.channels('users', { direct: true })
const cache = app.map('reports', { direct: true, ttlMs: 60_000 })

web.get('/readyz', probes)
web.use(rateLimit({ limit: 600, windowMs: 60_000, store: expressRateLimitStore(app, 'api') }))
web.use(
  session({
    store: expressSessionStore(session, app, 'sessions'),
    secret: COOKIE_SECRET,
    resave: false,
    saveUninitialized: false,
    cookie: { maxAge: 7 * 86_400_000, sameSite: 'lax', secure: 'auto' },
  }),
)

const loginLimit = rateLimit({
  limit: 10,
  windowMs: 60_000,
  keyGenerator: (request) => request.params.user,
  store: expressRateLimitStore(app, 'logins'),
})
web.post('/login/:user', loginLimit, async (request, response) => {
  // Check a password here.
  await promisify(request.session.regenerate).call(request.session)
  request.session.user = request.params.user
  await promisify(request.session.save).call(request.session)
  response.sendStatus(204)
})
web.post('/logout', async (request, response) => {
  await promisify(request.session.destroy).call(request.session)
  response.sendStatus(204)
})
web.use((request, response, next) => (request.session.user ? next() : response.sendStatus(401)))
web.get('/me', (request, response) => response.json({ user: request.session.user }))

web.get('/report', async (request, response) => {
  const count = () => database.query('SELECT count(*)::int AS orders FROM orders')
  response.json(await cache.getOrSet('orders', async () => (await count()).rows[0]))
})

web.post('/checkout', async (request, response) => {
  const { user } = request.session
  // A second click runs this too, after the first. So check here that the cart is unpaid, then charge.
  const checkOut = () =>
    database.query('INSERT INTO orders (buyer) VALUES ($1) RETURNING id', [user])
  const [order] = (await app.lock(`checkout/${user}`, checkOut, { timeoutMs: 4_000 })).rows
  users.publish(user, { ordered: order.id }).catch(console.error)
  response.json(order)
})

web.get('/events', async (request, response) => {
  // A deploy ends the stream. A browser reconnects after a lost connection, but not after an error status.
  addAbortSignal(app.shutdownSignal, response)
  const end = () => void response.destroy()
  const send = (message) => {
    response.write(`data: ${JSON.stringify(message)}\n\n`)
    if (response.writableLength > 1_000_000) end() // the browser has stopped reading
  }
  response.set({ 'content-type': 'text/event-stream', 'cache-control': 'no-store' })
  const subscription = await users.subscribe(request.session.user, send, { onGap: end }).catch(end)
  finished(response, () => subscription?.stop())
  response.write('retry: 1000\n\n')
})

web.use((error, request, response, next) => {
  if (response.headersSent || !(error instanceof CoordinationError)) return next(error)
  if (isWaitTimeout(error) && error.waitedFor === 'holder') return response.sendStatus(409)
  console.error(error.message)
  response.set('retry-after', '5').sendStatus(503)
})
