/** Probes, metrics, pages, backups and changes in a process that shares a peer but does not run it. */
import { randomBytes } from 'node:crypto'
import { Readable } from 'node:stream'
import { share, type OpenOptions, type SharedPeer } from 'conclave'
import { inspectBackup } from 'conclave/backup'
import { dashboard } from '@conclave/dashboard'
import { conclave } from '@conclave/adapters/fastify'
import { httpHandler } from 'conclave/http'
import { register } from '@conclave/adapters/metrics'
import { join } from 'conclave/recipes'
import { fastify } from 'fastify'
import { AggregatorRegistry, Registry } from 'prom-client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { serve } from './http/http-client.ts'
import { ensembleOptions, openPeer, temporaryFolder, timing } from './workspace.ts'

/** Returns the peer as the process that runs it has it, and as another one has it. */
async function sharedTwice(given?: OpenOptions): Promise<readonly [SharedPeer, SharedPeer]> {
  const options = given ?? { id: 1, dir: await temporaryFolder(), ensemble: 'standalone' }
  const one = async (): Promise<SharedPeer> => {
    const peer = await share({ timing, ...options, thread: 'inline' })
    onTestFinished(() => peer.close({ timeoutMs: 1 }))
    return peer
  }
  return [await one(), await one()]
}

async function page(peer: SharedPeer, query: string): Promise<string> {
  return (
    await dashboard(peer, { authorize: () => true }).fetch(new Request(`http://127.0.0.1/${query}`))
  ).text()
}

test('all routes answer in both processes, even while the peer moves', async () => {
  const [host, other] = await sharedTwice()
  await other.ready()
  const paths = ['/livez', '/readyz', '/metrics', '/commands/ruok', '/v1/status', '/v1/sessions']
  const [ofHost, ofOther] = [
    await serve(httpHandler(host, { writable: true })),
    await serve(httpHandler(other, { routes: 'all' })),
  ]
  const failures = async (ask: typeof ofHost): Promise<readonly string[]> => {
    const answers = await Promise.all(paths.map((path) => ask('GET', path)))
    expect(answers[2]?.body).toContain('conclave_znodes{peer="1"}')
    return answers.filter(({ status }) => status !== 200).map(({ body }) => body)
  }
  expect([await failures(ofHost), await failures(ofOther)]).toEqual([[], []])

  await host.close()
  expect(other.status().place).not.toBe('here')
  expect(await failures(ofOther)).toEqual([])

  expect((await ofHost('GET', '/readyz')).body).toContain('is closed in this process')
  expect(await ofHost('GET', '/livez')).toMatchObject({ status: 200 })
  await expect(host.closed).resolves.toBeUndefined()
})

test('a backup has the writes of all processes, and waits for a peer that moves', async () => {
  const [host, other] = await sharedTwice()
  const { stat } = await (await host.session()).create('/kept')
  await host.close()

  const { zxid } = await inspectBackup(Readable.from(other.backup()))

  expect(zxid).toBeGreaterThanOrEqual(stat.czxid)
  await expect(Readable.from(host.backup()).toArray()).rejects.toMatchObject({
    code: 'PEER_CLOSED',
  })
  const aborted = Readable.from(other.backup({ signal: AbortSignal.abort() })).toArray()
  await expect(aborted).rejects.toMatchObject({ code: 'ABORTED' })
})

test('a backup rejects if the peer moves after its first bytes', async () => {
  const [host, other] = await sharedTwice()
  const session = await other.session()
  // More than the sockets hold.
  for (const name of 'abcd') await session.create(`/${name}`, randomBytes(1_000_000))
  const pieces = other.backup()[Symbol.asyncIterator]()
  await pieces.next()

  await host.close()

  const rest = Readable.from({ [Symbol.asyncIterator]: () => pieces }).toArray()
  await expect(rest).rejects.toThrow(/is incomplete, because the peer has closed/)
})

test('the dashboard shows the lock of another process', async () => {
  const [host, other] = await sharedTwice()
  await using app = await join(host, '/shop')

  expect(await app.lock('invoice-7', () => page(other, '?part=main'))).toContain('invoice-7')
  expect(await page(other, '?znode=/shop')).toContain('members')
})

test('the metrics of a shared peer are not added up over the processes', async () => {
  const peers = await sharedTwice()
  await peers[1].ready()
  const reported = peers.map((peer) => {
    const registry = new Registry()
    register(peer, registry)
    return registry.getMetricsAsJSON()
  })

  const text = await AggregatorRegistry.aggregate(await Promise.all(reported)).metrics()

  expect(text).toContain('conclave_elections_total{peer="1"} 1\n')
})

test('the plugin for Fastify takes a shared peer, and closes it only in its process', async () => {
  const [host, peer] = await sharedTwice()
  const server = fastify()
  await server.register(conclave, { path: '/shop', peer })

  expect(await server.conclave.lock('a', () => 'locked')).toBe('locked')
  await server.close()
  await peer.closed
  expect(host.status().peer?.ready).toBe(true)
})

test('without a leader, probes and pages say why; with one, changes reach the peer', async () => {
  const [first, second] = await ensembleOptions(2, { thread: 'inline' })
  const [, other] = await sharedTwice(first)
  const ask = await serve(httpHandler(other, { routes: 'all' }))
  expect(await ask('GET', '/readyz')).toMatchObject({ status: 503 })
  expect(await ask('GET', '/livez')).toMatchObject({ status: 200 })
  expect(await page(other, '')).toContain('only while it has a leader')

  const peer = await openPeer(second!)
  await Promise.all([peer.ready(), other.ready()])
  await peer.handOver({ to: 1 })
  await other.handOver({ to: 2 })
  await vi.waitFor(() => expect(peer.role).toBe('leader'), { timeout: 60_000 })
  const change = [{ id: 1, role: 'observer' }] as const
  await expect(other.reconfigure({ change, version: 99 })).rejects.toMatchObject({
    code: 'BAD_VERSION',
    outcome: 'not-applied',
  })
  const { members } = await other.reconfigure({ change })
  expect(members.map(({ role }) => role)).toEqual(['observer', 'voter'])
})
