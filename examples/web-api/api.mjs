// One replica of the API. docs/start/web-api.md explains it.
import { createServer } from 'node:http'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { CoordinationError } from 'conclave'
import { httpHandler } from 'conclave/http'
import { isWaitTimeout, join } from 'conclave'
import { expressRateLimitStore, expressSessionStore } from 'conclave/stores'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import session from 'express-session'
import { database, options } from './service.mjs'

const { COOKIE_SECRET, PORT = 3000 } = process.env
// Otherwise this replica would be ready, and fail every login.
if (!COOKIE_SECRET) throw new Error('COOKIE_SECRET is not set: create it with openssl rand -hex 32')
const web = express().set('trust proxy', 1)
const server = createServer(web)
const app = await join(options, '/shop', {
  waitForSession: false, // so that /livez answers while this replica looks for the others
})
const users = app.channels('users', { direct: true })
let isMigrated = false

web.use(httpHandler(app.peer, { routes: ['/livez'] }))
web.use((request, response, next) => (isMigrated ? next() : response.sendStatus(503)))
web.use(httpHandler(app.peer, { routes: ['/readyz'] }))

web.use(rateLimit({ limit: 600, windowMs: 60_000, store: expressRateLimitStore(app, 'api') }))
web.use(
  session({
    store: expressSessionStore(session, app, 'sessions', { hashKeys: true }),
    secret: COOKIE_SECRET,
    resave: false,
    saveUninitialized: false,
    cookie: { maxAge: 7 * 86_400_000, sameSite: 'lax', secure: 'auto' },
  }),
)

// Check a password here.
web.post('/login/:user', async (request, response) => {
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
  const closed = new AbortController()
  response.on('close', () => closed.abort())
  // A browser reconnects after a lost connection, but not after an error status.
  const end = () => response.destroy()
  app.shutdownSignal.addEventListener('abort', end, { signal: closed.signal })
  if (app.shutdownSignal.aborted || response.destroyed) return end()
  const send = (message) => {
    response.write(`data: ${JSON.stringify(message)}\n\n`)
    if (response.writableLength > 1_000_000) end() // the browser has stopped reading
  }
  response.set({ 'content-type': 'text/event-stream', 'cache-control': 'no-store' })
  await users
    .subscribe(request.session.user, send, { signal: closed.signal, onGap: end })
    .then(() => response.write('retry: 1000\n\n'), end)
})

web.use((error, request, response, next) => {
  if (response.headersSent || !(error instanceof CoordinationError)) return next(error)
  if (isWaitTimeout(error) && error.waitedFor === 'holder') return response.sendStatus(409)
  console.error(error.message)
  response.set('retry-after', '5').sendStatus(503)
})

server.listen(PORT)
// Call your migration tool here. It runs in one replica at a time, also on the first deploy.
const migrate = () =>
  database.query('CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY, buyer text NOT NULL)')
while (!isMigrated && !app.shutdownSignal.aborted) {
  try {
    await app.lock('migrations', migrate)
    isMigrated = true
  } catch (error) {
    // PostgreSQL may be restarting.
    console.error(`the migration has failed: ${error.message}`)
    await setTimeout(2_000)
  }
}
