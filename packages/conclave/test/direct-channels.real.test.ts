/** Direct channels and maps over real sockets, from each kind of source. test/system has separate processes. */
import { readFileSync } from 'node:fs'
import { createServer, get, type IncomingMessage } from 'node:http'
import { json } from 'node:stream/consumers'
import { share, type Peer } from 'conclave'
import { openDirectChannels } from 'conclave/internal'
import { join, type App, type JoinSource } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { inspected } from '../src/peer/monitoring/inspection.ts'
import { connectToPeer } from '../src/http/admin-connection.ts'
import { adminSocket, SocketFile } from '../src/platform/socket-file.ts'
import { joined, newService, portOf } from './client/service.ts'
import { patience } from './discovery/replicas.ts'
import { ensembleOptions, openPeer, temporaryFolder } from './workspace.ts'

const direct = { direct: true } as const

async function appOn(source: JoinSource, path = '/shop'): Promise<App> {
  const app = await join(source, path, { onError: () => undefined })
  onTestFinished(() => app.close({ timeoutMs: 200 }).catch(() => undefined))
  return app
}

async function heard(app: App): Promise<unknown[]> {
  const events: unknown[] = []
  const add = (event: unknown): unknown => events.push(event)
  await app.channels('users', direct).subscribe('ada', add, { onGap: add })
  return events
}

/** Each app publishes its index, and every app must get all of them. */
async function expectAllToHear(apps: readonly App[]): Promise<void> {
  const lists = await Promise.all(apps.map(heard))
  await Promise.all(apps.map((app, at) => app.channels('users', direct).publish('ada', at)))
  const all = apps.map((_, at) => at)

  await expect.poll(() => lists.map((one) => one.toSorted()), patience).toEqual(apps.map(() => all))
  expect(await apps[0]?.channels('users', direct).subscriberCount('ada')).toBe(apps.length)
}

async function metricsOf(peer: Peer): Promise<Record<string, unknown>> {
  const { values } = await inspected(peer).inspect({ about: 'metrics' })
  const own = [...values].filter(([name]) => name.startsWith('conclave.direct.'))
  return Object.fromEntries(own.map(([name, value]) => [name.slice(16), value]))
}

function toolSignal(): { signal: AbortSignal } {
  const ending = new AbortController()
  onTestFinished(() => ending.abort())
  return { signal: ending.signal }
}

test('a thread, an inline peer, share() and unix: with a chroot hear each other, over TLS', async () => {
  const pem = (name: string): string =>
    readFileSync(new URL(`../../../test/support/certificates/${name}.pem`, import.meta.url), 'utf8')
  const [first, second, third] = (await ensembleOptions(3)).map((one) => {
    const tls = {
      cert: pem(`peer-${one.id}`),
      key: pem(`peer-${one.id}-key`),
      ca: pem('authority'),
    }
    return { ...one, tls }
  })
  const peers = [
    await openPeer({ ...first!, thread: 'worker' }),
    await openPeer({ ...second!, thread: 'inline' }),
  ]
  const shared = await share({ ...third!, thread: 'inline' })
  onTestFinished(() => shared.close({ timeoutMs: 1 }))
  const apps = await Promise.all([...peers, shared].map((peer) => appOn(peer)))
  apps.push(await appOn(`unix:${first!.dir}:/shop`, '/'))
  expect(await metricsOf(peers[0]!)).toMatchObject({ peers: 0, 'received.messages': 0 })
  await expectAllToHear(apps)

  const [messages, bytes] = [2, 2 * 54]
  expect(await metricsOf(peers[0]!)).toEqual({
    'published.messages': messages,
    published: bytes,
    'received.messages': messages,
    received: bytes,
    gaps: 0,
    peers: 2,
  })
})

