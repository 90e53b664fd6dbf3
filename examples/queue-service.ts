/**
 * A shop without Redis. Its queue is BullMQ on PostgreSQL; locks, schedules, sessions, the rate limit and broadcasts are
 * Conclave's. Start any number of replicas. fastify-service.ts shows the probes.
 */
import { randomUUID } from 'node:crypto'
import cookie from '@fastify/cookie'
import rateLimit from '@fastify/rate-limit'
import session from '@fastify/session'
import { createPostgresBackend, runMigrations, withBackend } from 'bullmq'
import { conclave } from 'conclave/fastify'
import { isWaitTimeout } from 'conclave'
import { fastifyRateLimitStore, fastifySessionStore } from 'conclave/stores'
import { fastify } from 'fastify'
import { Client } from 'pg'

interface Order {
  readonly id: string
  readonly item: string
}

const { DIR, ENSEMBLE, SECRET, COOKIE_SECRET = '' } = process.env
const { HOST = '127.0.0.1', PORT = '3000', DATABASE_URL: connection = '' } = process.env
const followUpMs = Number(process.env['FOLLOW_UP_MS'] ?? 7 * 86_400_000)

const server = fastify({ return503OnClosing: false })
const source = { dir: DIR, ensemble: ENSEMBLE, secret: SECRET }
const join = { closeOnSignals: { drain: stop, drainMs: 20_000 } }
await server.register(conclave, { path: '/shop', source, join })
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

// Replicas may migrate at the same time.
const database = new Client(connection)
await database.connect()
await runMigrations(database).finally(() => database.end())

// The queue takes what can pile up. A broadcast tells every replica, and so every browser, what was sent.
const { Queue, Worker } = withBackend(createPostgresBackend)
const sent = app.topic<string>('sent')
const mails = new Queue<Order>('mails', {
  connection,
  defaultJobOptions: {
    attempts: 5,
    backoff: { type: 'exponential', delay: 1_000 },
    removeOnComplete: { age: 86_400 },
  },
})
const mailer = new Worker<Order>(
  'mails',
  async ({ name, data }) => {
    console.log(`mail: ${name} ${data.id}`)
    // A lost broadcast must not send the mail again.
    await sent.publish(`${name} ${data.item}`).catch(console.error)
  },
  { connection, concurrency: 10 },
)
mails.on('error', console.error)
mailer.on('error', console.error)

/** No transaction spans Conclave and PostgreSQL. The job id makes a repeated call harmless. */
const mail = (name: string, order: Order): Promise<unknown> =>
  mails.add(name, order, { jobId: `${name}-${order.id}` })

// One follow-up for each item, which a further order postpones.
const followUps = app.schedules<Order>(
  'follow-up',
  async (run) => {
    await mail('follow-up', run.data)
    await run.delete()
  },
  { retry: { attempts: 10 } },
)

server.post<{ Params: { item: string } }>('/orders/:item', async (request, reply) => {
  const order = { id: randomUUID(), item: request.params.item }
  const place = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
    // This write accepts the order. A failure after it must not refuse the order, whose mail is on its way.
    await mail('confirmation', order)
    const due = new Date(Date.now() + followUpMs)
    await followUps.set(order.item, due, { data: order, signal }).catch(console.error)
  }
  try {
    await app.lock(`item/${order.item}`, place, { timeoutMs: 10_000 })
  } catch (error) {
    if (!isWaitTimeout(error)) throw error
    return reply.code(error.waitedFor === 'holder' ? 409 : 503).send()
  }
  const own = request.session as { items?: string[] }
  return (own.items = [...(own.items ?? []), order.item])
})

// Server-sent events. Fastify waits for open responses, so they end before it closes.
const streams = new Set<AbortController>()
server.addHook('preClose', async () => streams.forEach((stream) => stream.abort()))
server.get('/events', async (_request, reply) => {
  const stream = new AbortController()
  streams.add(stream)
  reply.raw.once('close', () => {
    streams.delete(stream)
    stream.abort()
  })
  const events = await sent.subscribe({ signal: stream.signal })
  const { raw } = reply.hijack()
  raw.writeHead(200, { 'content-type': 'text/event-stream', connection: 'close' }).flushHeaders()
  try {
    for await (const event of events) {
      const data = JSON.stringify(event.type === 'message' ? event.message : event.reason)
      raw.write(`event: ${event.type}\ndata: ${data}\n\n`)
    }
  } finally {
    raw.end()
  }
})

await server.listen({ port: Number(PORT), host: HOST })

/** The worker needs Conclave until its jobs end, and requests and schedules need the queue. */
async function stop(): Promise<void> {
  await mailer.close()
  await server.close()
  await mails.close()
}
