/** The dashboard of a service on PostgreSQL: under Fastify with its stores, behind a proxy with a path prefix. */
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import cookie from '@fastify/cookie'
import rateLimit from '@fastify/rate-limit'
import session from '@fastify/session'
import type { SharedPeer } from 'conclave'
import { dashboard } from 'conclave/dashboard'
import { join, type App } from 'conclave/recipes'
import { fastifyRateLimitStore, fastifySessionStore } from 'conclave/stores'
import { fastify } from 'fastify'
import { expect, onTestFinished, test } from 'vitest'
import { startPostgres } from '../../support/postgres/postgres-server.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { temporaryFolder } from '../../../packages/conclave/test/workspace.ts'

const secret = 'c3'.repeat(32)

/** Returns the address below which the proxy passes requests on. */
async function serve(app: App<SharedPeer>): Promise<string> {
  const server = fastify()
  await server.register(cookie)
  await server.register(session, {
    secret,
    cookie: { secure: false },
    store: fastifySessionStore(app, 'sessions'),
  })
  await server.register(rateLimit, { max: 100, store: fastifyRateLimitStore(app, 'requests') })
  const pages = dashboard(app.peer, { authorize: () => true, writable: true })
  server.get('/', (incoming) => incoming.session.sessionId)
  server.all('/admin', (incoming, reply) => {
    reply.hijack()
    pages(incoming.raw, reply.raw)
  })
  const { port } = new URL(await server.listen({ host: '127.0.0.1', port: 0 }))
  const proxy = createServer((incoming, response) => {
    const { method, headers, url = '' } = incoming
    const onward = request({
      host: '127.0.0.1',
      port,
      method,
      headers,
      path: url.replace('/shop', ''),
    })
    onward.on('response', (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
    )
    incoming.pipe(onward)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(async () => {
    proxy.close().closeAllConnections()
    await server.close()
  })
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/shop`
}

test('every link works, no page shows the id of a session, and a job can be paused', async () => {
  const database = await startPostgres()
  onTestFinished(() => database.close())
  const [port = 0] = await freePorts(1)
  const ensemble = { discover: database.address, address: `127.0.0.1:${port}` }
  const app = await join(
    { dir: await temporaryFolder(), ensemble, listen: { host: '127.0.0.1', port }, secret },
    '/shop',
    { closeOnSignals: false },
  )
  onTestFinished(() => app.close())
  const job = app.schedule('report', '@yearly', () => undefined)
  await job.resume()
  const base = await serve(app)
  const sessionId = await (await fetch(`${base}/`)).text()
  const textOf = async (search: string) => (await fetch(`${base}/admin?part=main&${search}`)).text()
  // Each poll counts against the rate limit.
  await expect.poll(() => textOf(''), { interval: 500, timeout: 20_000 }).toContain('sessions')
  const links = [...(await textOf('')).matchAll(/href="\?([^"]*)"/g)].map(
    ([, search = '']) => search,
  )
  const texts = await Promise.all(links.map(textOf))

  expect([sessionId.length, texts.filter((text) => !text.startsWith('<main'))]).toEqual([32, []])
  expect(texts.join()).toContain('may be the id of a session')
  expect(texts.join()).not.toContain(sessionId.slice(0, 8))
  const form = String(new URLSearchParams({ action: 'pause', znode: '/shop/jobs/report' }))
  const headers = { 'conclave-dashboard': 'change', 'conclave-form': form }
  expect((await fetch(`${base}/admin`, { method: 'POST', headers })).status).toBe(200)
  expect(await job.nextRun()).toBeUndefined()
})
