/**
 * A Fastify service for pair.ts, with default options. An order needs a session, an exact rate limit and a lock, and is a
 * plain write. With the variable `CLIENT` the process is no replica.
 */
import cookie from '@fastify/cookie'
import rateLimit from '@fastify/rate-limit'
import session from '@fastify/session'
import { join } from 'conclave/recipes'
import { fastifyRateLimitStore, fastifySessionStore } from 'conclave/stores'
import { fastify } from 'fastify'
import { answerRequests, tell } from '../test/support/processes/ipc.ts'
import { nowMs } from '../test/support/processes/waiting.ts'
import { port } from './pair-load.ts'

export type Request =
  | 'status'
  | 'drain'
  /** Returns the numbers of all orders. */
  | 'orders'
  /** Returns the duration of each of so many writes, one after the other. */
  | { readonly writeCount: number }

const { ENSEMBLE = '', SECRET = '', CLIENT } = process.env
const source = {
  dir: '.conclave',
  ensemble: ENSEMBLE,
  secret: SECRET,
  replica: CLIENT === undefined,
}
process.on('warning', ({ code, message }: NodeJS.ErrnoException) =>
  tell({ type: 'warning', code, message, atMs: nowMs() }),
)
const app = await join(source, '/shop', { closeOnSignals: true })
const [orders, counter] = [app.map<true>('orders'), app.counter('count')]

const server = fastify()
await server.register(rateLimit, {
  max: 1_000_000,
  timeWindow: '1 minute',
  store: fastifyRateLimitStore(app, 'api', { exact: true }),
})
await server.register(cookie)
await server.register(session, {
  secret: SECRET,
  saveUninitialized: false,
  cookie: { secure: false },
  store: fastifySessionStore(app, 'sessions'),
})
server.post('/login', ({ session: own }) => ((own as { isKnown?: true }).isKnown = true))
server.post<{ Params: { number: string } }>('/orders/:number', async (request, reply) => {
  if (!('isKnown' in request.session)) return reply.code(401).send('the session is lost')
  const { number } = request.params
  await app.lock(`order/${number}`, ({ signal }) => orders.set(number, true, { signal }))
  return number
})
await server.listen({ port, host: '0.0.0.0' })

async function timeWrites(writeCount: number): Promise<number[]> {
  const timesMs: number[] = []
  while (timesMs.length < writeCount) {
    const begunMs = nowMs()
    await counter.add(1)
    timesMs.push(nowMs() - begunMs)
  }
  return timesMs
}

answerRequests(async (request: Request) => {
  if (request === 'status') return app.peer?.status().peer
  if (request === 'drain') return server.close()
  if (request === 'orders') return (await orders.keys()).map(Number)
  return timeWrites(request.writeCount)
})
tell({ type: 'count', count: await counter.add(1), atMs: nowMs() })
