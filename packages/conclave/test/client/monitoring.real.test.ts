/** Adapters, probes and metrics of a process without a peer. */
import { conclave } from '@conclave/adapters/fastify'
import { appHandler, httpHandler } from 'conclave/http'
import { instrument, register } from '@conclave/adapters/metrics'
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import Fastify from 'fastify'
import { Registry } from 'prom-client'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts, temporaryFolder } from '../workspace.ts'
import { joined, newService } from './service.ts'

class Reader extends MetricReader {
  async onForceFlush(): Promise<void> {}
  async onShutdown(): Promise<void> {}
}

test('the probes and metrics of a client report its session', async () => {
  const { client, add } = await newService({ thread: 'inline' })
  const fastify = Fastify()
  onTestFinished(() => fastify.close())
  await fastify.register(conclave, { path: '/shop', source: { ...client, dir: 'unused' } })
  const app = fastify.conclave
  const [handler, registry, reader] = [
    appHandler(app, { writable: true }),
    new Registry(),
    new Reader(),
  ]
  fastify.get('/*', (request, reply) => handler(request.raw, reply.hijack().raw))
  register(app, registry)
  await instrument(app, { meterProvider: new MeterProvider({ readers: [reader] }) })
  const statuses = (): Promise<number[]> =>
    Promise.all(
      ['/livez', '/readyz', '/v1/backup'].map(
        async (url) => (await fastify.inject(url)).statusCode,
      ),
    )
  const gauge = 'conclave_session_connected{group="/shop"}'

  expect(await statuses()).toEqual([200, 503, 404])
  expect((await fastify.inject('/metrics')).body).toContain(`${gauge} 0`)
  await add()
  await expect.poll(statuses).toEqual([200, 200, 404])
  expect(await registry.metrics()).toContain(`${gauge} 1`)
  const [scope] = (await reader.collect()).resourceMetrics.scopeMetrics
  expect(scope?.metrics).toMatchObject([
    { descriptor: { name: 'conclave.session.connected' }, dataPoints: [{ value: 1 }] },
    { descriptor: { name: 'conclave.session.indirect' }, dataPoints: [{ value: 0 }] },
  ])
  await app.close()
  expect(await statuses()).toEqual([200, 503, 404])
  expect(() => httpHandler(app.peer)).toThrow('Pass the app itself')
})

test('the same handler serves the routes of the peer on a replica', async () => {
  const { client } = await newService({ thread: 'inline' })
  const [port] = await freePorts(1)
  const own = { dir: await temporaryFolder(), listen: { host: '127.0.0.1', port } }
  const handler = appHandler(await joined({ ...client, ...own, replica: true }), { routes: 'all' })
  const fastify = Fastify()
  onTestFinished(() => fastify.close())
  fastify.get('/*', (request, reply) => handler(request.raw, reply.hijack().raw))

  expect((await fastify.inject('/v1/status')).json()).toHaveProperty('members')
})
