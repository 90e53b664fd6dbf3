/** `app.shutdownSignal` without a stop signal. stopping/stopping.real.test.ts has `closeOnSignals`. */
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { conclave } from '@conclave/adapters/fastify'
import { ConclaveModule } from '@conclave/adapters/nest'
import { App, join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { NestFactory } from '@nestjs/core'
import { fastify } from 'fastify'
import { describe, expect, test } from 'vitest'
import { openPeer, temporaryFolder } from '../../conclave/test/workspace.ts'

const standalone = async () =>
  ({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone', thread: 'inline' }) as const

/** Keeps the response open until the shutdown begins, and then still needs the app. */
async function stream(app: App, response: ServerResponse): Promise<void> {
  response.writeHead(200, { connection: 'close' }).flushHeaders()
  await once(app.shutdownSignal, 'abort')
  response.end(await app.lock('invoice', () => 'locked'))
}

describe('shutdownSignal', () => {
  test('aborts at close(), before the grace period', async () => {
    await using group = await ensemble({ peers: 1 })
    const app = await join(group.peer(1), '/shop', { clock: group.clock })
    const held = await app.acquire('invoice')
    expect(app.shutdownSignal.aborted).toBe(false)
    const closed = app.close({ graceMs: 5_000 })

    expect(app.shutdownSignal.reason).toMatchObject({ code: 'ABORTED' })
    expect(held.signal.aborted).toBe(false)
    await held.release()
    await closed
  })

  test('has listeners whose close() keeps the limits of the first call, if the app owns its peer', async () => {
    const app = await join(await standalone(), '/shop')
    const held = await app.acquire('invoice')
    app.shutdownSignal.addEventListener('abort', () => void app.close())
    const closed = app.close({ graceMs: 5_000 })

    expect([app.shutdownSignal.aborted, held.signal.aborted]).toEqual([true, false])
    await held.release()
    await closed
  })

  test('gives way to a property of the application', async () => {
    await using group = await ensemble({ peers: 1 })
    const app = await join(group.peer(1), '/shop', { clock: group.clock })
    const { signal } = new AbortController()
    app.shutdownSignal = signal
    await app.close()

    expect(app.shutdownSignal).toBe(signal)
  })

  test('aborts before Fastify waits for its requests', async () => {
    const server = fastify()
    await server.register(conclave, { path: '/shop', peer: await standalone() })
    server.get('/', (_, reply) => stream(server.conclave, reply.hijack().raw))
    const response = await fetch(await server.listen({ host: '127.0.0.1', port: 0 }))
    await server.close()

    expect(await response.text()).toBe('locked')
  })

  test('aborts before NestJS waits for its requests', async () => {
    const source = await openPeer(await standalone())
    const root = ConclaveModule.forRoot({ path: '/shop', source })
    const nest = await NestFactory.create(root, { logger: false })
    nest.use((_: unknown, response: ServerResponse) => stream(nest.get(App), response))
    await nest.listen(0, '127.0.0.1')
    const response = await fetch(await nest.getUrl())
    await nest.close()

    expect(await response.text()).toBe('locked')
  })
})
