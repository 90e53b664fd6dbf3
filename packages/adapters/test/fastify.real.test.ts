import { writeFile } from 'node:fs/promises'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { machineClock } from '@conclave/runtime'
import { openDirectory } from '@conclave/storage'
import { conclave } from '@conclave/adapters/fastify'
import type { App } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { fastify, type FastifyInstance } from 'fastify'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { waitWarnings } from '../../conclave/test/wait-warnings.ts'
import { signal } from './signal.ts'
import {
  freePorts,
  openPeer,
  temporaryFolder,
  thread,
  timing,
} from '../../conclave/test/workspace.ts'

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

  test.each([
    ['production', 'The request has failed'],
    ['development', expect.stringContaining('lock')],
  ])("in %s, a visitor's error page has a fitting message", async (stage, message: unknown) => {
    vi.stubEnv('NODE_ENV', stage)
    onTestFinished(() => void vi.unstubAllEnvs())
    await using group = await ensemble({ peers: 1, realTime: true })
    const logged: string[] = []
    const server = fastify({ logger: { stream: { write: (line) => logged.push(line) } } })
    await server.register(conclave, { path: '/billing', source: group.peer(1) })
    const signal = AbortSignal.abort()
    server.get('/invoice', () => server.conclave.lock('invoice/ada', () => 'locked', { signal }))
    server.get('/own', () => Promise.reject(new Error('an error of the application')))
    const [failed, own] = [await server.inject('/invoice'), await server.inject('/own')]
    await server.close()

    expect(failed.json()).toMatchObject({ statusCode: 500, code: 'ABORTED', message })
    expect(failed.headers['content-length']).toBe(String(failed.rawPayload.length))
    expect(logged.join()).toContain('invoice/ada')
    expect(own.json()).toMatchObject({ message: 'an error of the application' })
  })

  test("on a server without NODE_ENV, a visitor's error page names no key", async () => {
    vi.stubEnv('NODE_ENV', undefined)
    onTestFinished(() => void vi.unstubAllEnvs())
    const server = fastify()
    const source = { dir: await temporaryFolder(), ensemble: 'standalone', thread } as const
    await server.register(conclave, { path: '/billing', source })
    const signal = AbortSignal.abort()
    server.get('/invoice', () => server.conclave.lock('invoice/ada', () => 'locked', { signal }))
    const failed = await server.inject('/invoice')
    await server.close()

    expect(failed.json()).toMatchObject({ code: 'ABORTED', message: 'The request has failed' })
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

describe('a peer that starts more slowly than pluginTimeout allows', () => {
  /** Runs the plugin with a short `pluginTimeout` that Fastify does not enforce, so that a busy machine cannot matter. */
  async function appOn(dir: string): Promise<FastifyInstance['conclave']> {
    const server = fastify()
    const initialConfig = { value: { pluginTimeout: 50 } }
    const hurried = Object.create(server, { initialConfig }) as FastifyInstance
    await conclave(hurried, { path: '/a', source: { id: 1, dir, ensemble: 'standalone', thread } })
    onTestFinished(() => server.close())
    return hurried.conclave
  }

  /** Locks the directory, so that no peer can start in it. */
  async function blockerOf(dir: string) {
    const blocker = await openDirectory({ path: dir, peerId: 1, clock: machineClock })
    onTestFinished(() => blocker.close())
    return blocker
  }

  test('lets the service start after a warning, and serves its calls later', async () => {
    const [dir, warnings] = [await temporaryFolder(), waitWarnings('pluginTimeout')]
    const blocker = await blockerOf(dir)
    const app = await appOn(dir)
    expect(app.health().state).toBe('opening')
    const locked = app.lock('a', () => 'served')
    await blocker.close()

    expect(await locked).toBe('served')
    expect(warnings).toHaveLength(1)
  })

  test('can be closed before it has started', async () => {
    const dir = await temporaryFolder()
    await blockerOf(dir)
    const app = await appOn(dir)
    await app.close()

    await expect(app.peer?.closed).resolves.toBeUndefined()
  })

  test('closes with the error if its start fails', async () => {
    const dir = await temporaryFolder()
    const blocker = await blockerOf(dir)
    const app = await appOn(dir)
    await writeFile(join(dir, 'conclave.json'), 'damaged')
    await blocker.close()
    await app.peer?.closed

    await expect(app.peer?.session()).rejects.toThrow('conclave.json')
  })
})
