import type { AddressInfo } from 'node:net'
import { conclave } from 'conclave/fastify'
import type { App } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { fastify } from 'fastify'
import { describe, expect, test } from 'vitest'
import { signal } from './signal.ts'
import { freePorts, openPeer, temporaryFolder, thread, timing } from '../workspace.ts'

describe('the plugin for Fastify', () => {
  test('routes use the app, and its peer closes after the last request', async () => {
    const dir = await temporaryFolder()
    const server = fastify()
    const peer = { id: 1, dir, ensemble: 'standalone', thread, timing } as const
    await server.register(conclave, { path: '/billing', peer })
    const began = signal()
    const free = signal()
    server.get('/invoice', async (_request, reply) => {
      // Otherwise Fastify waits until the client closes its idle connection.
      reply.header('connection', 'close')
      began.send()
      await free.sent
      return server.conclave.lock('invoice', () => 'locked')
    })
    await server.listen({ host: '127.0.0.1', port: 0 })
    const { port } = server.server.address() as AddressInfo
    const response = fetch(`http://127.0.0.1:${port}/invoice`)
    await began.sent
    const closing = server.close()
    free.send()

    expect(await (await response).text()).toBe('locked')
    await closing
    expect(server.conclave.health().state).toBe('closed')
  })

  test('exposes the peer that it opens for the options of share(), and closes it', async () => {
    const server = fastify()
    const source = { dir: await temporaryFolder(), ensemble: 'standalone', thread } as const
    await server.register(conclave, { path: '/billing', source })
    const { peer } = server.conclave
    expect(peer?.status()).toMatchObject({ place: 'here' })
    await server.close()

    await expect(peer?.session()).rejects.toMatchObject({ code: 'PEER_CLOSED' })
  })

  test('another name lets an application join twice, and the same name is refused', async () => {
    await using group = await ensemble({ peers: 1 })
    const server = fastify()
    const source = group.peer(1)
    await server.register(conclave, { path: '/billing', source })
    await server.register(conclave, { path: '/stock', source, name: 'stock' })
    const { stock } = server as unknown as { readonly stock: App }

    expect([server.conclave.path, stock.path]).toEqual(['/billing', '/stock'])
    await expect(server.register(conclave, { path: '/stock', source })).rejects.toMatchObject({
      code: 'BAD_OPTION',
    })
    await server.close()
    expect(stock.health().state).toBe('closed')
    expect((await source.session()).state).toBe('connected')
  })

  test('starts without a quorum, and the app is ready with one', async () => {
    await using group = await ensemble()
    group.crash(2)
    group.crash(3)
    const server = fastify()
    await server.register(conclave, { path: '/billing', source: group.peer(1) })
    await server.ready()
    expect(server.conclave.health()).toMatchObject({ ok: false, state: 'opening' })
    await group.restart(2)
    await server.conclave.ready()

    expect(server.conclave.health()).toMatchObject({ ok: true, state: 'connected' })
    await server.close()
  })

  test('refuses options without a peer or a source', async () => {
    const server = fastify()

    await expect(server.register(conclave, { path: '/billing' })).rejects.toMatchObject({
      code: 'BAD_OPTION',
    })
    await server.close()
  })
})

test('a start that Fastify has given up ends with its close()', async () => {
  const members = (await freePorts(3)).map((port, at) => ({ id: at + 1, host: '127.0.0.1', port }))
  const peer = { id: 1, dir: await temporaryFolder(), ensemble: members, thread, timing } as const
  const server = fastify({ pluginTimeout: 100 })
  const registered = server.register(conclave, { path: '/a', peer, join: { waitForSession: true } })
  await expect(registered).rejects.toThrow(/timed out|did not start in time/)
  await server.close()

  await expect(openPeer(peer)).resolves.toBeDefined()
})
