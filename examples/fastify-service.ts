/** A Fastify service without Redis: sessions, a rate limit, a lock, a job and probes. Start any number of replicas. */
import { createServer } from 'node:http'
import cookie from '@fastify/cookie'
import rateLimit from '@fastify/rate-limit'
import session from '@fastify/session'
import type { SharedPeer } from 'conclave'
import { conclave } from 'conclave/fastify'
import { httpHandler } from 'conclave/http'
import { isWaitTimeout } from 'conclave'
import { fastifyRateLimitStore, fastifySessionStore } from 'conclave/stores'
import { fastify } from 'fastify'

const { DIR, ENSEMBLE, SECRET, COOKIE_SECRET = '' } = process.env
const { HOST = '127.0.0.1', PORT = '3000', PROBE_PORT = '8080' } = process.env

const server = fastify()
const source = { dir: DIR, ensemble: ENSEMBLE, secret: SECRET }
await server.register(conclave, { path: '/shop', source })
const app = server.conclave

await server.register(rateLimit, {
  max: 100,
  timeWindow: '1 minute',
  store: fastifyRateLimitStore(app, 'api'),
})
await server.register(cookie)
await server.register(session, {
  secret: COOKIE_SECRET, // at least 32 characters
  saveUninitialized: false,
  cookie: { secure: 'auto' },
  store: fastifySessionStore(app, 'sessions'),
})

server.post('/visits', ({ session: own }) => {
  const data = own as { visits?: number }
  return (data.visits = (data.visits ?? 0) + 1)
})
server.post<{ Params: { room: string } }>('/bookings/:room', async ({ params }, reply) => {
  const book = ({ token }: { token: bigint }): string => `booked with the token ${token}`
  try {
    return await app.lock(`room/${params.room}`, book, { timeoutMs: 2_000 })
  } catch (error) {
    if (!isWaitTimeout(error)) throw error
    return reply.code(error.waitedFor === 'holder' ? 409 : 503).send()
  }
})
app.schedule('report', '0 3 * * *', ({ plannedAt }) => console.log('report', plannedAt))

// The probes have a port of their own, so neither sessions nor the rate limit apply to them.
const probes = createServer(httpHandler(app.peer as SharedPeer)).listen(Number(PROBE_PORT), HOST)
server.addHook('onClose', () => void probes.close())

await server.listen({ port: Number(PORT), host: HOST })
