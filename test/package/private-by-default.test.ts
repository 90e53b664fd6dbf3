/** What a visitor without a login gets from the dashboard and from the HTTP routes. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener } from 'node:http'
import { connect, type AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { dashboard } from 'conclave/dashboard'
import { appHandler, httpHandler } from 'conclave/http'
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import express from 'express'
import { fastify } from 'fastify'
import { describe, expect, onTestFinished, test, vi } from 'vitest'

async function service() {
  const group = await ensemble({ peers: 1, realTime: true })
  onTestFinished(() => group[Symbol.asyncDispose]())
  const peer = group.peer(1)
  return { peer, app: await join(peer, '/shop', { clock: group.clock }) }
}

async function listen(listener: RequestListener): Promise<number> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

/** Writes the request by hand, because `fetch` chooses the version and the host itself. */
async function statusOf(port: number, headers = 'host: localhost', line = 'GET /admin HTTP/1.1') {
  const socket = connect(port, '127.0.0.1')
  socket.write(`${line}\r\n${headers}\r\nconnection: close\r\n\r\n`)
  return Number((await text(socket)).split(' ')[1])
}

describe('a dashboard without authorize', () => {
  test('answers this machine, but no proxy and no other name, in each framework', async () => {
    const pages = dashboard((await service()).peer, { writable: true })
    const web = fastify().all('/admin', (request, reply) => {
      reply.hijack()
      pages(request.raw, reply.raw)
    })
    await web.ready()
    const inFastify: RequestListener = (request, response) => web.routing(request, response)

    for (const listener of [pages, express().use('/admin', pages), inFastify]) {
      const port = await listen(listener)
      for (const host of ['localhost:3000', '127.0.0.1', '[::1]:3000'])
        expect(await statusOf(port, `host: ${host}`), host).toBe(200)
      for (const host of ['shop.example', '192.0.2.1', 'localhost.shop.example'])
        expect(await statusOf(port, `host: ${host}`), host).toBe(403)
      for (const name of ['X-Forwarded-For', 'Forwarded', 'Via', 'X-Real-IP', 'CF-Connecting-IP'])
        expect(await statusOf(port, `host: localhost\r\n${name}: 127.0.0.1`), name).toBe(403)
      expect(await statusOf(port, 'host: 127.0.0.1', 'GET /admin HTTP/1.0')).toBe(403)
    }
  })

  test('refuses another machine that claims to be localhost', async () => {
    const pages = dashboard((await service()).peer)
    const port = await listen((request, response) => {
      Object.defineProperty(request.socket, 'remoteAddress', { value: '192.0.2.1' })
      pages(request, response)
    })

    expect(await statusOf(port)).toBe(403)
  })

  test('answers nobody in production', async () => {
    const port = await listen(dashboard((await service()).peer))
    vi.stubEnv('NODE_ENV', 'production')
    onTestFinished(() => void vi.unstubAllEnvs())

    expect(await statusOf(port)).toBe(403)
  })

  test('refuses a Request, whose sender is unknown, and names the remedy', async () => {
    const response = await dashboard((await service()).peer).fetch(new Request('http://localhost/'))

    expect(response.status).toBe(403)
    expect(await response.text()).toContain('pass authorize')
  })
})

