/**
 * A shop without Redis: a queue of mails, locks, sessions, a rate limit and broadcasts.
 * Start any number of replicas. fastify-service.ts shows the probes.
 */
import { randomUUID } from 'node:crypto'
import cookie from '@fastify/cookie'
import rateLimit from '@fastify/rate-limit'
import session from '@fastify/session'
import { conclave } from 'conclave/fastify'
import { isWaitTimeout } from 'conclave'
import { fastifyRateLimitStore, fastifySessionStore } from 'conclave/stores'
import { fastify } from 'fastify'

interface Mail {
  readonly kind: 'confirmation' | 'follow-up'
  readonly order: string
  readonly item: string
}

const { DIR, ENSEMBLE, SECRET, COOKIE_SECRET = '' } = process.env
const { HOST = '127.0.0.1', PORT = '3000' } = process.env
const followUpMs = Number(process.env['FOLLOW_UP_MS'] ?? 7 * 86_400_000)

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

// The queue gives each mail to one replica. The topic tells every replica, and so every browser, what was sent.
const sent = app.topic<string>('sent')
const mails = app.queue<Mail>('mails')
mails.work(async ({ data }) => {
  console.log(`mail: ${data.kind} ${data.order}`)
  // A lost broadcast must not send the mail again.
  await sent.publish(`${data.kind} ${data.item}`).catch(console.error)
})

server.post<{ Params: { item: string } }>('/orders/:item', async (request, reply) => {
  const { item } = request.params
  const order = randomUUID()
  const place = async (): Promise<void> => {
    // This write accepts the order. A failure after it must not refuse the order, whose mail is in the queue.
    await mails.add({ kind: 'confirmation', order, item })
    // One follow-up for each item, which a further order postpones.
    const debounced = { id: `follow-up/${item}`, replace: true, delayMs: followUpMs }
    await mails.add({ kind: 'follow-up', order, item }, debounced).catch(console.error)
  }
  try {
    await app.lock(`item/${item}`, place, { timeoutMs: 10_000 })
  } catch (error) {
    if (!isWaitTimeout(error)) throw error
    return reply.code(error.waitedFor === 'holder' ? 409 : 503).send()
  }
  const own = request.session as { items?: string[] }
  return (own.items = [...(own.items ?? []), item])
})

// Server-sent events. A shutdown waits for open responses, so they end when it begins.
server.get('/events', async (_request, reply) => {
  const closed = new AbortController()
  reply.raw.once('close', () => closed.abort())
  const signal = AbortSignal.any([closed.signal, app.shutdownSignal])
  const events = await sent.subscribe({ signal })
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