test('a client publishes through a rollout without a loss or a gap, and a listening one is told of its move', async () => {
  const service = await newService({ thread: 'inline' })
  const old = await service.add()
  const client = await joined(service.client)
  const ofClient = await heard(client)
  const events = await heard(await appOn(await service.add()))
  const users = client.channels('users', direct)
  const closing = old.close()
  let [count, isClosed] = [0, false as boolean]
  void closing.then(() => (isClosed = true))
  for (let more = 50; more > 0; more -= Number(isClosed)) await users.publish('ada', (count += 1))

  await expect.poll(() => events.at(-1), patience).toBe(count)
  expect(events).toEqual(Array.from({ length: count }, (_, at) => at + 1))
  expect(ofClient.filter((one) => typeof one === 'string')).toEqual(['disconnected', 'reconnected'])
})

test('a replica, a client and a shared directory read the values of each other in a direct map', async () => {
  const [service, dir] = [await newService({ thread: 'inline' }), await temporaryFolder()]
  const peer = await service.add({ dir })
  const apps = [await appOn(peer), await joined(service.client), await appOn(`unix:${dir}`)]
  const maps = apps.map((app) => app.map<number>('pages', direct))

  for (const [at, writer] of maps.entries()) {
    await writer.set('home', at)
    // A busy machine can cause a miss, but no other value.
    const reads = async (): Promise<unknown[]> => Promise.all(maps.map((one) => one.get('home')))
    expect((await reads()).filter((one) => one !== undefined && one !== at)).toEqual([])
    await expect.poll(reads, patience).toEqual([at, at, at])
  }
})

test('without the secret, neither a client nor a peer can send or listen', async () => {
  const secret = 'another secret of enough length'
  const service = await newService({ thread: 'inline' })
  const ensemble = `127.0.0.1:${portOf(await service.add())}`
  const stranger = await openDirectChannels({ ensemble, secret }, '/shop', 'users', toolSignal())
  await expect(stranger.publish('ada', 1)).rejects.toMatchObject({ code: 'AUTH_FAILED' })
  await expect(stranger.subscribe('ada', () => undefined)).rejects.toThrow('has another secret')

  const [first, second] = await ensembleOptions(2, { thread: 'inline' })
  const peers = [await openPeer(first!), await openPeer({ ...second!, secret })]
  const tools = await Promise.all(
    [first!, second!].map(({ dir }) =>
      openDirectChannels(`unix:${dir}`, '/shop', 'users', toolSignal()),
    ),
  )
  const lists = tools.map((): unknown[] => [])
  await Promise.all(
    tools.map((one, at) => one.subscribe('ada', (message) => lists[at]?.push(message))),
  )
  await Promise.all(tools.map((one, at) => one.publish('ada', at)))

  expect(await Promise.all(tools.map((one) => one.subscriberCount('ada')))).toEqual([1, 1])
  expect(lists).toEqual([[0], [1]])
  for (const peer of peers) expect(await metricsOf(peer)).toMatchObject({ peers: 0, received: 0 })
})

test('the admin socket still answers a request that offers another upgrade', async () => {
  const dir = await temporaryFolder()
  await openPeer({ id: 1, dir, ensemble: 'standalone', thread: 'inline' })
  const headers = { connection: 'Upgrade', upgrade: 'h2c' }
  const options = { createConnection: () => connectToPeer(dir), path: '/v1/status', headers }
  const response = await new Promise<IncomingMessage>((resolve) => get(options, resolve))

  expect(await json(response)).toMatchObject({ id: 1 })
})

test('a port for ZooKeeper clients, and a local peer without a relay, say why they have no direct channels', async () => {
  const options = {
    id: 1,
    dir: await temporaryFolder(),
    zookeeper: { port: 0 },
    thread: 'inline',
  } as const
  const peer = await openPeer({ ...options, ensemble: 'standalone' })
  const app = await appOn(`zk://127.0.0.1:${peer.status().zookeeper?.port}`)
  expect(() => app.channels('users', direct)).toThrow('zk://')

  const dir = await temporaryFolder()
  const older = createServer((_, response) => response.writeHead(404).end())
  const file = new SocketFile(older, `${dir}/${adminSocket}`)
  onTestFinished(() => file.close())
  await file.open()
  const users = await openDirectChannels(`unix:${dir}`, '/shop', 'users', toolSignal())
  await expect(users.publish('ada', 1)).rejects.toThrow('before 0.13.0; upgrade it')
})