describe('authorize', () => {
  test('alone decides, for pages and for changes', async () => {
    const authorize = async ({ headers }: IncomingMessage) => headers.cookie === 'admin'
    const port = await listen(dashboard((await service()).peer, { authorize, writable: true }))
    vi.stubEnv('NODE_ENV', 'production')
    onTestFinished(() => void vi.unstubAllEnvs())
    const change =
      'host: localhost\r\nconclave-dashboard: change\r\nconclave-form: action=create&znode=/&name=a&value='

    expect(await statusOf(port, 'host: shop.example\r\nvia: proxy\r\ncookie: admin')).toBe(200)
    expect(await statusOf(port)).toBe(403)
    expect(await statusOf(port, change, 'POST / HTTP/1.1')).toBe(403)
    expect(await statusOf(port, `${change}\r\ncookie: admin`, 'POST / HTTP/1.1')).toBe(200)
  })

  test('admits with true, and with nothing else that is truthy', async () => {
    const authorize = () => Response.redirect('http://localhost/login', 302) as never
    const pages = dashboard((await service()).peer, { authorize })

    expect((await pages.fetch(new Request('http://localhost/'))).status).toBe(403)
  })

  test('refuses if it throws, and tells only the log why', async () => {
    const authorize = () => Promise.reject(new Error('no user'))
    const pages = dashboard((await service()).peer, { authorize })
    const warned = once(process, 'warning')
    const response = await pages.fetch(new Request('http://localhost/'))

    expect(response.status).toBe(403)
    expect(await response.text()).not.toContain('no user')
    expect(await warned).toMatchObject([{ code: 'CONCLAVE_AUTHORIZE_FAILED' }])
  })

  test('must be a function', async () => {
    const { peer } = await service()

    expect(() => dashboard(peer, { authorize: true as never })).toThrow('expected a function')
  })
})

test("the dashboard lists the start of a map's keys, and looks up a whole one", async () => {
  const { peer, app } = await service()
  const token = 'reset/0123456789abcdefghijklmnopqrstuv'
  for (const key of [token, '481516']) await app.map('codes').set(key, 'a-secret')
  const pages = dashboard(peer, { authorize: () => true })
  const read = async (key = ''): Promise<string> => {
    const query = new URLSearchParams({ part: 'main', znode: '/shop/maps/codes', key })
    return (await pages.fetch(new Request(`http://localhost/?${query.toString()}`))).text()
  }

  expect((await read()).match(/(?<=<td>\s*)[^<\s]+/g)?.sort()).toEqual(['481…', 'reset/012345…'])
  expect(await read(token)).toContain(`has the key <code>${token}</code>. Expires: never`)
  expect(await read(token)).not.toContain('a-secret')
  expect(await read('4815')).toContain('has no key')
})

test('in development, a failing probe tells its reason only to this machine', async () => {
  const { peer, app } = await service()
  await app.close()
  await peer.close()
  const bodyOf = async (listener: RequestListener, headers = {}): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${await listen(listener)}/readyz`, { headers })
    expect(response.status).toBe(503)
    return response.text()
  }
  const handler = httpHandler(peer)
  const fromAfar: RequestListener = (request, response) => {
    Object.defineProperty(request.socket, 'remoteAddress', { value: '192.0.2.1' })
    handler(request, response)
  }
  const proxied = { 'x-forwarded-for': '192.0.2.1' }
  const hidden =
    "not ready: for the reason, read this process's log, or run `conclave status` on its machine\n"

  expect(await bodyOf(handler)).toContain('closed')
  expect(await bodyOf(handler, proxied)).toBe(hidden)
  expect(await bodyOf(fromAfar)).toBe(hidden)
  expect(await bodyOf(httpHandler(peer, { writable: true }), proxied)).toContain('closed')
})

test('the default routes are the probes and the metrics', async () => {
  const { peer, app } = await service()
  const paths = ['/livez', '/readyz', '/metrics', '/v1/status', '/v1/sessions', '/commands/dump']
  const statusesOf = async (listener: RequestListener): Promise<number[]> => {
    const port = await listen(listener)
    return Promise.all(paths.map((path) => statusOf(port, undefined, `GET ${path} HTTP/1.1`)))
  }

  expect(await statusesOf(httpHandler(peer))).toEqual([200, 200, 200, 404, 404, 404])
  expect(await statusesOf(appHandler(app))).toEqual([200, 200, 200, 404, 404, 404])
  expect(await statusesOf(httpHandler(peer, { routes: 'all' }))).not.toContain(404)
})
